package quorum

import "time"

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
func (q *Quorum) recordDuplicateLocked(id, addr string) {
	if q.duplicates == nil {
		q.duplicates = map[string]duplicate{}
	}
	q.duplicates[id] = duplicate{addr, time.Now()}
}

// isDuplicateAddrLocked reports whether addr belongs to a duplicate of the peer with the given myid.
// The caller holds mu.
func (q *Quorum) isDuplicateAddrLocked(id, addr string) bool {
	p, s := q.peers[id], q.duplicates[id]
	return p != nil && p.addr != addr && s.addr == addr && time.Since(s.at) <= duplicateTTL
}

// SawTwin records that a second sentinel, at addr, uses an already known myid.
func (q *Quorum) SawTwin(id, addr string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.recordDuplicateLocked(id, addr)
}

// Twins returns the address of each recently seen duplicate sentinel, keyed by the duplicated myid.
func (q *Quorum) Twins() map[string]string {
	q.mu.Lock()
	defer q.mu.Unlock()
	addrs := map[string]string{}
	for id, s := range q.duplicates {
		if time.Since(s.at) > duplicateTTL {
			delete(q.duplicates, id)
			continue
		}
		// If the peer itself is now at this address, the duplicate has replaced the original.
		if p := q.peers[id]; p == nil || p.addr != s.addr {
			addrs[id] = s.addr
		}
	}
	return addrs
}
