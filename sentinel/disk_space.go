package sentinel

import (
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// diskForecast estimates when the Raft store's disk will be full. The zero value is ready to use.
type diskForecast struct {
	mu      sync.Mutex // guards what follows
	samples diagnosis.DiskForecast
	free    int64
	at      time.Time
}

// record adds a sample of the free space, in bytes.
func (r *diskForecast) record(free int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free, r.at = free, time.Now()
	r.samples.Add(r.at, free)
}

// fullIn extrapolates the time until the disk is full from the last few minutes. It returns 0 if that
// is not imminent.
func (r *diskForecast) fullIn() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.samples.FullIn(r.at, r.free)
}
