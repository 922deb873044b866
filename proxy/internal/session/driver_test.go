package session

import (
	"context"
	"crypto/rand"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server"
)

const testTimeout = hang.Timeout

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// node is a data server with a direct connection to it.
type node struct {
	t    *testing.T
	addr string
	conn *client.Conn
}

func newNode(t *testing.T, addr string) *node {
	conn, err := client.Dial(t.Context(), "tcp", addr, client.Options{})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	n := &node{t, addr, conn}
	n.await("PING", "PONG")
	return n
}

func startVedette(t *testing.T, directives ...string) *node {
	ds, err := conf.Parse("", "save ''\nenable-debug-command local\nrepl-diskless-sync-delay 0\n"+strings.Join(directives, "\n"))
	must(t, err)
	cfg, err := server.LoadConfig("", ds)
	must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	cfg.Dir, cfg.Port = t.TempDir(), ln.Addr().(*net.TCPAddr).Port
	s, err := server.New(server.Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{ln}})
	must(t, err)
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() { stop(); must(t, <-done) })
	return newNode(t, ln.Addr().String())
}

func startRedis(t *testing.T) *node {
	return newNode(t, redistest.Start(t, "--enable-debug-command", "local"))
}

// eachServer runs f with two unrelated masters of each implementation.
func eachServer(t *testing.T, f func(t *testing.T, a, b *node)) {
	t.Run("vedette", func(t *testing.T) { f(t, startVedette(t), startVedette(t)) })
	t.Run("redis", func(t *testing.T) { f(t, startRedis(t), startRedis(t)) })
}

func (n *node) do(line string) string { return redistest.Ask(n.t, n.conn.Do, line) }

func (n *node) want(line, want string) {
	n.t.Helper()
	if got := n.do(line); got != want {
		n.t.Fatalf("%s: got %.200s, want %s", line, got, want)
	}
}

func (n *node) await(line, part string) {
	n.t.Helper()
	redistest.Eventually(n.t, line+" returns "+part, func() bool { return strings.Contains(n.do(line), part) })
}

func (n *node) follow(master *node) {
	n.want("REPLICAOF "+strings.Replace(master.addr, ":", " ", 1), "OK")
}

// encode encodes commands that are separated by semicolons.
func encode(commands string) (b []byte) {
	for line := range strings.SplitSeq(commands, ";") {
		if args, _ := conf.SplitArgs(line); len(args) > 0 {
			b = resp.AppendCommandString(b, args...)
		}
	}
	return b
}

// driver does a session's I/O on the test's goroutine.
type driver struct {
	*Session
	t          *testing.T
	target     *node
	conn       net.Conn
	looksLocal bool
	buf        []byte
}

func drive(t *testing.T, n *node, cfg Config) *driver {
	if cfg.Secret = rand.Text(); cfg.ClientAddr == "" {
		cfg.ClientAddr = "127.0.0.1:1"
	}
	return &driver{Session: New(NewShared(), cfg), t: t, target: n, buf: make([]byte, 64<<10)}
}

func (n *node) dial() net.Conn {
	conn, err := net.Dial("tcp", n.addr)
	must(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	must(n.t, conn.SetDeadline(time.Now().Add(testTimeout)))
	return conn
}

func (d *driver) connect() {
	if d.Phase() == Detached {
		d.conn = d.target.dial()
		d.Connect(Upstream{Server: d.shared.ProcessAt(d.target.addr), LooksLocal: d.looksLocal})
	}
}

// skipDelay advances the clock if the session waits for nothing but time, and reports whether it did.
func (d *driver) skipDelay() bool {
	at := d.WakeAt()
	if at == 0 || d.Phase() != Active || d.paused || !d.Quiet() || len(d.link.internal) > 0 {
		return false
	}
	d.shared.Now = at
	d.Wake()
	return true
}

func (d *driver) flush() {
	_, _ = d.conn.Write(d.ToServer.Bytes()) // the next read reports a failure
	d.ToServer.Discard(d.ToServer.Len())
}

// until exchanges bytes with the server until done returns true or the session closes.
func (d *driver) until(done func() bool) {
	d.t.Helper()
	for deadline := time.Now().Add(testTimeout); !done() && d.Phase() != Closed; {
		if d.connect(); d.skipDelay() {
			continue
		}
		d.flush()
		switch n, err := d.conn.Read(d.buf); {
		case time.Until(deadline) < testTimeout/10:
			d.t.Fatalf("stuck in phase %d (%s) with output %.200q", d.Phase(), d.Cause(), d.ToClient.Bytes())
		case err != nil:
			d.Disconnected()
		default:
			d.FromServer(d.buf[:n])
		}
	}
}

// send forwards commands without reading their replies.
func (d *driver) send(commands string) {
	d.t.Helper()
	d.FromClient(encode(commands))
	d.until(func() bool { return d.sent > 0 })
	d.flush()
}

// receive returns the client's next frame.
func (d *driver) receive() (v resp.Value) {
	d.t.Helper()
	n, done := 0, false
	if d.until(func() bool { n, done, _ = new(framer).scan(d.ToClient.Bytes()); return done }); !done {
		d.t.Fatalf("the session closed: %s", d.Reason())
	}
	v, err := decode(d.ToClient.Bytes()[:n])
	must(d.t, err)
	if d.ToClient.Discard(n); v.Kind == resp.KindPush {
		v.Kind = resp.KindArray // so that redistest.InOneLine can format the push message
	}
	return v
}

// want sends commands and expects frames that contain the semicolon-separated texts.
func (d *driver) want(commands, replies string) {
	d.t.Helper()
	d.FromClient(encode(commands))
	for want := range strings.SplitSeq(replies, "; ") {
		if got := redistest.InOneLine(d.receive()); !strings.Contains(got, want) {
			d.t.Fatalf("%.200s: got %.400s, want %s", commands, got, want)
		}
	}
}

// moveTo breaks the upstream connection. The next one leads to n.
func (d *driver) moveTo(n *node) {
	d.conn.Close()
	d.Disconnected()
	d.target = n
}

func (d *driver) awaitActive() { d.until(func() bool { return d.Phase() == Active }) }

// wantClosed expects the session to close without further output.
func (d *driver) wantClosed(reason Reason) {
	d.t.Helper()
	if d.until(func() bool { return d.ToClient.Len() > 0 }); d.Reason() != reason || d.ToClient.Len() > 0 {
		d.t.Fatalf("got reason %q and output %.200q, want %q", d.Reason(), d.ToClient.Bytes(), reason)
	}
}
