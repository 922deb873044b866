package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Access holds the addresses and credentials needed to connect to a deployment.
type Access struct {
	Sentinels []string       // seed addresses (host:port); the other sentinels are discovered
	Master    string         // master to operate on; empty means all
	Sentinel  client.Options // TLS and credentials for sentinels
	Node      client.Options // TLS and credentials for data servers
	// Listed reports whether the operator's profile lists a data server or proxy. It may be nil.
	Listed func(addr string) bool
	// Timeout limits each connection attempt and each request. The default is 1 s.
	Timeout time.Duration
	// Lookup, if set, resolves host names through a cache, so that a service outlasts a DNS outage.
	Lookup resolver.LookupFunc
}

const defaultTimeout = time.Second

// Deployment caches one connection per sentinel and data server. It is safe for concurrent use;
// requests to the same address are serialized.
type Deployment struct {
	access                   Access
	names                    *resolver.Resolver // nil without Access.Lookup
	nodeLogin, sentinelLogin resolver.Login

	mu      sync.Mutex // guards what follows; not held during I/O
	conns   map[string]*lazyConn
	finders map[string]*discovery.Finder // by master name
	peers   []string                     // sentinels discovered by ReportBackup
	refused map[string]*desired.Server   // servers that do not let this tool read their settings and users
}

// lazyConn is a connection that is dialed on first use and redialed after a failure.
type lazyConn struct {
	addr string
	o    client.Options

	mu       sync.Mutex // held for the duration of a request
	conn     *client.Conn
	lastUsed time.Time // time of the last reply
}

// Open returns a Deployment that connects on demand. The caller must call Close.
func Open(a Access) *Deployment {
	if a.Timeout == 0 {
		a.Timeout = defaultTimeout
	}
	a.Sentinels = slices.Clone(a.Sentinels)
	d := &Deployment{access: a, conns: map[string]*lazyConn{}, finders: map[string]*discovery.Finder{}, refused: map[string]*desired.Server{}}
	if a.Lookup != nil {
		d.nodeLogin, d.sentinelLogin = resolver.LoginWith(a.Node, nil), resolver.LoginWith(a.Sentinel, nil)
		d.names = resolver.New(resolver.Config{Lookup: a.Lookup, Login: d.nodeLogin})
		d.access.Node, d.access.Sentinel = d.nodeLogin(d.names.Wrap), d.sentinelLogin(d.names.Wrap)
	}
	return d
}

// Access returns the settings passed to Open, with defaults applied.
func (d *Deployment) Access() Access { return d.access }

// Close closes all connections.
func (d *Deployment) Close() {
	defer d.names.Close()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.conns {
		l.mu.Lock()
		l.disconnect()
		l.mu.Unlock()
	}
	clear(d.conns)
}

// Sentinel sends a command to one sentinel. An error reply is returned as a [*resp.Error], as in
// [client.Conn.Do]. It waits until the deadline of ctx, or for [Access.Timeout] if there is none.
func (d *Deployment) Sentinel(ctx context.Context, addr string, args ...any) (resp.Value, error) {
	return firstReply(d.querySentinel(ctx, addr, args))
}

// Data is like [Deployment.Sentinel], for a data server.
func (d *Deployment) Data(ctx context.Context, addr string, args ...any) (resp.Value, error) {
	return firstReply(d.queryNode(ctx, addr, args))
}

func firstReply(replies []resp.Value, err error) (resp.Value, error) {
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], replies[0].Err()
}

func (d *Deployment) querySentinel(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error) {
	conn := d.connFor("sentinel "+addr, addr, d.access.Sentinel)
	replies, err := conn.query(ctx, d.access.Timeout, commands)
	if err != nil {
		return replies, err
	}
	return d.retryInLegacyForm(ctx, conn, commands, replies)
}

func (d *Deployment) queryNode(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error) {
	return d.connFor("node "+addr, addr, d.access.Node).query(ctx, d.access.Timeout, commands)
}

