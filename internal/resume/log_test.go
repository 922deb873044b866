package resume

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// A client that repeats a pipeline of reads costs no allocation.
func TestRepeatedPipelineReusesBuffers(t *testing.T) {
	l := Log{pool: new(scribblingPool)}
	reply := make([]byte, 100)
	allocations := allocs.PerCall(10, func() {
		for range 16 {
			l.Add(reply)
		}
		l.Trim(l.Next())
	})
	if allocations > 0 || l.Memory() > maxIdleCapacity {
		t.Errorf("%v allocations per pipeline, and %d bytes kept while empty", allocations, l.Memory())
	}
}
