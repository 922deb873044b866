package shards

import (
	"context"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// memoryUsage describes a node's memory use. Sizes are in bytes.
type memoryUsage struct {
	addr    string
	used    int64 // memory counted against maxmemory
	limit   int64 // maxmemory; 0 means unlimited
	dataset int64
	keys    int64
}

func readMemoryUsage(addr string, i *info.Server) memoryUsage {
	return memoryUsage{addr: addr, used: i.MemoryCounted, limit: i.MemoryMax, keys: i.Keys, dataset: i.MemoryDataset}
}

// sizeOf estimates the memory of some of the node's keys from their average size.
func (u memoryUsage) sizeOf(keys int64) int64 {
	if keys == 0 {
		return 0
	}
	return int64(float64(u.dataset) * float64(keys) / float64(max(u.keys, keys)))
}

// checkFits returns an error if that many more bytes would exceed maxmemory.
func (u memoryUsage) checkFits(bytes int64) error {
	if u.limit == 0 || bytes == 0 || u.used+bytes <= u.limit {
		return nil
	}
	return fmt.Errorf("%w: %s uses %s of its maxmemory of %s, and would receive about %s. "+
		"No keys were moved. Raise its maxmemory, or override this estimate with --skip-memory-check",
		ErrNoRoom, u.addr, human.Size(u.used), human.Size(u.limit), human.Size(bytes))
}

// CheckCapacity returns an error if the transfers would take a target over its maxmemory. keys holds the number of
// keys of each transfer.
func CheckCapacity(ctx context.Context, masters []Master, transfers []Transfer, keys []int) error {
	var usage []memoryUsage
	for _, m := range masters {
		v, err := m.Conn.Do(ctx, "INFO")
		if err != nil {
			return nodeError{m.Addr, err}
		}
		i := info.ParseServer(v.Text(), time.Now())
		usage = append(usage, readMemoryUsage(m.Addr, &i))
	}
	return checkCapacity(usage, transfers, keys)
}

// checkCapacity returns an error if the incoming keys would take a master over its maxmemory. Outgoing
// keys are not subtracted, because a source deletes them in the background.
func checkCapacity(usage []memoryUsage, transfers []Transfer, keys []int) error {
	incoming := make([]int64, len(usage))
	for i, t := range transfers {
		incoming[t.To] += usage[t.From].sizeOf(int64(keys[i]))
	}
	for i, u := range usage {
		if err := u.checkFits(incoming[i]); err != nil {
			return err
		}
	}
	return nil
}
