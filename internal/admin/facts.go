package admin

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
)

// facts merges the view of the sentinel that supplied r with the replies of all other sentinels and
// servers. A Vedette sentinel supplies its own description; for Redis Sentinel it is derived from the
// standard replies.
func (p *Snapshot) facts(m *Master, r *report, nodes map[string]nodeReply, views []*sentinelView) *topology.Set {
	f := r.facts
	if f == nil {
		f = r.deriveFacts(m)
	}
	f.At = p.At
	if f.Migration == nil && m.MigrationPhase != "" { // an older sentinel does not say whether there is a driver
		f.Migration = &cutover.Status{Phase: cutover.Phase(m.MigrationPhase), Source: m.MigrationSource, Driver: "unknown", Beat: p.At}
	}
	if s := p.Sentinel(r.source.addr); s != nil && s.Known == "" {
		// No peer has reported this sentinel's announced address yet, so use the one that it reports
		// itself.
		s.Known = f.Via
	}
	if f.Via == "" || !reachedRemotely(views) {
		f.Via = r.source.addr
	}
	names := sentinelAddrs(r.source.raft)
	for i := range p.Sentinels {
		if s := &p.Sentinels[i]; s.Known == "" {
			s.Known = names[s.ID]
		}
	}
	for _, peer := range f.Sentinels {
		// Of two sentinels with the same myid, the clone is the one that has not joined the sentinel
		// cluster.
		for i := range p.Sentinels {
			if s := &p.Sentinels[i]; peer.Twin != "" && s.ID == peer.ID && s.State == topology.Forming {
				s.Known = peer.Twin
			}
		}
	}
	for _, s := range f.Servers() {
		mergeNodeReply(s, nodes)
	}
	f.DetectRedis()
	mergeConfig(f, nodes)
	for _, a := range views {
		f.Sentinels = mergeSentinelView(f.Sentinels, a, m, r)
	}
	return f
}

// reachedRemotely reports whether any sentinel replied at a non-loopback IP address. If so, suggested
// commands use the local sentinel's announced address, so that they also work from other hosts.
func reachedRemotely(views []*sentinelView) bool {
	return slices.ContainsFunc(views, func(a *sentinelView) bool {
		host, _, _ := net.SplitHostPort(a.addr)
		ip, err := netip.ParseAddr(host)
		return a.err == nil && err == nil && !ip.IsLoopback()
	})
}

// mergeNodeReply updates s with the result of querying the server directly.
func mergeNodeReply(s *topology.Server, nodes map[string]nodeReply) {
	t, ok := nodes[s.Addr]
	if !ok {
		return
	}
	s.Asked = true
	if t.err != nil {
		s.Refusal = client.Reason(t.err)
		if s.Trouble == "" || s.Trouble == "silent" {
			classifyError(s, t.err)
		}
		return
	}
	s.Info = *t.info
	if s.Role = t.info.RoleName(); s.Role == "slave" {
		s.LinkUp, s.Syncing = t.info.MasterLinkUp, t.info.Syncing
		// Take the master's address from the replica's INFO only if the sentinels have no current
		// value, since theirs is canonical.
		if s.Follows == "" || !s.Up {
			s.Follows = t.info.MasterAddr.String()
		}
		if s.LinkUp {
			s.LinkDown = 0
		}
	}
}

// classifyError derives a fault from a query error. The sentinels may not have detected it yet, and
// Redis Sentinel does not report fault kinds.
func classifyError(s *topology.Server, err error) {
	var replyErr *resp.Error
	switch {
	case errors.As(err, &replyErr) && replyErr.Prefix() == "BUSY":
		s.Trouble, s.Text = "busy", replyErr.Error()
	case errors.As(err, &replyErr) && replyErr.Prefix() == "LOADING":
		s.Trouble = "loading"
	case errors.As(err, &replyErr) && !diagnosis.IsAuthError(replyErr.Error()):
		s.Text = replyErr.Error()
	case !s.Up && errors.Is(err, syscall.ECONNREFUSED):
		s.Trouble = "refused"
	}
}

