package compat

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// serverPair sends the same commands to a Vedette and a Redis server, for differential testing.
type serverPair struct {
	t     *testing.T
	procs [2]*harness.Process // Vedette, then Redis
	conns map[string]*connPair
	proto string // RESP version of new connections: "2" or "3"

	// If procs[0] is a proxy, upstream is the server behind it.
	proxy    harness.Proxy
	upstream *harness.Process

	flushedAt time.Time // time of the last FLUSHALL, which bounds the age of any key

	placeholders [2]map[string]string // extra argument substitutions, per server
	// mask, if non-nil, hides values that necessarily differ, such as ports. Both servers share it, so
	// a slot number that equals a port is masked in both replies.
	mask *strings.Replacer
}

// connPair holds one connection to each server of a serverPair.
type connPair struct {
	peers [2]*harness.Client
	id    [2]string // CLIENT ID
	addr  [2]string // the client's address, as each server sees it
}

func newServerPair(t *testing.T, ours, theirs *harness.Process, proto string) *serverPair {
	return &serverPair{t: t, procs: [2]*harness.Process{ours, theirs}, conns: make(map[string]*connPair), proto: proto}
}

// startAsRedis7 starts a Vedette server whose replies have the fields of the Redis under test.
func startAsRedis7(t *testing.T, args ...string) *harness.Process {
	return harness.StartInOrder(t, append(args, "--reply-version", "7.0")...)
}

// conn returns the named connection pair, opening it on first use.
func (w *serverPair) conn(name string) *connPair {
	if p := w.conns[name]; p != nil {
		return p
	}
	p := &connPair{}
	for i, proc := range w.procs {
		c := harness.Dial(w.t, proc)
		if w.proto == "3" {
			c.Do("HELLO", "3")
		}
		p.addr[i] = c.Conn.LocalAddr().String()
		if i == 0 && w.upstream != nil {
			_, rest, _ := strings.Cut(c.Do("CLIENT", "INFO").Text, " addr=")
			p.addr[i], _, _ = strings.Cut(rest, " ")
		}
		p.id[i] = c.Do("CLIENT", "ID").Text
		p.peers[i] = c
	}
	w.conns[name] = p
	return p
}

// send writes a command to both servers. In arguments, {idN} and {addrN} expand to connection N's
// client ID and address on that server.
func (w *serverPair) send(p *connPair, args []string) {
	for i, c := range p.peers {
		out := make([]string, len(args))
		for j, a := range args {
			out[j] = w.expand(a, i)
		}
		c.Send(out...)
	}
}

// awaitServerRead waits until both servers have read the input sent on p, which orders it before later
// commands on other connections. It gives up after 100 ms, because a server need not read from a
// blocked client.
func (w *serverPair) awaitServerRead(p *connPair) {
	for _, c := range p.peers {
		// Not a limit: a blocked client's input may stay unread.
		for end := time.Now().Add(100 * time.Millisecond); harness.HasUnreadInput(c) && time.Now().Before(end); {
			time.Sleep(100 * time.Microsecond)
		}
	}
	w.awaitProxy(p.peers[0])
}

var placeholder = regexp.MustCompile(`\{(id|addr|laddr)([0-9]+)\}`)

func (w *serverPair) expand(arg string, i int) string {
	if v, ok := w.placeholders[i][arg]; ok {
		return v
	}
	return placeholder.ReplaceAllStringFunc(arg, func(m string) string {
		f := placeholder.FindStringSubmatch(m)
		p := w.conn(f[2])
		switch f[1] {
		case "id":
			return p.id[i]
		case "addr":
			return p.addr[i]
		}
		if i == 0 && w.upstream != nil {
			return w.upstream.Addr()
		}
		return p.peers[i].Conn.RemoteAddr().String()
	})
}

// read reads one reply from each server. A closed connection yields "EOF".
func (w *serverPair) read(p *connPair) (a, b harness.Reply) {
	a, b = harness.ReadOrEOF(p.peers[0]), harness.ReadOrEOF(p.peers[1])
	if w.mask != nil {
		a.Raw, b.Raw = w.mask.Replace(a.Raw), w.mask.Replace(b.Raw)
	}
	return a, b
}

// drain sends a PING and returns each server's concatenated output up to the PING's reply.
func (w *serverPair) drain(p *connPair) (a, b harness.Reply) {
	const mark = "so far"
	w.send(p, []string{"PING", mark})
	var all [2]harness.Reply
	for i, c := range p.peers {
		for {
			r := harness.ReadOrEOF(c)
			all[i].Raw += r.Raw
			if strings.Contains(r.Raw, mark) || !strings.HasPrefix(r.Raw, string(r.Kind)) || r.Kind == 0 {
				break
			}
		}
	}
	return all[0], all[1]
}

// do sends a command to both and returns both replies.
func (w *serverPair) do(p *connPair, args ...string) (a, b harness.Reply) {
	w.send(p, args)
	return w.read(p)
}

// closeOthers closes every connection except "1".
func (w *serverPair) closeOthers() {
	for name, p := range w.conns {
		if name != "1" {
			w.close(name, p)
		}
	}
}

func (w *serverPair) close(name string, p *connPair) {
	for _, c := range p.peers {
		c.Conn.Close()
	}
	w.awaitProxy(p.peers[0])
	delete(w.conns, name)
}

// knownDifferences returns the names of the intentional differences listed in
// docs/reference/differences-from-7.0.md.
func knownDifferences(t *testing.T) map[string]bool {
	text, err := os.ReadFile(harness.RepoPath("docs/reference/differences-from-7.0.md"))
	if err != nil {
		t.Fatal(err)
	}
	known := make(map[string]bool)
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z0-9-]+)`").FindAllStringSubmatch(string(text), -1) {
		known[m[1]] = true
	}
	return known
}
