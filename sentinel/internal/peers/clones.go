package peers

import (
	"slices"
	"time"
)

// Cloning a host also clones its Raft store. Two processes then share one Raft server ID and could vote
// twice. Peers detect this because the older process keeps sending handshakes well after the newer one
// appeared. They ignore the newer process and notify it, and it discards its Raft log and takes a new
// server ID. From then on it is handled as a duplicate myid; see isDuplicate.

// peerProcess is one process that has claimed a peer's myid.
type peerProcess struct {
	bootID    string
	server    string // latest Raft server ID that the process announced
	firstSeen time.Time
	// Times of the last two handshakes. Both are needed to show that the process is alive, because one
	// handshake may arrive after it has died, but not two.
	lastSeen, previouslySeen time.Time
}

const (
	maxPeerProcesses = 8 // per peer
	// ProcessExpiry is the time without a handshake after which a process is presumed dead.
	ProcessExpiry = 3 * incarnationTimeout
)

// isClone reports whether a process older than the sender of g is alive and also claims to be p. The
// caller holds mu.
func (t *Table) isClone(p *peer, g Handshake) bool {
	if g.Boot == "" {
		// Older Vedette versions send no per-process ID, so their clones cannot be detected.
		return false
	}
	now := time.Now()
	i := p.processIndex(g)
	if i < 0 {
		p.processes = slices.DeleteFunc(p.processes, func(l peerProcess) bool { return now.Sub(l.lastSeen) >= ProcessExpiry })
		if len(p.processes) == maxPeerProcesses {
			p.processes = slices.Delete(p.processes, 0, 1)
		}
		i = len(p.processes)
		p.processes = append(p.processes, peerProcess{bootID: g.Boot, firstSeen: now})
	}
	l := &p.processes[i]
	l.previouslySeen, l.lastSeen, l.server = l.lastSeen, now, g.Server
	if t.olderLiveProcess(p, i) == nil {
		return false
	}
	t.recordDuplicateLocked(p.id, g.Addr)
	return true
}

func (p *peer) processIndex(g Handshake) int {
	return slices.IndexFunc(p.processes, func(l peerProcess) bool { return l.bootID == g.Boot })
}

// olderLiveProcess looks for evidence that p.processes[i] is a clone. It returns an older process with
// the same myid that kept sending handshakes well after p.processes[i] appeared, or nil. The caller
// holds mu.
func (t *Table) olderLiveProcess(p *peer, i int) *peerProcess {
	for k := range p.processes[:i] {
		if l := &p.processes[k]; time.Since(l.lastSeen) < ProcessExpiry && l.previouslySeen.Sub(p.processes[i].firstSeen) >= 2*t.cfg.HelloPeriod {
			return l
		}
	}
	return nil
}

// clonedServerID returns g.Server if an older live process has the same server ID, and "" otherwise.
func (t *Table) clonedServerID(g Handshake) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[g.ID]
	if p == nil {
		return ""
	}
	if i := p.processIndex(g); i >= 0 {
		if l := t.olderLiveProcess(p, i); l != nil && l.server == g.Server {
			return g.Server
		}
	}
	return ""
}

// TakeCloneNotice reports whether a peer has identified this sentinel as a clone, and clears the flag.
func (t *Table) TakeCloneNotice() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	cloned := t.cloned
	t.cloned = false
	return cloned
}
