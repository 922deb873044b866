// Package migrate has MIGRATE, which sends keys to another server by RESTORE. Whole slots move by
// package node.
package migrate

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// migration is one MIGRATE that is being executed.
//
// A goroutine talks to the other server. Meanwhile reads go on, and writes are paused as by CLIENT
// PAUSE WRITE, so that the values which are deleted at the end are the ones that were sent. In a
// transaction, where a command may not wait, the whole server stands still, as Redis always does.
type migration struct {
	options
	db        int
	word      string // RESTORE, or what the owner of an open slot takes
	inCluster bool
	keys      []sentKey
	conn      *connection // nil until there is one
	dial      client.DialFunc
	sent      bool     // the keys were sent, and the answer has yet to come
	done      bool     // the answer has come, too
	gone      [][]byte // keys that the other server has taken
	err       error    // what the client is told; nil OK
}

// options are the words of MIGRATE.
type options struct {
	addr           string
	dbThere        int64
	timeout        time.Duration // of each step: connect, write, read
	copy, replace  bool
	user, password []byte // password nil: no AUTH; user nil: the default one
	names          [][]byte
}

// sentKey is a key to be sent: what RESTORE gets.
type sentKey struct {
	key   []byte
	ttl   int64 // ms, 0 none
	value keyspace.Value
}

// connection is a connection to another server, kept for the next MIGRATE.
type connection struct {
	*client.Conn
	db   int64 // selected there; -1 not known
	used time.Duration
	dump command.Dumper

	identified bool
	valkey9    bool // the other server is Valkey 9 or later
}

const (
	// keptFor is how long a connection is kept for the next MIGRATE.
	keptFor = 10 * time.Second
	// connsKept is how many are kept.
	connsKept = 64
	// defaultTimeout is used if the command's timeout is zero or less.
	defaultTimeout = time.Second
	// chunk is how many bytes must be written within the timeout.
	chunk = 64 << 10
)

// Host is the server as MIGRATE sees it.
type Host interface {
	// Dialer returns what reaches another server.
	Dialer() client.DialFunc
	// PauseWrites holds writes back until ResumeWrites.
	PauseWrites()
	ResumeWrites()
	// Delete deletes keys, here and on replicas. late says that the command has waited meanwhile.
	Delete(db int, keys [][]byte, late bool)
}

// Sender has the command, and the connections that it keeps. It belongs to the server's loop.
type Sender struct {
	host  Host
	loop  *loop.Loop
	conns map[string]*connection // by address
}

// New makes a Sender, which has to be closed.
func New(host Host, l *loop.Loop) *Sender {
	return &Sender{host: host, loop: l, conns: make(map[string]*connection)}
}

// Commands: https://redis.io/docs/latest/commands/migrate/
func (s *Sender) Commands() []command.Row {
	return []command.Row{{Name: "MIGRATE", Run: s.cmdMigrate}}
}

// MIGRATE host port key | "" destination-db timeout [COPY] [REPLACE] [AUTH password |
// AUTH2 username password] [KEYS key [key ...]]
func (s *Sender) cmdMigrate(ctx *command.Ctx) error {
	o, err := parseOptions(ctx.Args)
	if err != nil {
		return err
	}
	m := &migration{options: o, db: ctx.DBIndex, dial: s.host.Dialer(), keys: takeKeys(ctx, o.names)}
	if m.word = "RESTORE"; ctx.Opt.Cluster {
		m.word, m.inCluster = "RESTORE-ASKING", true
	}
	if len(m.keys) == 0 {
		ctx.Out.Status("NOKEY")
		return nil
	}
	m.conn = s.take(o.addr)
	reply := func() error {
		if m.err == nil {
			ctx.Out.Status("OK")
		}
		return m.err
	}
	running, compress := s.loop.Context(), ctx.Opt.RDBCompression
	if m.quick(running, compress) || !ctx.Session.MayWait() {
		m.run(running, compress)
		s.end(m, false)
		ctx.NoEffect()
		return reply()
	}
	answer := ctx.Session.Later(nil) // if the session ends early, only the answer is dropped
	s.host.PauseWrites()
	s.loop.Go(func() {
		m.run(running, compress)
		s.loop.Post(func() {
			s.end(m, true)
			s.host.ResumeWrites()
			answer(reply)
		})
	})
	return nil
}

