package sentinel

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// clients is the registry of client sessions. It is safe for concurrent use.
type clients struct {
	max   int // directive maxclients
	pause pause

	turns, proxyTurns turns

	mu              sync.Mutex // guards what follows; never held while calling out
	next            int64
	byID            map[int64]*session
	hosts           fairshare.Hosts // of the sessions in byID
	unauthenticated frontend.UnauthQueue[*session]
	reserve         frontend.Reserve[*session]
	total           int64 // sessions accepted since startup
	rejected        int64
}

func newClients(limit int, users *acl.Users) *clients {
	mayAct := func(c *session) bool { return c.loggedIn || users.Default().OpenToAll() }
	return &clients{max: limit, turns: make(turns, clientTurns), proxyTurns: make(turns, proxyTurns),
		byID: map[int64]*session{}, unauthenticated: frontend.UnauthQueue[*session]{IsAuthorized: mayAct}}
}

// add registers c and assigns its ID, or returns frontend.ErrTooMany. at is the process uptime.
func (cs *clients) add(c *session, at time.Duration) error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.fillFreeSlots(at)
	switch {
	case cs.findSlot(c.host, at):
		cs.total++
		cs.unauthenticated.Add(c, &c.unauthEntry, at)
	case !cs.enterReserve(c, at):
		cs.rejected++
		return frontend.ErrTooMany
	}
	cs.next++
	c.id = cs.next
	cs.byID[c.id] = c
	cs.hosts.Add(c.host)
	return nil
}

// forget unregisters c, if it is still registered. cs.mu must be held.
func (cs *clients) forget(c *session) {
	if cs.byID[c.id] == c {
		delete(cs.byID, c.id)
		cs.hosts.Remove(c.host)
	}
}

// evict closes a session to free a maxclients slot. cs.mu must be held.
func (cs *clients) evict(c *session) {
	cs.forget(c)
	cs.unauthenticated.Remove(&c.unauthEntry)
	c.drop(nil)
}

// setAuthenticated records whether c is authenticated. at is the process uptime.
func (cs *clients) setAuthenticated(c *session, loggedIn bool, at time.Duration) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.loggedIn = loggedIn; loggedIn {
		cs.unauthenticated.Remove(&c.unauthEntry)
	} else if _, reserved := cs.reserve.Standing(c); cs.byID[c.id] == c && !reserved {
		cs.unauthenticated.Add(c, &c.unauthEntry, at)
	}
}

// reject counts a connection that was refused.
func (cs *clients) reject() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.rejected++
}

func (cs *clients) remove(c *session) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.forget(c)
	cs.reserve.Remove(c)
	cs.unauthenticated.Remove(&c.unauthEntry)
}

func (cs *clients) get(id int64) (c *session, ok bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c, ok = cs.byID[id]
	return c, ok
}

// list returns the matching sessions, oldest first.
func (cs *clients) list(match func(*session) bool) []*session {
	cs.mu.Lock()
	all := make([]*session, 0, len(cs.byID))
	for _, c := range cs.byID {
		all = append(all, c)
	}
	cs.mu.Unlock()
	slices.SortFunc(all, func(a, b *session) int { return cmp.Compare(a.id, b.id) })
	return slices.DeleteFunc(all, func(c *session) bool { return !match(c) })
}

func (cs *clients) counts() (open int, total, rejected int64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.byID) - cs.reserve.Unadmitted(), cs.total, cs.rejected
}

// describe returns the session's CLIENT LIST line, without a newline. Fields that do not apply to a
// sentinel have the same values as in Redis.
func (c *session) describe(now time.Time) string {
	channels, patterns := c.s.subscribers.countsFor(c)
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	st := &c.stats
	flags := ""
	for _, f := range []struct {
		set  bool
		flag string
	}{{channels+patterns > 0, "P"}, {st.tracking.On, "t"}, {st.tracking.BCast, "B"}, {c.unix(), "U"}, {st.attrs.NoEvict, "e"}} {
		if f.set {
			flags += f.flag
		}
	}
	if flags == "" {
		flags = "N"
	}
	out := c.out.size()
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=0 name=%s age=%d idle=%d flags=%s db=0 sub=%d psub=%d "+
		"ssub=0 multi=-1 watch=0 qbuf=%d qbuf-free=0 argv-mem=0 multi-mem=0 rbs=%d rbp=0 obl=0 oll=%d omem=%d "+
		"tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.remote(), c.local(), st.attrs.Name,
		int64(now.Sub(c.opened).Seconds()), int64(now.Sub(st.active).Seconds()), flags, channels,
		patterns, st.queued, readChunk, min(out, 1), out, readChunk+out, orNull(st.last), userName(st.user), st.tracking.Redir(), st.resp, st.attrs.LibName, st.attrs.LibVer)
}

// class is the session's type in CLIENT LIST TYPE and CLIENT KILL TYPE.
func (c *session) class() string {
	if channels, patterns := c.s.subscribers.countsFor(c); channels+patterns > 0 {
		return "pubsub"
	}
	return "normal"
}

func userName(u *acl.User) string {
	if u == nil || u.Deleted() {
		return "(superuser)"
	}
	return u.Name()
}

func orNull(s string) string {
	if s == "" {
		return "NULL"
	}
	return s
}

// remote returns the client's address as shown by CLIENT LIST. For a Unix socket, both the remote and
// the local address are the socket path.
func (c *session) remote() string {
	if c.unix() {
		return c.local()
	}
	return address(c.conn.RemoteAddr())
}

func (c *session) local() string {
	if c.unix() {
		return address(c.conn.LocalAddr()) + ":0"
	}
	return address(c.conn.LocalAddr())
}

func (c *session) unix() bool {
	_, unix := c.conn.LocalAddr().(*net.UnixAddr)
	return unix
}

func address(a net.Addr) string {
	if a == nil {
		return ""
	}
	return a.String()
}
