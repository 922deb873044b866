package sentinel

import (
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// diskRoom estimates when the disk of our store will be full. The zero value is ready to use.
type diskRoom struct {
	mu   sync.Mutex // guards what follows
	past diagnosis.DiskForecast
	free int64
	at   time.Time
}

// saw notes how many bytes are free.
func (r *diskRoom) saw(free int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free, r.at = free, time.Now()
	r.past.Add(r.at, free)
}

// fullIn returns how long it takes until the disk is full at the rate of the last minutes; 0: not soon.
func (r *diskRoom) fullIn() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.past.FullIn(r.at, r.free)
}
