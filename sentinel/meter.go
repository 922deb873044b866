package sentinel

import (
	"sync"
	"time"
)

// The instantaneous rates of INFO average the last meterSlots complete slots, as in Redis.
const (
	meterSlot  = 100 * time.Millisecond
	meterSlots = 16
)

// meter is a counter that also knows its recent rate. It needs no timer, so an idle sentinel does
// no work for it. Safe for concurrent use.
type meter struct {
	mu    sync.Mutex // guards the fields below
	total int64
	slots [meterSlots + 1]struct{ number, count int64 }
}

func currentSlot() int64 { return time.Now().UnixNano() / int64(meterSlot) }

func (m *meter) add(n int64) {
	now := currentSlot()
	m.mu.Lock()
	defer m.mu.Unlock()
	slot := &m.slots[uint64(now)%uint64(len(m.slots))]
	if slot.number != now {
		slot.number, slot.count = now, 0
	}
	slot.count += n
	m.total += n
}

// read returns the total, and the recent rate per second.
func (m *meter) read() (total int64, perSecond float64) {
	now, recent := currentSlot(), int64(0)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, slot := range m.slots {
		if slot.number < now && slot.number >= now-meterSlots {
			recent += slot.count
		}
	}
	return m.total, float64(recent) / (meterSlots * meterSlot).Seconds()
}
