package resolver

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

const (
	// maxIDs is how many IDs are kept per member. Sentinels learn of a restart at different times.
	maxIDs = 4
	// maxPorts bounds the members on one host.
	maxPorts = 4096
	// maxAnnounced and maxEntryBytes bound an announcement.
	maxAnnounced, maxEntryBytes = 256, 400

	// AnnouncementPrefix begins the PING message in which a sentinel lists a replica set to its servers.
	AnnouncementPrefix = "__vedette__:members "
)

// Member is a process that a failover may make this one dial.
type Member struct {
	Addr     string // host:port
	ID       string // a data server's run ID, or a sentinel's ID; empty if unknown
	Sentinel bool
	// IP is where a sentinel reaches it, or empty. It is the last address until DNS first answers, so that a
	// server can start during an outage.
	IP    string
	Login Login // may be nil
}

// member is the state of a Member.
type member struct {
	ids      []string // newest last; replaced, never modified
	sentinel bool
	login    Login
	seen     sighting // the last one
}

// member returns the state of the member on a port. The Resolver's lock must be held.
func (h *host) member(port string) *member {
	if h.members[port] == nil {
		if len(h.members) >= maxPorts {
			clear(h.members)
		}
		h.members[port] = &member{}
	}
	return h.members[port]
}

// Expect records how to recognize a member that the caller stays connected to. It does not block.
func (r *Resolver) Expect(m Member) { r.locked(func() { r.expect(m) }) }

// Prefetch is like Expect for members that the caller may not dial before a failover, and also looks them up
// in the background. The caller repeats it every few seconds.
func (r *Resolver) Prefetch(members ...Member) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range members {
		switch h, restarted := r.expect(m); {
		case h == nil:
		case restarted: // possibly at another address
			r.refresh(r.life, h, 0)
		case h.err != nil:
			r.refresh(r.life, h, TTL)
		default:
			r.refresh(r.life, h, prefetchInterval)
		}
	}
}

// expect returns m's host, or nil if it has no name, and whether its ID is new.
func (r *Resolver) expect(m Member) (h *host, newID bool) {
	name, port, err := net.SplitHostPort(m.Addr)
	if err != nil || !IsName(name) {
		return nil, false
	}
	h = r.entry(name)
	// An older sentinel passes on the loopback address to which its host resolves its own name.
	if ip, err := netip.ParseAddr(m.IP); err == nil && !h.answered && m.IP != first(h.ips) && (len(h.ips) == 0 || !ip.IsLoopback()) {
		h.replace([]string{m.IP})
	}
	known := h.member(port)
	known.sentinel, known.login = m.Sentinel, m.Login
	if newID = m.ID != "" && !slices.Contains(known.ids, m.ID); newID {
		known.ids = slices.Concat(known.ids[max(len(known.ids)+1-maxIDs, 0):], []string{strings.Clone(m.ID)})
	}
	return h, newID
}

// Announcement returns the PING message that lists data servers, each as "host:port,run ID,IP".
func Announcement(servers []Member) string {
	var entries []string
	for _, m := range servers {
		entries = append(entries, m.Addr+","+m.ID+","+m.IP)
	}
	return AnnouncementPrefix + strings.Join(entries, " ")
}

// ParseAnnouncement returns the servers in an [Announcement], and nil for any other message. It skips malformed
// entries, and fields that later versions add.
func ParseAnnouncement(message []byte) (servers []Member) {
	const n = len(AnnouncementPrefix)
	if len(message) < n || len(message) > n+maxAnnounced*maxEntryBytes || string(message[:n]) != AnnouncementPrefix {
		return nil
	}
	for entry := range strings.FieldsSeq(string(message[n:])) {
		if f := strings.SplitN(strings.Clone(entry), ",", 4); len(f) >= 3 && len(entry) < maxEntryBytes && len(servers) < maxAnnounced {
			servers = append(servers, Member{Addr: f[0], ID: f[1], IP: f[2]})
		}
	}
	return servers
}
