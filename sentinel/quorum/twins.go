package quorum

import "time"

// sighting is where a sentinel said that it is one that we know under another server id: its machine
// is a copy, or its sentinel.conf is.
type sighting struct {
	addr string
	at   time.Time
}

// twinFor is how long a sighting counts. A sentinel that is not admitted greets more often.
const twinFor = time.Minute

// sawTwinLocked notes one of our id, or of a peer's, so there are no more than peers. The caller holds mu.
func (q *Quorum) sawTwinLocked(id, addr string) {
	if q.twins == nil {
		q.twins = map[string]sighting{}
	}
	q.twins[id] = sighting{addr, time.Now()}
}

// isTwinsLocked reports whether addr is that of another sentinel than the one we know under id. The caller
// holds mu.
func (q *Quorum) isTwinsLocked(id, addr string) bool {
	p, s := q.peers[id], q.twins[id]
	return p != nil && p.addr != addr && s.addr == addr && time.Since(s.at) <= twinFor
}

// SawTwin tells that somebody at addr has the myid of one that we know.
func (q *Quorum) SawTwin(id, addr string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sawTwinLocked(id, addr)
}

// Twins returns, by myid, where another sentinel has lately said that it has it.
func (q *Quorum) Twins() map[string]string {
	q.mu.Lock()
	defer q.mu.Unlock()
	addrs := map[string]string{}
	for id, s := range q.twins {
		if time.Since(s.at) > twinFor {
			delete(q.twins, id)
			continue
		}
		if p := q.peers[id]; p == nil || p.addr != s.addr { // otherwise it has replaced its predecessor
			addrs[id] = s.addr
		}
	}
	return addrs
}
