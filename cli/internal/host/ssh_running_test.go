package host

import "testing"

// Every command holds the lock for a moment. A concurrent dial must still find the connection.
func TestConnectionIsFoundWhileLocked(t *testing.T) {
	var c connection
	m := &master{done: make(chan struct{})}
	c.master.Store(m)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running() != m {
		t.Error("a running master was not found")
	}
	close(m.done)
	if c.running() != nil {
		t.Error("a master that has ended was found")
	}
}
