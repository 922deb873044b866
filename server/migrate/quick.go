package migrate

import (
	"context"
	"net"
	"time"
)

const (
	// quickWait is how long the loop waits for the other server. Most answers to a few small keys take
	// less than waking a goroutine twice, and commands of others wait no longer than this.
	quickWait = 300 * time.Microsecond
	// quickBytes is how much is sent that way: the buffer of an idle socket takes it at once.
	quickBytes = 16 << 10
)

// quick sends the keys from the loop, and reads the answer if it comes at once. If it returns false, run
// has to wait for the answer, or to send the keys.
func (m *migration) quick(ctx context.Context, compress bool) (done bool) {
	if m.conn == nil || m.password != nil || m.conn.db != m.dbThere {
		return false
	}
	tcp, ok := m.conn.NetConn().(*net.TCPConn)
	if !ok {
		return false
	}
	size := 0
	for _, k := range m.keys {
		size += len(k.key) + len(k.value.Bytes)
		if k.value.Object != nil || size > quickBytes {
			return false
		}
	}
	if m.sent = m.send(compress) == nil; !m.sent {
		m.drop() // it was closed meanwhile
		return false
	}
	if answersWithin(tcp, len(m.keys), quickWait) {
		m.sent = false
		if m.done = !m.receive(ctx); !m.done { // it was closed: run tries another one
			m.err, m.gone = nil, nil
		}
	}
	return m.done
}
