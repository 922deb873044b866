// Package migrate implements MIGRATE, which transfers keys to another server with RESTORE. Atomic slot
// migration is in package node.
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

// migration is the state of one MIGRATE command.
//
// A background goroutine talks to the target. Reads continue meanwhile, but writes are paused as with
// CLIENT PAUSE WRITE, so that the values deleted at the end are the ones that were sent. In a
// transaction, MIGRATE blocks the whole server, as it always does in Redis.
type migration struct {
	options
	db             int
	restoreCommand string // RESTORE, or RESTORE-ASKING in cluster mode
	inCluster      bool
	keys           []sentKey
	conn           *connection // nil until connected
	dial           client.DialFunc
	sent           bool     // the keys were sent and the replies are pending
	done           bool     // the fast path has read all replies
	restored       [][]byte // keys that the target accepted
	err            error    // error for the client; nil means OK
}

// options holds the parsed arguments of MIGRATE.
type options struct {
	addr           string
	targetDB       int64
	timeout        time.Duration // applies to each connect, write and read
	copy, replace  bool
	user, password []byte // a nil password skips AUTH; a nil user means the default user
	names          [][]byte
}

// sentKey holds the RESTORE arguments for one key.
type sentKey struct {
	key   []byte
	ttl   int64 // milliseconds; 0 means no expiry
	value keyspace.Value
}

// connection is a connection to a target, cached between MIGRATE commands.
type connection struct {
	*client.Conn
	db       int64 // selected database; -1 if unknown
	lastUsed time.Duration
	dump     command.Dumper

	identified bool
	valkey9    bool // the other server is Valkey 9 or later
}

const (
	// connIdleTimeout is how long an unused connection stays cached.
	connIdleTimeout = 10 * time.Second
	// maxCachedConns limits the size of the connection cache.
	maxCachedConns = 64
	// defaultTimeout is used if the command's timeout is zero or less.
	defaultTimeout = time.Second
	// chunkSize is the number of bytes that each write timeout applies to.
	chunkSize = 64 << 10
)

// Host is the interface that MIGRATE needs from the server.
type Host interface {
	// Dialer returns the function used to connect to a target.
	Dialer() client.DialFunc
	// PauseWrites pauses client writes until ResumeWrites is called.
	PauseWrites()
	ResumeWrites()
	// Delete deletes keys and propagates the deletion. late is set if the command completed
	// asynchronously.
	Delete(db int, keys [][]byte, late bool)
}

// Confirmer is a [Host] that may have to prove that it is still the master before it sends keys.
type Confirmer interface {
	NeedsConfirmation() bool
	// Confirm calls done on the event loop, with nil once the server has that proof for the present moment.
	Confirm(done func(error))
}

// Sender implements MIGRATE and its connection cache. It is owned by the server's event loop.
type Sender struct {
	host  Host
	loop  *loop.Loop
	conns map[string]*connection // by address
}

// New returns a Sender. The caller must close it.
func New(host Host, l *loop.Loop) *Sender {
	return &Sender{host: host, loop: l, conns: make(map[string]*connection)}
}

// Commands returns the command table entry for MIGRATE; see
// https://redis.io/docs/latest/commands/migrate/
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
	m := &migration{options: o, db: ctx.DBIndex, dial: s.host.Dialer(), keys: snapshotKeys(ctx, o.names)}
	if m.restoreCommand = "RESTORE"; ctx.Opt.Cluster {
		m.restoreCommand, m.inCluster = "RESTORE-ASKING", true
	}
	if len(m.keys) == 0 {
		ctx.Out.Status("NOKEY")
		return nil
	}
	m.conn = s.takeConn(o.addr)
	reply := func() error {
		if m.err == nil {
			ctx.Out.Status("OK")
		}
		return m.err
	}
	serverCtx, compress := s.loop.Context(), ctx.Opt.RDBCompression
	confirmer, confirm := s.host.(Confirmer)
	confirm = confirm && ctx.Session.MayWait() && confirmer.NeedsConfirmation()
	if !confirm && m.tryFastPath(serverCtx, compress) || !ctx.Session.MayWait() {
		m.run(serverCtx, compress)
		s.finish(m, false)
		ctx.NoEffect()
		return reply()
	}
	respond := ctx.Session.Later(nil) // the migration completes even if the client disconnects
	s.host.PauseWrites()
	finish := func() {
		s.finish(m, true)
		s.host.ResumeWrites()
		respond(reply)
	}
	send := func(refusal error) {
		if refusal != nil {
			m.err = refusal
			finish()
			return
		}
		s.loop.Go(func() {
			m.run(serverCtx, compress)
			s.loop.Post(finish)
		})
	}
	if confirm {
		confirmer.Confirm(send)
	} else {
		send(nil)
	}
	return nil
}

// finish caches the connection and, unless COPY was given, deletes the keys that the target accepted.
func (s *Sender) finish(m *migration, late bool) {
	if m.conn != nil {
		s.cacheConn(m.addr, m.conn)
	}
	if !m.copy && len(m.restored) > 0 {
		s.host.Delete(m.db, m.restored, late)
	}
}

// snapshotKeys captures the named keys that exist, so that another goroutine can read them. Small
// values are copied; large ones use copy-on-write snapshots.
func snapshotKeys(ctx *command.Ctx, names [][]byte) (keys []sentKey) {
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
	if o.targetDB, ok = resp.ParseInt(args[4]); !ok {
		return o, resp.ErrNotInteger
	}
	if o.timeout = time.Duration(timeout) * time.Millisecond; o.timeout <= 0 {
		o.timeout = defaultTimeout
	}
	port, _ := strconv.Atoi(string(args[2]))
	o.addr = net.JoinHostPort(string(args[1]), strconv.Itoa(port))
	return o, nil
}

