package workload

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// Progress tracks a continuous writer that uses an unmodified client library.
type Progress struct {
	Name       string
	CountsJobs bool         // acked counts completed jobs instead of written keys
	Acked      atomic.Int64 // sequence number of the last acknowledged write

	OutOfSequence atomic.Int64 // counts sequence numbers that did not follow the previous one
	Gaps          atomic.Int64 // counts those of them that skipped a number
}

// ClientPause is the delay between writes. It keeps clients from starving each other of CPU on a small
// host.
const ClientPause = 5 * time.Millisecond

// LastAcked returns the sequence number of each client's last acknowledged write.
func LastAcked(clients []*Progress) []int64 {
	ns := make([]int64, len(clients))
	for i, c := range clients {
		ns[i] = c.Acked.Load()
	}
	return ns
}

// AwaitWrites waits until every client has completed a write that it started after this call.
func AwaitWrites(t *testing.T, clients []*Progress) {
	t.Helper()
	from := LastAcked(clients)
	harness.Eventually(t, func() error {
		for i, c := range clients {
			if n := c.Acked.Load(); n < from[i]+3 && !t.Failed() {
				return fmt.Errorf("%s makes no progress: %d writes, then %d", c.Name, from[i], n)
			}
		}
		return nil
	})
}

func (c *Progress) RecordAck(n int) {
	if previous := c.Acked.Swap(int64(n)); previous != 0 && int64(n) != previous+1 {
		if c.OutOfSequence.Add(1); int64(n) > previous {
			c.Gaps.Add(1)
		}
	}
}

// Key returns the unique key for write n.
func (c *Progress) Key(n int) string { return c.Name + ":" + strconv.Itoa(n) }
