package admin

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// fields are a map of texts: an instance of SENTINEL MASTERS, or the lines of INFO.
type fields map[string]string

func (f fields) int(name string) int64 {
	n, _ := strconv.ParseInt(f[name], 10, 64)
	return n
}

// known is the number, or -1 if there is none.
func (f fields) known(name string) int64 {
	if f[name] == "" {
		return -1
	}
	return f.int(name)
}

func (f fields) ms(name string) Span { return Span(time.Duration(f.int(name)) * time.Millisecond) }

func (f fields) addr() string { return net.JoinHostPort(f["ip"], f["port"]) }

func (f fields) flag(name string) bool {
	return slices.Contains(strings.Split(f["flags"], ","), name)
}

func pairs(v resp.Value) fields {
	f := fields{}
	for i := 0; i+1 < len(v.Array); i += 2 {
		f[v.Array[i].Text()] = v.Array[i+1].Text()
	}
	return f
}

func maps(v resp.Value) []fields {
	list := make([]fields, len(v.Array))
	for i, e := range v.Array {
		list[i] = pairs(e)
	}
	return list
}

func text(v resp.Value, name string) string {
	e, _ := v.Lookup(name)
	return e.Text()
}

func infoFields(text string) fields { return info.Map(text) }

// witness returns the sentinel whose view of a master counts: one that can decide before one that
// cannot, then the one with the newest config-epoch, then the leader.
func witness(accounts []*account, name string) *account {
	var best *account
	var bestEpoch int64
	for _, a := range accounts {
		m := a.master(name)
		if m == nil {
			continue
		}
		epoch := m.int("config-epoch")
		if best != nil && cmp.Or(a.soundness()-best.soundness(), int(epoch-bestEpoch), a.seasoned()-best.seasoned(), a.rank()-best.rank()) <= 0 {
			continue
		}
		best, bestEpoch = a, epoch
	}
	return best
}

// soundness is 0 for a sentinel that does not trust its own view, or has not joined the others.
func (a *account) soundness() int {
	if a.info["sentinel_tilt"] == "1" || a.info["raft_state"] == "no-quorum" || a.info["raft_state"] == "forming" {
		return 0
	}
	return 1
}

// newcomer is how many seconds after its start a sentinel may still lack information.
const newcomer = 3

// seasoned is 0 for a sentinel that has just started.
func (a *account) seasoned() int { return bit.Of(a.info.int("uptime_in_seconds") >= newcomer) }

func (a *account) rank() int { return int(a.info.int("raft_leading")) }

// compose makes the picture of all answers. It does no I/O.
func compose(now time.Time, accounts []*account, reports []*report, nodes map[string]told) *Picture {
	p := &Picture{At: now, Masters: []Master{}, Warnings: []Warning{}} // JSON has [], not null
	p.Sentinels = sentinels(accounts, reports)
	for _, r := range reports {
		m := r.compose(nodes)
		f := p.facts(&m, r, nodes, accounts)
		for i := range m.Replicas {
			m.Replicas[i].explain(f)
		}
		m.RecentLoss = f.RecentLoss()
		p.electing = p.electing || f.Leaderless()
		found := diagnosis.Diagnose(f)
		for i := range found {
			m.Health = max(m.Health, found[i].Health)
		}
		if len(m.Why) == 0 { // Redis's sentinels give no reasons
			m.Why = diagnosis.Lines(f)
		}
		p.Masters = append(p.Masters, m)
		p.add(found)
	}
	if len(reports) == 0 {
		p.add(diagnosis.DiagnoseNoView(unanswered(accounts)))
	}
	return p
}

