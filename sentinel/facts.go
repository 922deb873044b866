package sentinel

import (
	"cmp"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// ownFacts are the facts about this sentinel itself, and the addresses of the others. They are gathered
// outside the loop, since that may block.
type ownFacts struct {
	name func(id string) string // host:port of a sentinel
	self diagnosis.Sentinel
	// twins are the addresses of sentinels that have the myid of another one, by that.
	twins map[string]string
}

func (s *Sentinel) ownFacts() ownFacts {
	w := ownFacts{name: s.peerNames(), twins: s.quorum.Twins()}
	st := s.quorum.Status()
	w.self = diagnosis.Sentinel{Addr: s.announcedAddr(), Self: true, Up: true, Store: st.Store.Kind, StoreText: st.Store.Text, Twin: w.twins[s.id]}
	w.self.FullIn, w.self.SlowWrites = s.room.fullIn(), s.quorum.SlowWrites()
	if expires := s.opts.CertificateExpires; expires != nil {
		w.self.Expires = expires()
	}
	return w
}

// facts returns everything that this sentinel knows of a master and its set; nil if there is no master of
// that name.
func (lp *loop) facts(w ownFacts, name string) *diagnosis.Facts {
	f := lp.m.Facts(time.Now(), name)
	if f == nil {
		return nil
	}
	f.Via, f.NotLed = w.self.Addr, lp.notLed[name]
	for i := range f.Sentinels {
		s := &f.Sentinels[i]
		if s.Self {
			seen := *s
			*s = w.self
			s.SaysDown, s.ClockOff, s.Ignored = seen.SaysDown, seen.ClockOff, seen.Ignored
			continue
		}
		s.Twin = w.twins[s.ID]
		if n := lp.links[failover.Node{Sentinel: s.ID}]; n != nil && !s.Up {
			s.Language = n.tlsMismatch
		}
	}
	nodes := lp.nodesOf(lp.m.Agreed().Master(name)) // in the same order
	lp.said(&f.Master, nodes[0])
	for i := range f.Replicas {
		lp.said(&f.Replicas[i], nodes[i+1])
	}
	return f
}

// said adds a server's own words: its last error and its INFO.
func (lp *loop) said(s *diagnosis.Server, node failover.Node) {
	n := lp.links[node]
	if n == nil {
		return
	}
	if s.Text = cmp.Or(s.Text, n.reason); s.Trouble == string(failover.TroubleDenied) {
		s.Text = cmp.Or(s.Text, n.noInfo)
	}
	if strings.HasPrefix(s.Text, "NOAUTH") && lp.s.loginOf(node, n.set.get().Greeting).pass != "" {
		s.Text = "WRONGPASS" // AUTH was refused before: PING answers NOAUTH in that case, too
	}
	s.LockedOut = lp.lockedOut(node)
	if !n.infoAt.IsZero() {
		s.Info, s.Trend = n.said, n.past.Trend(n.infoAt, &n.said)
	}
}

// peerNames returns a function that returns host:port of a sentinel, or the start of its id if that is
// unknown.
func (s *Sentinel) peerNames() func(id string) string {
	addrs := map[string]string{s.id: s.announcedAddr()}
	for _, p := range s.quorum.Peers() {
		addrs[p.ID] = p.Addr
	}
	return func(id string) string {
		if addr := addrs[id]; addr != "" {
			return addr
		}
		return id[:min(len(id), 8)]
	}
}
