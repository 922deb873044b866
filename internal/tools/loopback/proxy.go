package loopback

import (
	"net"
	"strconv"
	"sync"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

// Proxy is a TCP proxy in front of one data server. While it is partitioned, connections stay open but
// no data flows in either direction, as if a cable were unplugged.
type Proxy struct {
	Port int
	to   string // host:port of the data server
	ln   net.Listener

	mu     sync.Mutex        // guards the rest
	healed chan struct{}     // closed unless the proxy is partitioned
	conns  map[net.Conn]bool // nil after Close
}

// StartProxy listens on port and forwards connections to the address to.
func StartProxy(port int, to string) (*Proxy, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(child.Host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	p := &Proxy{Port: port, to: to, ln: ln, healed: make(chan struct{}), conns: map[net.Conn]bool{}}
	close(p.healed)
	go p.run()
	return p, nil
}

func (p *Proxy) run() {
	for {
		c, err := p.ln.Accept()
		if err != nil {
			return // the proxy was closed
		}
		go p.serve(c)
	}
}

// serve proxies c to the data server until either side disconnects.
func (p *Proxy) serve(c net.Conn) {
	if !p.track(c) {
		return
	}
	p.waitUntilHealed()
	server, err := net.Dial("tcp", p.to)
	if err != nil || !p.track(server) {
		p.drop(c)
		return
	}
	go p.forward(c, server)
	p.forward(server, c)
}

// forward copies data in one direction, and closes both connections on EOF or error.
func (p *Proxy) forward(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		p.waitUntilHealed()
		if _, writeErr := to.Write(buf[:n]); writeErr != nil || err != nil {
			break
		}
	}
	p.drop(from)
	p.drop(to)
}

func (p *Proxy) waitUntilHealed() {
	p.mu.Lock()
	healed := p.healed
	p.mu.Unlock()
	<-healed
}

// Partition suspends forwarding.
func (p *Proxy) Partition() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.healed = make(chan struct{})
}

// Heal resumes forwarding, including data that was held during the partition.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.healed:
	default:
		close(p.healed)
	}
}

// track registers c. If the proxy is closed, it closes c and returns false.
func (p *Proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		c.Close()
		return false
	}
	p.conns[c] = true
	return true
}

func (p *Proxy) drop(c net.Conn) {
	c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

// Close closes the listener and all connections.
func (p *Proxy) Close() {
	p.ln.Close()
	p.mu.Lock()
	for c := range p.conns {
		c.Close()
	}
	p.conns = nil
	p.mu.Unlock()
	p.Heal()
}
