package peers

import (
	"maps"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// Accepts reports whether a connection that was authenticated with key ("" for none) may act as the sentinel id.
func (t *Table) Accepts(key, id string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.acceptsPeerLocked(key, id)
}

// AcceptsServer is like Accepts for a server ID.
func (t *Table) AcceptsServer(key, server string) bool { return t.Accepts(key, MyIDOf(server)) }

// downgradeWindow is how long unauthenticated messages are rejected from a peer after it last
// authenticated. After that, the peer may legitimately have lost or removed its secret.
const downgradeWindow = time.Minute

// acceptsPeerLocked reports whether to accept messages from sentinel id on a connection authenticated
// with key ("" for none). The caller holds mu.
func (t *Table) acceptsPeerLocked(key, id string) bool {
	switch {
	case !t.keys().RequiredToJoin():
		return true
	case key != "":
		return t.keys().Has(key)
	case t.keys().Required() || !t.isMember(id):
		return false
	}
	p := t.peers[id]
	return p == nil || time.Since(p.authenticatedAt) >= downgradeWindow
}

// acceptsHandshake reports whether g is sufficiently authenticated. If not, it records the sender as
// rejected.
func (t *Table) acceptsHandshake(g Handshake) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.acceptsPeerLocked(g.key, g.ID) {
		return true
	}
	if g.ID != t.meta().MyID {
		t.recordRejectedLocked(g.ID, g.Addr)
	}
	return false
}

// AllowsUnauthenticated reports whether a peer at addr that has not proved the cluster-secret may
// receive this sentinel's password and be counted as a Redis Sentinel. An address known only from hello
// messages does not qualify: while a secret is rolled out, those are unsigned and could be forged.
func (t *Table) AllowsUnauthenticated(addr string, sendsPassword bool) bool {
	// Allow any peer if this sentinel has no password to leak and its cluster is still bootstrapping,
	// because bootstrap must discover Redis Sentinels too.
	harmless := !sendsPassword && !t.meta().Ready
	t.mu.Lock()
	defer t.mu.Unlock()
	if harmless || t.keys().Fingerprint() == "" || slices.Contains(t.priorAddrs, addr) {
		return true
	}
	return t.node != nil && slices.ContainsFunc(t.node.Configuration(), func(m raftnode.Member) bool {
		p := t.peers[MyIDOf(m.ID)]
		return m.Addr == addr || p != nil && p.handshake.Addr == addr
	})
}

// Recognizes reports whether this sentinel may accept an invitation into cluster. The inviting leader
// knows only that a sentinel replies at a former member's address, so it may belong to another deployment.
// A cluster-secret or a hello message identifies it. A sentinel that reaches no server has no way to
// check, and needs the cluster to find the master.
func (t *Table) Recognizes(cluster, founder string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	reachesNoServer := len(t.cfg.Local.State().Masters) == 0 || t.dataNodeUpSince.IsZero() && time.Since(t.started) >= t.cfg.HelloPeriod/2
	if cluster == t.meta().Cluster || founder == t.meta().MyID || reachesNoServer {
		return true
	}
	for _, p := range t.peers {
		if p.handshake.Cluster == cluster && (p.announced || p.handshake.key != "") {
			return true
		}
	}
	return false
}

// Heard processes a hello message from sentinel id at addr; code is the MAC of text. It returns the
// address to use ("" to ignore the message) and whether the other fields can be trusted. If the
// cluster-secret is required, the message may be a replay, so Heard returns only the address of an
// already authenticated peer.
func (t *Table) Heard(id, addr, text, code string) (at string, trusted bool) {
	t.mu.Lock()
	authRequired := t.keys().Required()
	if !t.keys().VerifyHello(text, code) {
		t.recordRejectedHelloLocked(id, addr, code != "")
		t.mu.Unlock()
		return "", false
	}
	t.mu.Unlock()
	t.SawSentinel(id, addr)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isDuplicateAddrLocked(id, addr) {
		return "", false
	}
	if !authRequired {
		return addr, true
	}
	if p := t.peers[id]; p != nil && p.handshake.key != "" {
		return p.addr, false
	}
	return "", false
}

// rejectedPeer is a sentinel that announced itself but did not authenticate with the cluster-secret.
type rejectedPeer struct {
	id, addr string
	at       time.Time // when it was last seen
	since    time.Time // since when it has been seen without a pause
	signed   bool      // its hello messages are signed with a different secret

	runningAt time.Time // when it last proved to be a process, not a replay of old hello messages
}

func (s *rejectedPeer) isReported() bool { return time.Since(s.runningAt) <= rejectedPeerTTL }

const (
	maxRejectedPeers = 8
	rejectedPeerTTL  = time.Minute // how long a record outlasts the last message, and a report the last proof
)

// recordRejectedLocked records a sentinel that failed to authenticate on a connection. The caller holds mu.
func (t *Table) recordRejectedLocked(id, addr string) {
	if s := t.sawRejectedLocked(id, addr); s != nil {
		t.reportRejectedLocked(s)
	}
}

// recordRejectedHelloLocked records the sender of a hello message that failed to authenticate. The sender is
// reported only if such messages keep arriving: a replica that catches up replays old ones in a burst, and
// those of a former member may be signed with a retired secret. The caller holds mu.
func (t *Table) recordRejectedHelloLocked(id, addr string, signed bool) {
	s := t.sawRejectedLocked(id, addr)
	if s == nil {
		return
	}
	s.signed = signed
	if s.at.Sub(s.since) > FreshPeriods*t.cfg.HelloPeriod {
		t.reportRejectedLocked(s)
	}
}

