package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Access says how to reach a deployment.
type Access struct {
	Sentinels []string       // host:port; one that answers is enough, the others are found through it
	Master    string         // the one master that counts; "": all that the sentinels watch
	Sentinel  client.Options // TLS and credentials for sentinels
	Node      client.Options // the same for data servers
	// Patience is how long it may take to connect, and to answer a question; 0 means 1 s.
	Patience time.Duration
}

const defaultPatience = time.Second

// Deployment keeps a connection to each sentinel and data server it was asked to talk to.
// Safe for concurrent use: questions to one address wait for each other.
type Deployment struct {
	access Access

	mu    sync.Mutex // guards lines; not held while talking
	lines map[string]*line
}

// line is a connection that is made when it is needed, and again after a failure.
type line struct {
	addr string
	o    client.Options

	mu   sync.Mutex // held for one conversation
	conn *client.Conn
	used time.Time // when it answered last
}

// Open returns a deployment without connecting to anything yet. Call Close at the end.
func Open(a Access) *Deployment {
	if a.Patience == 0 {
		a.Patience = defaultPatience
	}
	a.Sentinels = slices.Clone(a.Sentinels)
	return &Deployment{access: a, lines: map[string]*line{}}
}

// Access returns what the deployment was opened with.
func (d *Deployment) Access() Access { return d.access }

// Close closes all connections.
func (d *Deployment) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.lines {
		l.mu.Lock()
		l.hangUp()
		l.mu.Unlock()
	}
	clear(d.lines)
}

// Sentinel asks one sentinel. An error reply is a [*resp.Error], as in [client.Conn.Do]. An
// answer may take until the deadline of ctx, or [Access.Patience] if it has none.
func (d *Deployment) Sentinel(ctx context.Context, addr string, args ...any) (resp.Value, error) {
	return first(d.askSentinel(ctx, addr, args))
}

// Data asks one data server, in the same way.
func (d *Deployment) Data(ctx context.Context, addr string, args ...any) (resp.Value, error) {
	return first(d.askNode(ctx, addr, args))
}

func first(answers []resp.Value, err error) (resp.Value, error) {
	if err != nil {
		return resp.Value{}, err
	}
	return answers[0], answers[0].Err()
}

func (d *Deployment) askSentinel(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error) {
	return d.line("sentinel "+addr, addr, d.access.Sentinel).ask(ctx, d.access.Patience, commands)
}

func (d *Deployment) askNode(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error) {
	return d.line("node "+addr, addr, d.access.Node).ask(ctx, d.access.Patience, commands)
}

// Any asks the sentinels of [Access] in turn until one answers, if only with an error reply.
func (d *Deployment) Any(ctx context.Context, args ...any) (resp.Value, error) {
	var reasons []string
	for _, addr := range d.access.Sentinels {
		v, err := d.Sentinel(ctx, addr, args...)
		if err == nil || v.Err() != nil {
			return v, err
		}
		reasons = append(reasons, addr+": "+client.Reason(err))
	}
	if len(reasons) == 0 {
		return resp.Value{}, errors.New("no sentinel is named")
	}
	return resp.Value{}, fmt.Errorf("no sentinel answers (%s); name others with --sentinel", strings.Join(reasons, "; "))
}

// MasterName is the name of the master that counts: that of [Access], or the only one there is.
func (d *Deployment) MasterName(ctx context.Context) (string, error) {
	if d.access.Master != "" {
		return d.access.Master, nil
	}
	v, err := d.Any(ctx, "SENTINEL", "MASTERS")
	if err != nil {
		return "", err
	}
	var names []string
	for _, m := range v.Array {
		names = append(names, text(m, "name"))
	}
	switch len(names) {
	case 0:
		return "", errors.New("the sentinels watch no master")
	case 1:
		return names[0], nil
	}
	return "", AmbiguousError{Names: names}
}

// chosen are the masters to look at. If none has the name, it is that of a cluster, and stands for its shards.
func (a *Access) chosen(masters []fields) []fields {
	for _, f := range masters {
		if f["name"] == a.Master {
			return []fields{f}
		}
	}
	return slices.DeleteFunc(masters, func(f fields) bool { return a.Master != "" && !strings.HasPrefix(f["name"], a.Master+"/") })
}

// AmbiguousError says that a master must be named.
type AmbiguousError struct{ Names []string }

func (e AmbiguousError) Error() string {
	return fmt.Sprintf("the sentinels watch %d masters, name one: %s", len(e.Names), Printable(strings.Join(e.Names, ", ")))
}

// MasterAddr asks where a master is, as clients do.
func (d *Deployment) MasterAddr(ctx context.Context, name string) (addr string, err error) {
	v, err := d.Any(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
	if err != nil {
		return "", err
	}
	if len(v.Array) != 2 {
		return "", fmt.Errorf("the sentinels know no master %s", strconv.Quote(name))
	}
	return net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), nil
}

func (d *Deployment) line(key, addr string, o client.Options) *line {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.lines[key]
	if l == nil {
		l = &line{addr: addr, o: o}
		d.lines[key] = l
	}
	return l
}

// idleAfter is when a connection has been silent for so long that it may have died unnoticed.
const idleAfter = time.Second

// ask sends several commands in one flight, never twice. Error replies are among the answers;
// err is of the connection. A server that does not even answer PING is given up after patience.
func (l *line) ask(ctx context.Context, patience time.Duration, commands [][]any) ([]resp.Value, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.reach(ctx, patience); err != nil {
		return nil, err
	}
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, patience)
		defer cancel()
	}
	return l.talk(ctx, commands)
}

// reach makes sure that somebody listens.
func (l *line) reach(ctx context.Context, patience time.Duration) error {
	if l.conn != nil && time.Since(l.used) < idleAfter {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ping := [][]any{{"PING"}}
	if l.conn != nil {
		if _, err := l.talk(ctx, ping); err == nil {
			return nil
		}
	}
	conn, err := client.Dial(ctx, "tcp", l.addr, l.o)
	if err != nil {
		return err
	}
	l.conn = conn
	_, err = l.talk(ctx, ping)
	return err
}

// talk uses the connection there is, and closes it after a failure.
func (l *line) talk(ctx context.Context, commands [][]any) (answers []resp.Value, err error) {
	defer func() {
		if err != nil {
			l.hangUp()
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
		answers = append(answers, v)
	}
	l.used = time.Now()
	return answers, nil
}

func (l *line) hangUp() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}
