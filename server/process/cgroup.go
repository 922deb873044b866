package process

import (
	"io/fs"
	"math"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/cgroup"
)

// limitMaxAge is how often the memory limit is read. systemd and Kubernetes can change that of a running process.
const limitMaxAge = 2 * time.Second

// limitCache holds the cgroup's memory limit, so that the event loop does not wait for its files.
type limitCache struct {
	root   fs.FS
	readAt time.Duration // since Collector.began
	value  atomic.Pointer[cgroup.MemoryLimit]
}

func (c *limitCache) read() {
	// Without a free file descriptor, no group is found, which does not mean that the limit is gone.
	if limit := cgroup.Memory(c.root); limit.Bytes > 0 || c.value.Load() == nil || len(cgroup.Of(c.root, "memory")) > 0 {
		c.value.Store(&limit)
	}
}

// refresh reads the limit through run, if that is due.
func (c *limitCache) refresh(now time.Duration, run func(func())) {
	if c.root != nil && now-c.readAt >= limitMaxAge {
		c.readAt = now
		run(c.read)
	}
}

// MemoryLimit returns the cgroup's limit, or nil if the Collector is disabled.
func (g *Collector) MemoryLimit() *cgroup.MemoryLimit { return g.cgroup.value.Load() }

// heapLimit returns the Go heap limit for a process that may use limit bytes, of which outside bytes
// are off-heap. It reserves 10% for untracked memory.
func heapLimit(limit, outside, live int64) int64 {
	if limit == 0 {
		return math.MaxInt64
	}
	return max(limit-limit/10-outside, live+live/8, minHeadroom)
}