// sawRejectedLocked updates and returns the record of an unauthenticated sentinel, or returns nil if it keeps
// none. The caller holds mu.
func (t *Table) sawRejectedLocked(id, addr string) *rejectedPeer {
	if !isAddr(addr) {
		return nil
	}
	if p := t.peers[id]; p != nil && p.handshake.key != "" {
		return nil // the peer is authenticated, so this message is stale or forged
	}
	now := time.Now()
	t.rejected = slices.DeleteFunc(t.rejected, func(s rejectedPeer) bool { return now.Sub(s.at) > rejectedPeerTTL })
	for i := range t.rejected {
		if s := &t.rejected[i]; s.id == id {
			if now.Sub(s.at) > FreshPeriods*t.cfg.HelloPeriod {
				s.since = now
			}
			s.addr, s.at = addr, now
			return s
		}
	}
	if len(t.rejected) >= maxRejectedPeers {
		return nil
	}
	t.rejected = append(t.rejected, rejectedPeer{id: id, addr: addr, at: now, since: now})
	t.cfg.Changed()
	return &t.rejected[len(t.rejected)-1]
}

// reportRejectedLocked includes s in the summary, and logs it the first time. The caller holds mu.
func (t *Table) reportRejectedLocked(s *rejectedPeer) {
	wasReported := s.isReported()
	s.runningAt = time.Now()
	if wasReported {
		return
	}
	t.cfg.Changed()
	t.log.Warn().Str("peer", s.id).Str("addr", s.addr).Msg("a sentinel did not authenticate with the cluster-secret and is excluded from all decisions. " +
		"If it belongs to this cluster, run SENTINEL CONFIG SET cluster-secret on it")
}

// otherSecretsLocked counts the sentinels that monitor our masters but have a different cluster-secret
// directive, and are not among our peers. The caller holds mu.
func (t *Table) otherSecretsLocked() (count int) {
	for _, s := range t.rejected {
		if s.signed && t.peers[s.id] == nil && s.id != t.meta().MyID && time.Since(s.at) <= FreshPeriods*t.cfg.HelloPeriod {
			count++
		}
	}
	return count
}

// rejectedAddrsLocked returns the addresses of the sentinels that recently failed to authenticate. The
// caller holds mu.
func (t *Table) rejectedAddrsLocked() (addrs []string) {
	for _, s := range t.rejected {
		p := t.peers[s.id]
		admitted := p != nil && p.handshake.key != ""
		if !admitted && s.isReported() && !slices.Contains(addrs, s.addr) {
			addrs = append(addrs, s.addr)
		}
	}
	return addrs
}

// InstallKeys puts keys into effect, and atomically forgets the peers that they exclude.
func (t *Table) InstallKeys(keys peerconn.Keys) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.keys().Fingerprint() == "" {
		t.priorAddrs = nil
		for _, p := range t.peers {
			t.priorAddrs = append(t.priorAddrs, p.addr)
		}
	}
	t.cfg.Keys.Store(&keys)
	t.keysChangedAt = time.Now()
	if keys.Required() {
		maps.DeleteFunc(t.peers, func(id string, p *peer) bool { return p.handshake.key == "" && !t.isMember(id) })
	}
}

// MayRetireKeys reports whether there are previous keys that no member needs any longer. Until then it logs the
// members that lack the current one.
func (t *Table) MayRetireKeys(voters int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys := t.keys()
	if !keys.Rotating() || !t.meta().Ready {
		return false
	}
	lacking := t.secretMismatchesLocked()
	if time.Since(t.keysChangedAt) > secretMismatchLogDelay {
		t.logSecretMismatches(lacking)
	}
	// Give all peers time to reconnect with the new keys.
	settled := min(time.Since(t.keysChangedAt), time.Since(t.peerKeyChangedAt)) > 2*t.cfg.HelloPeriod
	return settled && len(lacking) == 0 && (keys.Required() || keys.Fingerprint() == "" || voters > t.foreignLocked())
}

// secretMismatchLogDelay is how long members may lack a new secret before they are logged.
const secretMismatchLogDelay = 10 * time.Second

// secretMismatchesLocked returns the myids of the members that have not announced the current secret.
// The caller holds mu.
func (t *Table) secretMismatchesLocked() (ids []string) {
	if t.node == nil || !t.keys().RequiredToJoin() {
		return nil
	}
	for _, m := range t.node.Configuration() {
		id := MyIDOf(m.ID)
		if p := t.peers[id]; id != t.meta().MyID && (p == nil || p.handshake.Server != m.ID || p.handshake.Secret != t.keys().Fingerprint()) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (t *Table) logSecretMismatches(ids []string) {
	for _, id := range ids {
		p := t.peers[id]
		if p == nil || !t.repliedRecently(p) {
			continue // unresponsive, so its secret is unknown
		}
		t.logOnceLocked("secret "+id+t.keys().Fingerprint(), func(e *zerolog.Event) {
			e.Str("peer", id).Str("addr", p.addr).Msg("a sentinel has a different cluster-secret, or none. " +
				"The previous secret stays valid until you run SENTINEL CONFIG SET cluster-secret on that sentinel")
		})
	}
}
