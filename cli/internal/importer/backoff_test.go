package importer

import (
	"io"
	"slices"
	"testing"
	"time"
)

func TestCopyBackoff(t *testing.T) {
	var b copyBackoff
	var forks []int64
	for second := range int64(900) {
		if now := time.Unix(second, 0); b.check(now, "1 0 0") == nil {
			_, forks = b.failed(now, "1 0 0", io.EOF), append(forks, second)
		}
	}
	if want := []int64{0, 1, 6, 21, 66, 201, 501, 801}; !slices.Equal(forks, want) {
		t.Errorf("forks at %v, want %v", forks, want)
	}
	if err := b.check(time.Unix(900, 0), "0 0 0"); err != nil {
		t.Errorf("with a new limit: %v", err)
	}
}
