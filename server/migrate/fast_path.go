package migrate

import (
	"context"
	"net"
	"time"
)

const (
	// fastPathWait is how long the event loop may block for the target's replies. For a few small keys,
	// they usually arrive in less time than two goroutine wakeups take.
	fastPathWait = 300 * time.Microsecond
	// maxFastPathBytes limits the fast path to what an idle socket's send buffer accepts without
	// blocking.
	maxFastPathBytes = 16 << 10
)

// tryFastPath sends small keys directly from the event loop and reads the replies if they arrive within
// fastPathWait. If it returns false, run must complete the migration.
func (m *migration) tryFastPath(ctx context.Context, compress bool) (done bool) {
	if m.conn == nil || m.password != nil || m.conn.db != m.targetDB {
		return false
	}
	tcp, ok := m.conn.NetConn().(*net.TCPConn)
	if !ok {
		return false
	}
	size := 0
	for _, k := range m.keys {
		size += len(k.key) + len(k.value.Bytes)
		if k.value.Object != nil || size > maxFastPathBytes {
			return false
		}
	}
	if m.sent = m.send(compress) == nil; !m.sent {
		m.drop() // the cached connection was closed
		return false
	}
	if repliesReady(tcp, len(m.keys), fastPathWait) {
		m.sent = false
		if m.done = !m.receive(ctx); !m.done { // the connection was closed; run retries on a new one
			m.err, m.restored = nil, nil
		}
	}
	return m.done
}