// run performs the migration. It retries once on a new connection, since the target may have closed a
// cached one.
func (m *migration) run(ctx context.Context, compress bool) {
	if m.done {
		return
	}
	retry := m.attempt(ctx, compress)
	if retry {
		m.err, m.restored = nil, nil
		m.attempt(ctx, compress)
	}
}

// attempt sends the keys and reads the replies. It returns true if the connection failed before any key
// was acknowledged, so that a retry may succeed.
func (m *migration) attempt(ctx context.Context, compress bool) (retry bool) {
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

// These error texts match Redis.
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
			m.err = errWrite // Redis reports a refused connection as a write error
		}
		return false
	}
	m.conn = &connection{Conn: client.New(nc, resp.ReaderLimits{}), db: -1}
	return true
}

// drop closes the connection after an I/O error, when replies can no longer be matched to commands.
func (m *migration) drop() {
	m.conn.Close()
	m.conn = nil
}

// auth returns the encoded AUTH command, or nil if there is no password.
func (m *migration) auth() []byte {
	if m.password == nil {
		return nil
	}
	args := [][]byte{[]byte("AUTH")}
	if m.user != nil {
		args = append(args, m.user)
	}
	return resp.AppendCommand(nil, append(args, m.password)...)
}

// send writes AUTH, SELECT and a RESTORE for each key.
func (m *migration) send(compress bool) error {
	out := m.auth()
	if m.conn.db != m.targetDB {
		out = resp.AppendCommand(out, []byte("SELECT"), strconv.AppendInt(nil, m.targetDB, 10))
	}
	for i := range m.keys {
		k := &m.keys[i]
		dump, args := m.payload(k, compress), [][]byte(nil)
		if m.replace {
			args = [][]byte{[]byte("REPLACE")}
		}
		out = resp.AppendArrayHeader(out, 4+len(args))
		for _, arg := range [][]byte{[]byte(m.restoreCommand), k.key, strconv.AppendInt(nil, k.ttl, 10)} {
			out = resp.AppendBulk(out, arg)
		}
		out = append(strconv.AppendInt(append(out, '$'), int64(len(dump)), 10), "\r\n"...)
		if len(dump) >= chunkSize { // write directly, since a large copy could stall all goroutines
			for _, p := range [][]byte{out, dump} {
				if err := m.write(p); err != nil {
					return err
				}
			}
			out, dump = out[:0], nil
		}
		out = append(append(out, dump...), "\r\n"...)
		for _, arg := range args {
			out = resp.AppendBulk(out, arg)
		}
		if len(out) < chunkSize && i < len(m.keys)-1 {
			continue
		}
		if err := m.write(out); err != nil {
			return err
		}
		out = out[:0]
	}
	return nil
}

// write writes p, applying the timeout to each chunk.
func (m *migration) write(p []byte) error {
	nc := m.conn.NetConn()
	for len(p) > 0 {
		if err := nc.SetWriteDeadline(time.Now().Add(m.timeout)); err != nil {
			return err
		}
		n, err := nc.Write(p[:min(len(p), chunkSize)])
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// receive reads the replies. The first error reply is returned to the client, but keys that were
// restored successfully still count as migrated.
func (m *migration) receive(ctx context.Context) (retry bool) {
	var replyErr error // an AUTH or SELECT error here fails every key
	read := func() (failed, ok bool) {
		ctx, stop := context.WithTimeout(ctx, m.timeout)
		defer stop()
		v, err := m.conn.Receive(ctx)
		if err != nil && v.Err() == nil {
			m.drop()
			retry = replyErr == nil && m.err == nil && len(m.restored) == 0 && !isTimeout(err)
			if m.err == nil {
				m.err = errRead
			}
			return false, false
		}
		if err != nil && replyErr == nil {
			replyErr = resp.NewError("ERR Target instance replied with error: " + v.Err().Error())
		}
		return err != nil, true
	}
	if m.password != nil {
		if _, ok := read(); !ok {
			return retry
		}
	}
	if m.conn.db != m.targetDB {
		if _, ok := read(); !ok {
			return retry
		}
	}
	for i := range m.keys {
		setupErr := replyErr
		failed, ok := read()
		if !ok {
			return retry && i == 0
		}
		if failed || setupErr != nil {
			if m.err == nil {
				m.err = explain(replyErr, &m.keys[i])
			}
			replyErr = setupErr
			continue
		}
		m.restored = append(m.restored, m.keys[i].key)
	}
	m.conn.db = m.targetDB
	if m.err != nil {
		m.conn.db = -1
	}
	return false
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout()
}

// takeConn removes and returns the cached connection to addr, or nil.
func (s *Sender) takeConn(addr string) *connection {
	conn := s.conns[addr]
	delete(s.conns, addr)
	return conn
}

// cacheConn caches conn for connIdleTimeout, evicting another connection if the cache is full.
func (s *Sender) cacheConn(addr string, conn *connection) {
	for other, c := range s.conns {
		if other == addr || len(s.conns) >= maxCachedConns {
			c.Close()
			delete(s.conns, other)
		}
	}
	conn.lastUsed = s.loop.Mono()
	s.conns[addr] = conn
	s.loop.After(connIdleTimeout, func() {
		if s.conns[addr] == conn && s.loop.Mono()-conn.lastUsed >= connIdleTimeout {
			conn.Close()
			delete(s.conns, addr)
		}
	})
}

// Kept returns the number of cached connections.
func (s *Sender) Kept() int { return len(s.conns) }

// Close closes all cached connections.
func (s *Sender) Close() {
	for _, c := range s.conns {
		c.Close()
	}
	clear(s.conns)
}
