package overview

import (
	"testing"

	"github.com/vedette-ha/vedette/failover"
)

func TestKindAndLossOfRecords(t *testing.T) {
	for _, c := range []struct {
		outcome, kind string
		loss, want    int64
	}{
		{"restarted", "restarted", -1, -1},
		{"restored", "restored", 5, 5},
		{"adopted: foreign", "adopted", 0, -1},
		{"adopted: foreign", "adopted", 5, 5},
		{"adopted: redirect", "adopted", 0, 0},
	} {
		r := &failover.Record{Outcome: c.outcome, Attempt: failover.Attempt{Loss: c.loss}}
		if KindOf(r) != c.kind || LostBytes(r) != c.want {
			t.Errorf("%+v: %s, %d", c, KindOf(r), LostBytes(r))
		}
	}
}
