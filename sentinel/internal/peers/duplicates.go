package peers

import (
	"time"

	"github.com/rs/zerolog"
)

// duplicate records where and when a second sentinel claimed a known myid. The cause is a cloned host
// or a copied sentinel.conf.
type duplicate struct {
	addr string
	at   time.Time
}

// duplicateTTL is how long a second sentinel with an already known myid is remembered. It exceeds that
// sentinel's handshake interval, so the record lasts while it runs.
const duplicateTTL = time.Minute

// recordDuplicateLocked records that a second sentinel, at addr, uses the myid id. Only the local myid
// and those of known peers are recorded, which bounds memory. The caller holds mu.
func (t *Table) recordDuplicateLocked(id, addr string) {
	if t.duplicates == nil {
		t.duplicates = map[string]duplicate{}
	}
	t.duplicates[id] = duplicate{addr, time.Now()}
}

// isDuplicateAddrLocked reports whether addr belongs to a duplicate of the peer with the given myid.
// The caller holds mu.
func (t *Table) isDuplicateAddrLocked(id, addr string) bool {
	p, s := t.peers[id], t.duplicates[id]
	return p != nil && p.addr != addr && s.addr == addr && time.Since(s.at) <= duplicateTTL
}

// SawTwin records that a second sentinel, at addr, uses an already known myid.
func (t *Table) SawTwin(id, addr string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recordDuplicateLocked(id, addr)
}

// Twins returns the address of each recently seen duplicate sentinel, keyed by the duplicated myid.
func (t *Table) Twins() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()
	addrs := map[string]string{}
	for id, s := range t.duplicates {
		if time.Since(s.at) > duplicateTTL {
			delete(t.duplicates, id)
			continue
		}
		// If the peer itself is now at this address, the duplicate has replaced the original.
		if p := t.peers[id]; p == nil || p.addr != s.addr {
			addrs[id] = s.addr
		}
	}
	return addrs
}

// incarnationTimeout is the time without a handshake after which a peer's previous server ID is
// presumed dead, for example because the peer lost its store.
const incarnationTimeout = 5 * time.Second

// isDuplicate reports whether g has p's myid but a different server ID while p was recently active.
// Either two sentinels share a myid, or p lost its store and g will be accepted after
// incarnationTimeout. The caller holds mu.
func (t *Table) isDuplicate(p *peer, g Handshake) bool {
	if p.handshake.Server == "" || time.Since(p.lastMessage) >= incarnationTimeout {
		return false
	}
	if p.handshake.Server != g.Server && p.duplicateID == "" && g.Addr != "" && g.Addr == p.addr {
		// The address is the same, so the process with the old server ID is gone.
		return false
	}
	if p.handshake.Server != g.Server {
		p.duplicateID = g.Server
		t.recordDuplicateLocked(p.id, g.Addr)
		return true
	}
	if p.duplicateID == g.Server {
		p.duplicateID = "" // the former duplicate now owns the myid
	}
	if p.duplicateID != "" {
		t.logOnceLocked("duplicate peer "+p.id, func(e *zerolog.Event) {
			e.Str("myid", p.id).Str("addr", p.addr).
				Msg("two sentinels have the same myid: the second one is not admitted")
		})
	}
	return false
}

// reinstate handles two sentinels that use the same myid. It makes p describe the one that is a Raft
// member and sent handshake g, and records the other as the duplicate.
func (t *Table) reinstate(p *peer, g Handshake, addr string) {
	t.mu.Lock()
	p.duplicateID, p.handshake, p.addr = p.handshake.Server, g, addr
	p.lastMessage = time.Now()
	t.mu.Unlock()
	t.applyHandshake(g, true)
}
