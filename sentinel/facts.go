package sentinel

import (
	"cmp"
	"os"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// ownFacts holds diagnostic data about this sentinel, plus its peers' addresses. Collecting it may
// block, so that is done outside the event loop.
type ownFacts struct {
	name func(id string) string // maps a sentinel ID to host:port
	self topology.Sentinel
	// duplicateIDs maps a myid to the address of a second sentinel that uses it.
	duplicateIDs map[string]string
	placements   map[string]info.Placement // of the peers, by myid
}

func (s *Sentinel) ownFacts() ownFacts {
	w := ownFacts{name: s.peerNames(), duplicateIDs: s.quorum.Twins(), placements: s.quorum.Placements()}
	st := s.quorum.Status()
	w.self = topology.Sentinel{Addr: s.announcedAddr(), Self: true, Up: true, Store: st.Store.Kind, StoreText: st.Store.Text, Twin: w.duplicateIDs[s.id]}
	w.self.FullIn, w.self.SlowWrites = s.diskSpace.fullIn(), s.quorum.SlowWrites()
	w.self.Placement, w.self.Excess = s.placement(), s.excessPermissions()
	w.self.FileFaults = s.files.Faults()
	if expires := s.opts.CertificateExpires; expires != nil {
		w.self.Expires = expires()
	}
	return w
}

// facts returns the diagnostic data for a replica set, or nil if the name is unknown.
func (lp *loop) facts(w ownFacts, name string) *topology.Set {
	f := lp.m.Facts(time.Now(), name)
	if f == nil {
		return nil
	}
	f.Config, f.NoSystemd = lp.configReport(name), os.Getenv("NOTIFY_SOCKET") == ""
	if f.Config.Roster.Cache {
		f.Losses = nil // the history keeps them, but they are no fault
	}
	f.AbsentProxies = lp.proxies.Absent(name, f.Config.Roster)
	f.Proxies, f.Backups = lp.proxies.List(name), lp.backupsOf(name)
	f.Via, f.NotLed = w.self.Addr, lp.clusterErrors[name]
	for i := range f.Sentinels {
		s := &f.Sentinels[i]
		if s.Self {
			seen := *s
			*s = w.self
			s.SaysDown, s.ClockOff, s.Ignored, s.NonVoter = seen.SaysDown, seen.ClockOff, seen.Ignored, seen.NonVoter
			continue
		}
		s.Twin, s.Placement = w.duplicateIDs[s.ID], w.placements[s.ID]
		if n := lp.links[failover.Node{Sentinel: s.ID}]; n != nil && !s.Up {
			s.Language = n.tlsMismatch
		}
	}
	var nodes []failover.Node
	for _, s := range f.Servers() {
		if n := lp.links[s.Entry.Node]; n != nil {
			n.history.ForgetRestarts(f.Acknowledged)
		}
		lp.addLinkFacts(s)
		nodes = append(nodes, s.Entry.Node)
	}
	lp.addServiceFacts(f, w, nodes)
	lp.addReports(f, w)
	f.GoneProxies, f.PortFaults, f.History = lp.proxies.Gone(name), lp.proxies.PortFaults(name), lp.historyFacts(f)
	return f
}

// publicFacts is like facts, for a reader who has not logged in.
func (lp *loop) publicFacts(w ownFacts, name string) *topology.Set {
	f := lp.facts(w, name)
	if f != nil {
		f.RemoveClientData()
	}
	return f
}

// addLinkFacts adds the last error reply and the cached INFO of s.
func (lp *loop) addLinkFacts(s *topology.Server) {
	node := s.Entry.Node
	n := lp.links[node]
	if n == nil {
		return
	}
	if s.Text = cmp.Or(s.Text, n.lastError); s.Trouble == string(failover.TroubleDenied) {
		s.Text = cmp.Or(s.Text, n.infoError)
	}
	if strings.HasPrefix(s.Text, "NOAUTH") && lp.s.credentialsFor(node, n.settings.get().Greeting).pass != "" {
		s.Text = "WRONGPASS" // NOAUTH despite a configured password means that AUTH failed
	}
	if s.Service = n.service.Service(time.Now()); n.responsive {
		s.LockedOut = n.service.LockedOut()
	}
	if !n.infoAt.IsZero() {
		s.Info, s.Trend = n.parsedInfo, n.history.Trend(n.infoAt, &n.parsedInfo)
	}
	if top := n.parsedInfo.Busiest; len(top.Commands) > 0 {
		s.Busiest = &top
	}
}

// peerNames returns a function that maps a sentinel ID to host:port, or to an ID prefix if the address
// is unknown.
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
