package quorum

import (
	"encoding/hex"
	"fmt"
	"io"
	"sync"
)

// taskGroup owns the goroutines of Run, HandleCommand and Propose. It is safe for concurrent use.
type taskGroup struct {
	done    chan struct{} // closed by stop
	running sync.WaitGroup
	mu      sync.Mutex // orders spawn and stop
}

// spawn runs f on a goroutine that Run waits for. It returns false during shutdown.
func (g *taskGroup) spawn(f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-g.done:
		return false
	default:
		g.running.Go(f)
		return true
	}
}

func (g *taskGroup) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	close(g.done)
}

// wakeups holds the channels through which the components report changes. They are never closed.
type wakeups struct {
	wake    chan struct{} // wakes the membership loop
	changed chan struct{} // signaled when Status may have changed
}

// signal does a non-blocking send on c.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// randomSource generates IDs, keys and nonces.
type randomSource struct{ io.Reader }

// hex returns n random bytes, hex-encoded.
func (r randomSource) hex(n int) string {
	text, err := randomHex(r, n)
	if err != nil {
		panic("quorum: cannot generate random bytes: " + err.Error())
	}
	return text
}

func randomHex(r io.Reader, n int) (string, error) {
	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return "", fmt.Errorf("generate an ID: %w", err)
	}
	return hex.EncodeToString(b), nil
}
