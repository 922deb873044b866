package netpoll

import "time"

// Grist is a client of a benchmark, and its socket, played without the kernel: so what a loop
// can do by itself is measured on few processors. It sends a packet, reads the reply, and
// sends the next one.
type Grist struct {
	// Packets are sent in turn. Each is answered with Reply bytes.
	Packets [][]byte
	Reply   int

	poller *Poller
	owner  any
	sent   int // packets
	got    int // of the reply
	queued bool
	told   bool // its owner knows that there is something to read, and has not read it
}

// Grind makes g a connection of the loop. fd, from 0 on, is its own.
func (p *Poller) Grind(g *Grist, fd int, owner any) (Conn, error) {
	c := p.w.(*epoll).crew
	s := &socket{native: g, crew: c, fd: int32(fd)}
	return s, c.add(s, owner)
}

func (g *Grist) join(p *Poller, owner any) error {
	g.poller, g.owner = p, owner
	g.send()
	return nil
}

func (g *Grist) leave() {
	g.poller.forget(g)
	g.queued, g.told = false, false
}

func (g *Grist) state() (owner any, write, paused bool) { return g.owner, false, false }

func (g *Grist) send() {
	if g.got == 0 && !g.queued {
		g.queued = true
		g.poller.queue(g)
	}
}

func (g *Grist) take() Event {
	g.told = true
	return Event{Owner: g.owner, Readable: true}
}

// PauseRead reports again what was not read, as epoll does.
func (g *Grist) PauseRead(on bool) {
	if !on && g.told {
		g.told = false
		g.poller.queue(g)
	}
}

func (g *Grist) Read(p []byte) (int, error) {
	if !g.queued {
		return 0, ErrAgain
	}
	g.queued, g.told = false, false
	g.sent++
	return copy(p, g.Packets[g.sent%len(g.Packets)]), nil
}

func (g *Grist) Write(p []byte) (int, error) {
	if g.got += len(p); g.got >= g.Reply {
		g.got = 0
		g.send()
	}
	return len(p), nil
}

func (g *Grist) Receive(p []byte) (int, error) { return g.Read(p) }

func (g *Grist) Send(p []byte) (int, error) { return g.Write(p) }

// The rest of a Conn.

func (g *Grist) WantWrite(bool)             {}
func (g *Grist) Close()                     {}
func (g *Grist) RemoteAddr() string         { return "" }
func (g *Grist) LocalAddr() string          { return "" }
func (g *Grist) Unix() bool                 { return false }
func (g *Grist) FD() int                    { return -1 }
func (g *Grist) SetKeepAlive(time.Duration) {}
func (g *Grist) SetNoDelay(bool)            {}
