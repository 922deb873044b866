package session

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

func TestSteadyTransferReusesItsBuffer(t *testing.T) {
	read := make([]byte, 64<<10)
	for size := len(read); size <= window; size += len(read) {
		var b Buffer
		transfer := func() {
			for b.Len() < size {
				b.Append(read)
			}
			b.Discard(size)
		}
		if transfer(); allocs.PerCall(10, transfer) > 0 {
			t.Errorf("each transfer of %d bytes allocates", size)
		}
	}
}