// end deletes what the other server has taken, and keeps the connection.
func (s *Sender) end(m *migration, late bool) {
	if m.conn != nil {
		s.keep(m.addr, m.conn)
	}
	if !m.copy && len(m.gone) > 0 {
		s.host.Delete(m.db, m.gone, late)
	}
}

// takeKeys takes the keys there are. Small values are copied and big ones frozen,
// so that a goroutine can read them.
func takeKeys(ctx *command.Ctx, names [][]byte) (keys []sentKey) {
	for _, name := range names {
		e, ok := ctx.Find(name)
		if !ok {
			continue
		}
		k := sentKey{key: append([]byte(nil), name...), value: e.Value()}
		if k.value.Object != nil {
			k.value.Object = k.value.Object.Freeze()
		} else {
			k.value.Bytes = append([]byte(nil), k.value.Bytes...)
		}
		if at := e.ExpireAt(); at != keyspace.NoExpire {
			k.ttl = max(at-ctx.Now, 1)
		}
		keys = append(keys, k)
	}
	return keys
}

func parseOptions(args [][]byte) (o options, err error) {
	o.names = args[3:4]
	for i := 6; i < len(args); i++ {
		more := len(args) - 1 - i
		switch a := args[i]; {
		case resp.Is(a, "COPY"):
			o.copy = true
		case resp.Is(a, "REPLACE"):
			o.replace = true
		case resp.Is(a, "AUTH") && more >= 1:
			i++
			o.user, o.password = nil, append([]byte{}, args[i]...)
		case resp.Is(a, "AUTH2") && more >= 2:
			i += 2
			o.user, o.password = append([]byte{}, args[i-1]...), append([]byte{}, args[i]...)
		case resp.Is(a, "KEYS"):
			if len(args[3]) != 0 {
				return o, resp.Errorf("ERR When using MIGRATE KEYS option, the key argument must be set to the empty string")
			}
			o.names = args[i+1:]
			i = len(args)
		default:
			return o, resp.ErrSyntax
		}
	}
	timeout, ok := resp.ParseInt(args[5])
	if !ok {
		return o, resp.ErrNotInteger
	}
	if o.dbThere, ok = resp.ParseInt(args[4]); !ok {
		return o, resp.ErrNotInteger
	}
	if o.timeout = time.Duration(timeout) * time.Millisecond; o.timeout <= 0 {
		o.timeout = defaultTimeout
	}
	port, _ := strconv.Atoi(string(args[2]))
	o.addr = net.JoinHostPort(string(args[1]), strconv.Itoa(port))
	return o, nil
}

// run sends the keys. A connection that was kept may have been closed: that is tried
// once more with a new one.
func (m *migration) run(ctx context.Context, compress bool) {
	if m.done {
		return
	}
	again := m.attempt(ctx, compress)
	if again {
		m.err, m.gone = nil, nil
		m.attempt(ctx, compress)
	}
}

// attempt sends the keys and reads the replies. again says that nothing has been
// answered and another attempt may do better.
func (m *migration) attempt(ctx context.Context, compress bool) (again bool) {
	if m.conn == nil && !m.connect(ctx) {
		return false
	}
	if !m.sent {
		if err := m.identify(ctx); err != nil {
			m.drop()
			m.err = errRead
			return !isTimeout(err)
		}
		if err := m.send(compress); err != nil {
			m.drop()
			m.err = errWrite
			return !isTimeout(err)
		}
	}
	m.sent = false
	return m.receive(ctx)
}

// The texts are Redis's.
var (
	errConnect = resp.Errorf("IOERR error or timeout connecting to the client")
	errWrite   = resp.Errorf("IOERR error or timeout writing to target instance")
	errRead    = resp.Errorf("IOERR error or timeout reading to target instance")
)

func (m *migration) connect(ctx context.Context) bool {
	ctx, stop := context.WithTimeout(ctx, m.timeout)
	defer stop()
	nc, err := m.dial(ctx, "tcp", m.addr)
	if err != nil {
		m.err = errConnect
		if errors.Is(err, syscall.ECONNREFUSED) {
			m.err = errWrite // what Redis finds out when it writes
		}
		return false
	}
	m.conn = &connection{Conn: client.New(nc, resp.ReaderLimits{}), db: -1}
	return true
}

// drop closes a connection whose replies are out of step.
func (m *migration) drop() {
	m.conn.Close()
	m.conn = nil
}

