package loopback

import (
	"net"
	"strconv"
	"sync"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

// Relay forwards TCP connections to one data server. While it is partitioned, connections stay open but
// no data flows in either direction, as if a cable were unplugged.
type Relay struct {
	Port int
	to   string // host:port of the data server
	ln   net.Listener

	mu     sync.Mutex        // guards the rest
	healed chan struct{}     // closed unless the relay is partitioned
	conns  map[net.Conn]bool // nil after Close
}

// StartRelay listens on port and forwards connections to the address to.
func StartRelay(port int, to string) (*Relay, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(child.Host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	r := &Relay{Port: port, to: to, ln: ln, healed: make(chan struct{}), conns: map[net.Conn]bool{}}
	close(r.healed)
	go r.run()
	return r, nil
}

func (r *Relay) run() {
	for {
		c, err := r.ln.Accept()
		if err != nil {
			return // the relay was closed
		}
		go r.serve(c)
	}
}

// serve forwards c to the data server until either side disconnects.
func (r *Relay) serve(c net.Conn) {
	if !r.track(c) {
		return
	}
	r.waitUntilHealed()
	server, err := net.Dial("tcp", r.to)
	if err != nil || !r.track(server) {
		r.drop(c)
		return
	}
	go r.forward(c, server)
	r.forward(server, c)
}

// forward copies data in one direction, and closes both connections on EOF or error.
func (r *Relay) forward(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		r.waitUntilHealed()
		if _, writeErr := to.Write(buf[:n]); writeErr != nil || err != nil {
			break
		}
	}
	r.drop(from)
	r.drop(to)
}

func (r *Relay) waitUntilHealed() {
	r.mu.Lock()
	healed := r.healed
	r.mu.Unlock()
	<-healed
}

// Partition suspends forwarding.
func (r *Relay) Partition() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.healed = make(chan struct{})
}

// Heal resumes forwarding, including data that was held during the partition.
func (r *Relay) Heal() {
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-r.healed:
	default:
		close(r.healed)
	}
}

// track registers c. If the relay is closed, it closes c and returns false.
func (r *Relay) track(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns == nil {
		c.Close()
		return false
	}
	r.conns[c] = true
	return true
}

func (r *Relay) drop(c net.Conn) {
	c.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.conns, c)
}

// Close closes the listener and all connections.
func (r *Relay) Close() {
	r.ln.Close()
	r.mu.Lock()
	for c := range r.conns {
		c.Close()
	}
	r.conns = nil
	r.mu.Unlock()
	r.Heal()
}
