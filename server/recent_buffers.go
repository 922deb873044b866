package server

// recentSeconds is the window for the client_recent_max_* fields of INFO.
const recentSeconds = 8

// recentBuffers is a ring of per-second peak input and output buffer sizes.
type recentBuffers [recentSeconds]struct {
	second  int64 // Unix seconds
	in, out int
}

// record samples c's buffer sizes at now (Unix ms).
func (r *recentBuffers) record(c *session, now int64) {
	slot := &r[now/1000%recentSeconds]
	if slot.second != now/1000 {
		slot.second, slot.in, slot.out = now/1000, 0, 0
	}
	slot.in = max(slot.in, cap(c.in)+c.sharedBytes+c.argumentMemory())
	slot.out = max(slot.out, c.pendingBytes())
}

// peak returns the largest buffer sizes within the window.
func (r *recentBuffers) peak(now int64) (in, out int) {
	for _, slot := range r {
		if now/1000-slot.second < recentSeconds {
			in, out = max(in, slot.in), max(out, slot.out)
		}
	}
	return in, out
}
