package resume

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// A client that repeats a pipeline of reads costs one allocation for each.
func TestRepeatedPipelineAllocatesOnce(t *testing.T) {
	var l Log
	reply := make([]byte, 100)
	allocations := allocs.PerCall(10, func() {
		for range 16 {
			l.Add(reply)
		}
		l.Trim(l.Next())
	})
	if allocations > 1 || l.Memory() > maxIdleCapacity {
		t.Errorf("%v allocations per pipeline, and %d bytes kept while empty", allocations, l.Memory())
	}
}
