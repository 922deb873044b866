package replication

import (
	"math"
	"time"
)

// Flow control slows writers down to the pace of a lagging replica, which would otherwise exceed its output
// limit and need a full sync. From half of that limit on, the stream may grow by one byte for every two that
// the replica reads, so writers continue while the lag shrinks.
//
// It never waits for a replica that reads nothing. That includes one in a full sync. In no-loss mode, it waits for
// an outsider only with repl-flow-control yes, and never for a standby; see outsiders.go.

// flowStallTimeout is how long a replica may read nothing before writers stop waiting for it. It is the default
// ACK timeout of no-loss mode.
const flowStallTimeout = 500 * time.Millisecond

// flow is the flow control state of one replica.
type flow struct {
	pos       Offset    // the cursor's position at the last update
	movedAt   time.Time // when the cursor last moved or had nothing to read
	limiting  bool      // the replica is lagging and making progress, so writers wait for it
	ceiling   Offset    // while limiting, writers wait if the stream has reached this offset
	end       Offset    // the stream's offset at the last update
	limitedAt time.Time // when limiting was last set
	overrun   int64     // bytes written since writers began to wait, by sources that never wait
}

// shrinksLag reports whether flow control is reducing the replica's lag, so that it need not be disconnected.
func (f *flow) shrinksLag(limit int64) bool { return f.limiting && f.overrun <= limit }

// Throttled reports whether clients' writes must wait for a lagging replica.
func (n *Node) Throttled() bool {
	return n.flowCeiling != 0 && n.stream.Offset() >= n.flowCeiling
}

// flowThreshold returns the lag in bytes above which a replica slows writers down, or has its stream retained.
func (c *Config) flowThreshold() int64 {
	limit := int64(math.MaxInt64)
	for _, l := range [...]int64{c.Output.Hard, c.Output.Soft} {
		if l > 0 {
			limit = min(limit, max(l, c.BacklogSize))
		}
	}
	return limit / 2
}

// controlFlow runs once per event-loop iteration, and sets the offset up to which clients may write.
func (n *Node) controlFlow(now time.Time) {
	threshold, always := n.conf.flowThreshold(), n.conf.FlowControl == "yes"
	enabled := n.IsMaster() && (always || n.conf.FlowControl == "auto" && n.noLoss.enabled)
	n.flowCeiling = 0
	for _, r := range n.replicas {
		r.unpaced = (!always || r.standby.is) && n.noLoss.isOutsider(r)
		if r.unpaced && r.backlog() > threshold {
			n.stream.retention.takeOver(r)
		}
		if !enabled || !r.streaming || r.unpaced {
			r.flow = flow{}
			continue
		}
		n.updateFlow(r, threshold, now)
		if r.flow.limiting && (n.flowCeiling == 0 || r.flow.ceiling < n.flowCeiling) {
			n.flowCeiling = r.flow.ceiling
		}
	}
}

func (n *Node) updateFlow(r *Replica, threshold int64, now time.Time) {
	f, end := &r.flow, n.stream.Offset()
	read := r.cursor.pos - f.pos
	if f.pos = r.cursor.pos; read > 0 || f.pos == end {
		f.movedAt = now
	}
	wasLimiting := f.limiting
	if f.overrun += int64(end - f.end); !wasLimiting || f.end < f.ceiling {
		f.overrun = 0
	}
	f.end = end
	progressAt := latest(latest(f.movedAt, r.tcp.deliveredAt), r.largeProgressAt(now))
	f.limiting = r.backlog() > threshold && now.Sub(progressAt) < flowStallTimeout
	if f.limiting {
		f.limitedAt = now
	}
	if wasLimiting {
		f.ceiling = min(f.ceiling+read/2, end+Offset(threshold/8)) // unused credit must not add up to a large burst
	} else {
		f.ceiling = end
	}
}

// throttleMemory is how long INFO names a replica that has slowed writers down.
const throttleMemory = 3 * time.Second

// appendThrottledBy appends that field, if there is such a replica.
func appendThrottledBy(b []byte, replicas []*Replica, now time.Time) []byte {
	for _, r := range replicas {
		if now.Sub(r.flow.limitedAt) < throttleMemory {
			return append(b, "repl_throttled_by:"+addrOf(r.Addr())+"\r\n"...)
		}
	}
	return b
}
