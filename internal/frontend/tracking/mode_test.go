package tracking

import (
	"fmt"
	"strings"
	"testing"
)

// Prefixes are bounded in number and in bytes, those of earlier commands included.
func TestTrackingPrefixesAreBounded(t *testing.T) {
	var many Mode
	for i := range prefixesMax {
		many.Prefixes = append(many.Prefixes, fmt.Sprintf("%04d", i))
	}
	more := &Mode{BCast: true, Prefixes: []string{"x"}}
	if err := more.collides(&many); err == nil {
		t.Errorf("%d prefixes are accepted", prefixesMax+1)
	}
	many.Prefixes = many.Prefixes[1:]
	if err := more.collides(&many); err != nil {
		t.Errorf("%d prefixes: %v", prefixesMax, err)
	}
	long := &Mode{BCast: true, Prefixes: []string{strings.Repeat("y", prefixBytesMax)}}
	if err := long.collides(&Mode{}); err != nil {
		t.Errorf("%d bytes: %v", prefixBytesMax, err)
	}
	if err := long.collides(more); err == nil {
		t.Errorf("%d bytes are accepted", prefixBytesMax+1)
	}
}