func (r *report) compose(nodes map[string]told) Master {
	f := r.master
	cache := r.cached()
	m := Master{
		Source: r.witness.addr, Name: f["name"], Node: node(f, nodes, cache), Agreed: f.flag("o_down"),
		Epoch: f.int("config-epoch"), Quorum: int(f.int("quorum")), Watching: int(f.int("num-other-sentinels")) + 1,
		Failover: f["failover-state"], Paused: f["failover-paused-for"] != "" || f.flag("failover_paused"), PausedFor: f.ms("failover-paused-for"),
		Replaceable: r.verdict.Err() == nil, Verdict: r.verdict.Text(),
		DownAfter: f.ms("down-after-milliseconds"), Timeout: f.ms("failover-timeout"),
		Replicas: []Replica{}, Why: []string{},
		Last: lastFailover(records(r.history, sentinelNames(r.witness.raft))),
	}
	if r.err != nil {
		m.Replaceable, m.Verdict = false, "no sentinel says whether it could fail over: "+client.Reason(r.err)
	}
	for _, line := range r.why.Array {
		m.Why = append(m.Why, line.Text())
	}
	for _, f := range r.replicas {
		m.Replicas = append(m.Replicas, replica(&m, f, node(f, nodes, cache), nodes[m.Addr].info, nodes[f.addr()].info))
	}
	slices.SortFunc(m.Replicas, func(a, b Replica) int { return byAddr(a.Addr, b.Addr) })
	return m
}

// explain says why a replica cannot be promoted.
func (r *Replica) explain(f *diagnosis.Facts) {
	for i := range f.Replicas {
		if f.Replicas[i].Addr == r.Addr {
			r.Unfit, r.Diverged = f.Replicas[i].WhyUnfit(), f.Replicas[i].Diverged()
		}
	}
}

// unanswered returns the sentinels, for the case that none of them named a master.
func unanswered(accounts []*account) (list []diagnosis.Sentinel) {
	for _, a := range accounts {
		s := diagnosis.Sentinel{Addr: a.addr, Asked: true}
		if a.err != nil {
			s.Answer = client.Reason(a.err)
		}
		list = append(list, s)
	}
	return list
}

// add takes findings in. What is about the sentinels is found with each master.
func (p *Picture) add(found []diagnosis.Finding) {
	for _, f := range found {
		if !slices.ContainsFunc(p.Warnings, func(w Warning) bool {
			return f.Master == "" && w.Kind == f.Kind && w.About == f.About && w.Cause == f.Cause
		}) {
			p.Warnings = append(p.Warnings, f)
		}
		p.Health = max(p.Health, f.Health)
	}
	p.Warnings = diagnosis.Merge(p.Warnings)
}

// byAddr orders host:port, ports as numbers.
func byAddr(a, b string) int {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	nA, _ := strconv.Atoi(portA)
	nB, _ := strconv.Atoi(portB)
	return cmp.Or(strings.Compare(hostA, hostB), nA-nB)
}

// cached is the INFO of data servers that the witness keeps, by run id.
func (r *report) cached() map[string]*info.Server {
	cache := map[string]*info.Server{}
	if len(r.cache.Array) < 2 {
		return cache
	}
	for _, e := range r.cache.Array[1].Array {
		if len(e.Array) == 2 && !e.Array[1].IsNull() {
			s := info.ParseServer(e.Array[1].Text(), time.Time{})
			cache[s.RunID] = &s
		}
	}
	return cache
}

// node reads what masters and replicas have in common.
func node(f fields, nodes map[string]told, cache map[string]*info.Server) Node {
	n := Node{Addr: f.addr(), RunID: f["runid"], Flags: f["flags"], Trouble: f["trouble"],
		Up: !f.flag("s_down") && !f.flag("disconnected"), DownFor: f.ms("s-down-time"), Offset: -1}
	if n.Trouble == "" {
		n.Trouble = troubleFlag(f["flags"])
	}
	t := nodes[n.Addr]
	s := t.info
	switch {
	case t.err != nil:
		n.Refusal = client.Reason(t.err)
		s = cache[n.RunID]
	default:
		n.Answered = s != nil
		// A sentinel that has just started has yet to connect, and says nothing against it.
		n.Up = n.Up || n.Answered && !f.flag("s_down") && n.Trouble == ""
	}
	if s == nil {
		return n
	}
	n.Version, n.Role, n.Loading, n.Guard = s.Version, s.RoleName(), s.Loading, string(s.Guard)
	switch s.Role {
	case info.RoleMaster:
		n.Offset = s.MasterOffset
	case info.RoleSlave:
		n.Offset = s.Offset
	}
	n.Clients, n.Ops = max(s.Load.Clients, 0), max(s.Load.OpsPerSecond, 0)
	n.LoopBusy, n.Busiest, n.InKBps, n.OutKBps = s.Load.LoopBusy, s.Load.ThreadBusy, s.Load.InKBps, s.Load.OutKBps
	n.Memory, n.MaxMemory, n.Keys = s.Memory, s.MemoryMax, s.Keys
	n.SaveError, n.CertificateExpires = s.SaveFailed, s.CertificateExpires
	return n
}