// auth returns the command AUTH, or nothing without a password.
func (m *migration) auth() []byte {
	if m.password == nil {
		return nil
	}
	words := [][]byte{[]byte("AUTH")}
	if m.user != nil {
		words = append(words, m.user)
	}
	return resp.AppendCommand(nil, append(words, m.password)...)
}

// send writes AUTH, SELECT and a RESTORE for each key.
func (m *migration) send(compress bool) error {
	out := m.auth()
	if m.conn.db != m.dbThere {
		out = resp.AppendCommand(out, []byte("SELECT"), strconv.AppendInt(nil, m.dbThere, 10))
	}
	for i := range m.keys {
		k := &m.keys[i]
		dump, words := m.payload(k, compress), [][]byte(nil)
		if m.replace {
			words = [][]byte{[]byte("REPLACE")}
		}
		out = resp.AppendArrayHeader(out, 4+len(words))
		for _, word := range [][]byte{[]byte(m.word), k.key, strconv.AppendInt(nil, k.ttl, 10)} {
			out = resp.AppendBulk(out, word)
		}
		out = append(strconv.AppendInt(append(out, '$'), int64(len(dump)), 10), "\r\n"...)
		if len(dump) >= chunk { // not copied: that may hold up all goroutines
			for _, p := range [][]byte{out, dump} {
				if err := m.write(p); err != nil {
					return err
				}
			}
			out, dump = out[:0], nil
		}
		out = append(append(out, dump...), "\r\n"...)
		for _, word := range words {
			out = resp.AppendBulk(out, word)
		}
		if len(out) < chunk && i < len(m.keys)-1 {
			continue
		}
		if err := m.write(out); err != nil {
			return err
		}
		out = out[:0]
	}
	return nil
}

// write writes p, a chunk within a timeout.
func (m *migration) write(p []byte) error {
	nc := m.conn.NetConn()
	for len(p) > 0 {
		if err := nc.SetWriteDeadline(time.Now().Add(m.timeout)); err != nil {
			return err
		}
		n, err := nc.Write(p[:min(len(p), chunk)])
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// receive reads the replies. The first error that the other server answers is the
// client's; keys that it takes all the same are gone.
func (m *migration) receive(ctx context.Context) (again bool) {
	var head error // of AUTH or SELECT
	read := func() (failed, ok bool) {
		ctx, stop := context.WithTimeout(ctx, m.timeout)
		defer stop()
		v, err := m.conn.Receive(ctx)
		if err != nil && v.Err() == nil {
			m.drop()
			again = head == nil && m.err == nil && len(m.gone) == 0 && !isTimeout(err)
			if m.err == nil {
				m.err = errRead
			}
			return false, false
		}
		if err != nil && head == nil {
			head = resp.NewError("ERR Target instance replied with error: " + v.Err().Error())
		}
		return err != nil, true
	}
	if m.password != nil {
		if _, ok := read(); !ok {
			return again
		}
	}
	if m.conn.db != m.dbThere {
		if _, ok := read(); !ok {
			return again
		}
	}
	for i := range m.keys {
		prelude := head
		failed, ok := read()
		if !ok {
			return again && i == 0
		}
		if failed || prelude != nil {
			if m.err == nil {
				m.err = explain(head, &m.keys[i])
			}
			head = prelude
			continue
		}
		m.gone = append(m.gone, m.keys[i].key)
	}
	m.conn.db = m.dbThere
	if m.err != nil {
		m.conn.db = -1
	}
	return false
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}

// take returns a connection that was kept, nil if there is none. It is the caller's.
func (s *Sender) take(addr string) *connection {
	conn := s.conns[addr]
	delete(s.conns, addr)
	return conn
}

// keep keeps a connection for a while.
func (s *Sender) keep(addr string, conn *connection) {
	for other, c := range s.conns {
		if other == addr || len(s.conns) >= connsKept {
			c.Close()
			delete(s.conns, other)
		}
	}
	conn.used = s.loop.Mono()
	s.conns[addr] = conn
	s.loop.After(keptFor, func() {
		if s.conns[addr] == conn && s.loop.Mono()-conn.used >= keptFor {
			conn.Close()
			delete(s.conns, addr)
		}
	})
}

// Kept is how many connections are kept.
func (s *Sender) Kept() int { return len(s.conns) }

// Close closes the connections that are kept.
func (s *Sender) Close() {
	for _, c := range s.conns {
		c.Close()
	}
	clear(s.conns)
}