// MasterName returns [Access.Master] or, if that is empty, the name of the only monitored master.
func (d *Deployment) MasterName(ctx context.Context) (string, error) {
	if d.access.Master != "" {
		return d.access.Master, nil
	}
	v, err := d.Masters(ctx)
	if err != nil {
		return "", err
	}
	names := NamesOf(v)
	switch len(names) {
	case 0:
		return "", errors.New("the sentinels monitor no master")
	case 1:
		return names[0], nil
	}
	return "", AmbiguousError{Names: names}
}

// NamesOf returns the names in a reply to SENTINEL MASTERS.
func NamesOf(masters resp.Value) (names []string) {
	for _, m := range masters.Array {
		names = append(names, text(m, "name"))
	}
	return names
}

// unknownMaster returns the error for a name that the sentinels do not monitor.
func (d *Deployment) unknownMaster(ctx context.Context, name string) error {
	// The list only adds detail to an error message, so a failure to get it is ignored.
	v, _ := d.Masters(ctx)
	return diagnosis.UnknownMasterError(name, NamesOf(v))
}

// filterMasters selects the masters that match a.Master. Without an exact match, the name is treated as
// a Redis Cluster and selects all of its shards.
func (a *Access) filterMasters(masters []fields) []fields {
	for _, f := range masters {
		if f["name"] == a.Master {
			return []fields{f}
		}
	}
	return slices.DeleteFunc(masters, func(f fields) bool { return a.Master != "" && !strings.HasPrefix(f["name"], a.Master+"/") })
}

// AmbiguousError is returned when several masters are monitored and none was specified.
type AmbiguousError struct{ Names []string }

func (e AmbiguousError) Error() string {
	return fmt.Sprintf("the sentinels monitor %d masters; specify one of: %s", len(e.Names), Printable(strings.Join(e.Names, ", ")))
}

func (d *Deployment) connFor(key, addr string, o client.Options) *lazyConn {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.conns[key]
	if l == nil {
		l = &lazyConn{addr: addr, o: o}
		d.conns[key] = l
	}
	return l
}

// idleAfter is the idle time after which a connection is checked with PING before reuse.
const idleAfter = time.Second

// query pipelines the commands and never retries them. Error replies are returned as values; the error
// is for connection failures only. The initial liveness check is limited by timeout, even if ctx allows
// longer.
func (l *lazyConn) query(ctx context.Context, timeout time.Duration, commands [][]any) ([]resp.Value, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.ensureConnected(ctx, timeout); err != nil {
		return nil, err
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	return l.roundTrip(ctx, commands)
}

// ensureConnected pings an idle connection, and dials a new one if necessary.
func (l *lazyConn) ensureConnected(ctx context.Context, timeout time.Duration) error {
	if l.conn != nil && time.Since(l.lastUsed) < idleAfter {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	ping := [][]any{{"PING"}}
	if l.conn != nil {
		if _, err := l.roundTrip(ctx, ping); err == nil {
			return nil
		}
	}
	conn, err := client.Dial(ctx, "tcp", l.addr, l.o)
	if err != nil {
		return err
	}
	l.conn = conn
	_, err = l.roundTrip(ctx, ping)
	return err
}

// roundTrip sends the commands and reads their replies. It closes the connection on failure.
func (l *lazyConn) roundTrip(ctx context.Context, commands [][]any) (replies []resp.Value, err error) {
	defer func() {
		if err != nil {
			l.disconnect()
		}
	}()
	for _, c := range commands {
		if err := l.conn.Send(c...); err != nil {
			return nil, err
		}
	}
	if err := l.conn.Flush(ctx); err != nil {
		return nil, err
	}
	for range commands {
		v, err := l.conn.Receive(ctx)
		if err != nil && v.Err() == nil {
			return nil, err
		}
		replies = append(replies, v)
	}
	l.lastUsed = time.Now()
	return replies, nil
}

func (l *lazyConn) disconnect() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}