// replica puts together what is known of a replica. master is its master's INFO and own its
// own INFO, nil if there is none. Redis's sentinels ask for that every ten seconds only.
func replica(m *Master, f fields, n Node, master, own *info.Server) Replica {
	r := Replica{Node: n, Follows: net.JoinHostPort(f["master-host"], f["master-port"]),
		LinkUp: f["master-link-status"] == "ok", LinkDown: f.ms("master-link-down-time"),
		Priority: int(f.int("slave-priority")), Lag: -1, Silent: -Span(time.Millisecond)}
	if own != nil && own.Role == info.RoleSlave {
		r.Follows = own.MasterAddr.String()
		if r.LinkUp = own.MasterLinkUp; r.LinkUp {
			r.LinkDown = 0
		}
	}
	if master == nil {
		return r
	}
	link, connected := master.ReplicaLinks[n.Addr]
	if r.Syncing = connected && !link.Online; link.Online {
		r.Silent = Span(link.AckAge)
	}
	switch {
	case m.Offset < 0 || !m.Answered:
	case n.Answered && n.Offset >= 0:
		r.Lag = max(0, m.Offset-n.Offset)
	case connected && link.Offset >= 0:
		r.Lag = max(0, m.Offset-link.Offset)
	}
	return r
}

// sentinels lists all sentinels: those that answered, and those that others know.
func sentinels(accounts []*account, reports []*report) (list []Sentinel) {
	leader, voters := "", map[string]bool{}
	for _, a := range accounts {
		if a.soundness() > 0 && text(a.raft, "leader") != "" {
			leader = text(a.raft, "leader")
			members, _ := a.raft.Lookup("members")
			for _, m := range members.Array {
				voters[text(m, "id")] = text(m, "voter") == "yes"
			}
		}
	}
	for _, a := range accounts {
		s := Sentinel{Addr: a.addr, ID: a.id, Ours: a.ours(), Version: a.process.Version,
			Answered: a.err == nil, Up: a.err == nil, State: a.info["raft_state"], Waits: a.info["raft_waits"],
			Store: a.info["raft_store"], Tilt: a.info["sentinel_tilt"] == "1", Masters: map[string]Sight{},
			CertificateExpires: a.process.CertificateExpires}
		s.Joining = a.joining()
		if a.err != nil {
			s.Up = diagnosis.IsAuthError(a.err.Error())
			s.Refusal = client.Reason(a.err)
		}
		for _, m := range a.masters {
			s.Masters[m["name"]] = Sight{Addr: m.addr(), Down: m.flag("s_down")}
		}
		s.hearsay(reports)
		s.Leader, s.Voter = s.ID != "" && s.ID == leader, voters[s.ID]
		list = append(list, s)
	}
	slices.SortFunc(list, func(a, b Sentinel) int { return byAddr(a.Addr, b.Addr) })
	return list
}

// hearsay completes a sentinel that did not answer by what others say of it.
func (s *Sentinel) hearsay(reports []*report) {
	for _, r := range reports {
		for _, f := range r.sentinels {
			if s.Answered || f.addr() != s.Addr {
				continue
			}
			s.ID = f["runid"]
			s.Up = !f.flag("s_down") && !f.flag("disconnected")
		}
	}
}

// sentinelNames are the addresses of sentinels by their ids, out of SENTINEL RAFT STATUS.
func sentinelNames(raft resp.Value) map[string]string {
	names := map[string]string{}
	members, _ := raft.Lookup("members")
	for _, m := range members.Array {
		names[text(m, "id")] = text(m, "addr")
	}
	return names
}

func lastFailover(records []Failover) *Failover {
	i := slices.IndexFunc(records, func(f Failover) bool { return f.Succeeded() })
	if i < 0 {
		return nil
	}
	return &records[i]
}