// mergeSentinelView updates list with the result of querying one sentinel directly.
func mergeSentinelView(list []topology.Sentinel, a *sentinelView, m *Master, r *report) []topology.Sentinel {
	source := a == r.source
	i := slices.IndexFunc(list, func(s topology.Sentinel) bool {
		return s.Self && source || !s.Self && (s.Addr == a.addr || a.id != "" && s.ID == a.id)
	})
	if i >= 0 && list[i].Twin != "" && list[i].Addr != a.addr && a.info["raft_state"] == topology.Forming {
		return list // the duplicate myid is already reported
	}
	if i < 0 && a.master(m.Name) == nil && !errors.Is(a.err, discovery.ErrForeign) {
		return list // this sentinel does not monitor m
	}
	if i < 0 {
		list = append(list, topology.Sentinel{Addr: a.addr, Up: a.err == nil, Self: source})
		i = len(list) - 1
	}
	s := &list[i]
	s.Asked = true
	if a.err != nil {
		s.Answer, s.OtherDeployment = client.Reason(a.err), errors.Is(a.err, discovery.ErrForeign)
		s.Refused = s.Refused || !s.Up && errors.Is(a.err, syscall.ECONNREFUSED)
		return list
	}
	if s.Addr == "" {
		s.Addr = a.addr
	}
	s.State, s.Waits, s.Tilt = a.info["raft_state"], a.info["raft_waits"], a.info["sentinel_tilt"] == "1"
	s.Joining, s.Version = a.joining(), a.process.Version
	s.Redis, s.NeverVotes = !a.isVedette(), text(a.raft, "myid") != "" && text(a.raft, "votes-for-redis") == ""
	excess, _ := a.raft.Lookup("excess-permissions")
	s.Excess = topology.DecodeExcess(excess.Text())
	if s.Store = a.info["raft_store"]; s.Store == "ok" {
		s.Store = ""
	}
	s.StoreText, s.FileFaults = a.info["raft_store_error"], a.info["vedette_file_faults"]
	s.SlowWrites = time.Duration(a.info.int("raft_store_slow_write_ms")) * time.Millisecond
	s.FullIn = time.Duration(a.info.int("raft_store_full_in_seconds")) * time.Second
	s.Expires, s.Placement = a.process.CertificateExpires, a.process.Placement
	if usec := a.info.int("server_time_usec"); usec > 0 && !a.isVedette() { // Vedette sentinels measure skew themselves
		s.ClockOff = time.UnixMicro(usec).Sub(a.at)
	}
	if known := a.master(m.Name); known != nil {
		s.Master = known.addr()
		s.RejectedReplicas = r.rejected[a]
		if !source {
			s.Ignored = topology.DecodeLines(known["ignored-lines"])
		}
	}
	return list
}

func (a *sentinelView) joining() bool {
	state := a.info["raft_state"]
	return a.err == nil && a.uptimeScore() == 0 && (state == "no-quorum" || state == "forming")
}

// deriveFacts describes the replica set with the fields that Redis Sentinel also reports.
func (r *report) deriveFacts(m *Master) *topology.Set {
	f := &topology.Set{Unrecorded: true, Name: m.Name, Epoch: uint64(m.Epoch), Quorum: m.Quorum, Master: deriveServer(r.master.entry()),
		Sentinels: []topology.Sentinel{{Addr: r.source.addr, Self: true, Up: true, SaysDown: r.master.flag("s_down")}}}
	f.Master.LinkUp = true // a master has no link that could be down
	if m.Agreed {
		f.Votes = m.Quorum
	}
	for _, x := range r.replicas {
		s := deriveServer(x.entry())
		s.Unfit = ineligibleCode(&s.Entry, &f.Master.Entry)
		if f.Replicas = append(f.Replicas, s); s.Unfit == "" && f.Next == "" {
			f.Next = s.Addr
		}
	}
	for _, x := range r.sentinels {
		f.Sentinels = append(f.Sentinels, topology.Sentinel{Addr: x.addr(), Up: !x.flag("disconnected"), Down: x.flag("s_down"),
			SaysDown: x.flag("master_down"), Silent: time.Duration(x.ms("last-ping-sent"))})
	}
	if m.Failover != "" && m.Failover != "none" {
		f.Running = &topology.Attempt{Old: f.Master.Addr}
	}
	if m.Paused {
		f.Held = topology.Reason{Code: topology.Paused, For: max(0, time.Duration(m.PausedFor))}
	}
	if !m.Replaceable && strings.HasPrefix(m.Verdict, "NOQUORUM") {
		f.Undecided.Code = topology.NoMajority
		if len(f.Sentinels) < m.Quorum {
			f.Undecided.Code = topology.HighQuorum
		}
	}
	return f
}

func deriveServer(e topology.Entry) topology.Server {
	s := topology.NewServer(e)
	if e.LastPingSent > 0 {
		s.Silent, s.CountsIn = e.LastPingSent, max(0, e.DownAfter-e.LastPingSent)
	}
	return s
}

// As in Redis Sentinel, a replica is ineligible once its link has been down for maxLinkDownFactor times
// down-after-milliseconds.
const maxLinkDownFactor = 10

// ineligibleCode applies Redis Sentinel's promotion rules to a replica. It returns why the replica
// cannot be promoted, as a code that SENTINEL HISTORY also uses, or "" if it can.
func ineligibleCode(e, master *topology.Entry) string {
	switch {
	case e.SDown:
		return "s_down"
	case !e.Connected():
		return "disconnected"
	case e.Priority == 0:
		return "priority 0"
	case !e.MasterLinkUp && e.MasterLinkDown < 0 && e.Offset <= 1:
		return "never in sync"
	case e.MasterLinkDown > master.SDownTime+maxLinkDownFactor*master.DownAfter:
		return "master link down too long"
	}
	return ""
}

// faultFlag returns the fault kind in a node's comma-separated flags, or "".
func faultFlag(flags string) string {
	for flag := range strings.SplitSeq(flags, ",") {
		if _, known := diagnosis.FaultDescriptions()[flag]; known {
			return flag
		}
	}
	return ""
}
