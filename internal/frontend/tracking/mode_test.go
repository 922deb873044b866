package tracking

import (
	"fmt"
	"strings"
	"testing"
)

// Prefixes are bounded in number and in bytes, those of earlier commands included.
func TestTrackingPrefixesAreBounded(t *testing.T) {
	var many Mode
	for i := range maxPrefixes {
		many.Prefixes = append(many.Prefixes, fmt.Sprintf("%04d", i))
	}
	more := &Mode{BCast: true, Prefixes: []string{"x"}}
	if err := more.checkPrefixes(&many); err == nil {
		t.Errorf("%d prefixes are accepted", maxPrefixes+1)
	}
	many.Prefixes = many.Prefixes[1:]
	if err := more.checkPrefixes(&many); err != nil {
		t.Errorf("%d prefixes: %v", maxPrefixes, err)
	}
	long := &Mode{BCast: true, Prefixes: []string{strings.Repeat("y", maxPrefixBytes)}}
	if err := long.checkPrefixes(&Mode{}); err != nil {
		t.Errorf("%d bytes: %v", maxPrefixBytes, err)
	}
	if err := long.checkPrefixes(more); err == nil {
		t.Errorf("%d bytes are accepted", maxPrefixBytes+1)
	}
}
