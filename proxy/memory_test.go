package proxy

import (
	"testing"

	"github.com/vedette-ha/vedette/proxy/internal/session"
)

func TestEmptyBuffersAreNoMemoryShortage(t *testing.T) {
	for _, empty := range []bool{true, false} {
		l := &eventLoop{maxMemory: 16 << 20, shared: session.NewShared()}
		for range 10 {
			c := &conn{session: session.New(l.shared, session.Config{}), removed: true} // it has no sockets to update
			if c.session.ToClient.Append(make([]byte, 1<<20)); empty {
				c.session.ToClient.Discard(1 << 20)
			}
			l.conns.Set(c, struct{}{})
			l.account(c)
		}
		if l.limitMemory(); l.shared.LowOnMemory == empty {
			t.Errorf("empty buffers: %t, low on memory: %t", empty, l.shared.LowOnMemory)
		}
	}
}
