package loopback

import (
	"net"
	"strconv"
	"sync"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

// Door is the way to one data server for everybody who is not on its machine: sentinels, other
// data servers, clients. While it is shut nothing passes, in neither direction, and connections
// stay open, as when a cable is pulled.
type Door struct {
	Port int
	to   string // host:port of the data server
	ln   net.Listener

	mu    sync.Mutex        // guards the rest
	open  chan struct{}     // closed while the door is open
	conns map[net.Conn]bool // nil once the door is closed for good
}

// OpenDoor listens on a port, and passes on what comes to the data server at to.
func OpenDoor(port int, to string) (*Door, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(child.Host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	d := &Door{Port: port, to: to, ln: ln, open: make(chan struct{}), conns: map[net.Conn]bool{}}
	close(d.open)
	go d.run()
	return d, nil
}

func (d *Door) run() {
	for {
		c, err := d.ln.Accept()
		if err != nil {
			return // the door is closed for good
		}
		go d.serve(c)
	}
}

// serve connects c with the data server until one of them ends that.
func (d *Door) serve(c net.Conn) {
	if !d.keep(c) {
		return
	}
	d.await()
	server, err := net.Dial("tcp", d.to)
	if err != nil || !d.keep(server) {
		d.drop(c)
		return
	}
	go d.carry(c, server)
	d.carry(server, c)
}

// carry takes bytes from one to the other, and then the end.
func (d *Door) carry(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		d.await()
		if _, failed := to.Write(buf[:n]); failed != nil || err != nil {
			break
		}
	}
	d.drop(from)
	d.drop(to)
}

// await returns when the door is open.
func (d *Door) await() {
	d.mu.Lock()
	open := d.open
	d.mu.Unlock()
	<-open
}

// Shut lets nothing pass from now on.
func (d *Door) Shut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open = make(chan struct{})
}

// Open lets pass what was held back, and all that comes.
func (d *Door) Open() {
	d.mu.Lock()
	defer d.mu.Unlock()
	select {
	case <-d.open:
	default:
		close(d.open)
	}
}

// keep remembers a connection; it is closed at once if the door is.
func (d *Door) keep(c net.Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.conns == nil {
		c.Close()
		return false
	}
	d.conns[c] = true
	return true
}

func (d *Door) drop(c net.Conn) {
	c.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.conns, c)
}

// Close ends everything that passes.
func (d *Door) Close() {
	d.ln.Close()
	d.mu.Lock()
	for c := range d.conns {
		c.Close()
	}
	d.conns = nil
	d.mu.Unlock()
	d.Open()
}
