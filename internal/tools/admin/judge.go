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
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// facts returns what is known of a master's set, from its witness and from the answers of all others.
// A sentinel of Vedette reports its own Facts; for one of Redis they are made from its replies.
func (p *Picture) facts(m *Master, r *report, nodes map[string]told, accounts []*account) *diagnosis.Facts {
	f := r.facts
	if f == nil {
		f = r.read(m)
	}
	f.At = p.At
	if s := p.Sentinel(r.witness.addr); s != nil && s.Known == "" {
		s.Known = f.Via // it knows its own address before the others do
	}
	if f.Via == "" || !network(accounts) {
		f.Via = r.witness.addr
	}
	names := sentinelNames(r.witness.raft)
	for i := range p.Sentinels {
		if s := &p.Sentinels[i]; s.Known == "" {
			s.Known = names[s.ID]
		}
	}
	for _, one := range f.Sentinels {
		for i := range p.Sentinels { // of two with the same myid, the one that waits is the copy
			if s := &p.Sentinels[i]; one.Twin != "" && s.ID == one.ID && s.State == diagnosis.Forming {
				s.Known = one.Twin
			}
		}
	}
	asked(&f.Master, nodes)
	for i := range f.Replicas {
		asked(&f.Replicas[i], nodes)
	}
	for _, a := range accounts {
		f.Sentinels = heard(f.Sentinels, a, m, a == r.witness)
	}
	return f
}

// network reports whether we reach a sentinel at an address of the network that they share. Then
// commands name the one on this machine as the others know it, too: they may be typed elsewhere.
func network(accounts []*account) bool {
	return slices.ContainsFunc(accounts, func(a *account) bool {
		host, _, _ := net.SplitHostPort(a.addr)
		ip, err := netip.ParseAddr(host)
		return a.err == nil && err == nil && !ip.IsLoopback()
	})
}

// asked adds what a server answered to us.
func asked(s *diagnosis.Server, nodes map[string]told) {
	t, ok := nodes[s.Addr]
	if !ok {
		return
	}
	s.Asked = true
	if t.err != nil {
		s.Refusal = client.Reason(t.err)
		if s.Trouble == "" || s.Trouble == "silent" {
			heardOf(s, t.err)
		}
		return
	}
	s.Info = *t.info
	if s.Role = t.info.RoleName(); s.Role == "slave" {
		s.LinkUp, s.Syncing = t.info.MasterLinkUp, t.info.Syncing
		if s.Follows == "" || !s.Up { // sentinels know it by the name that all use
			s.Follows = t.info.MasterAddr.String()
		}
		if s.LinkUp {
			s.LinkDown = 0
		}
	}
}

// heardOf takes from an error what the sentinels have not noticed, or, as Redis's, do not tell.
func heardOf(s *diagnosis.Server, err error) {
	var said *resp.Error
	switch {
	case errors.As(err, &said) && said.Prefix() == "BUSY":
		s.Trouble, s.Text = "busy", said.Error()
	case errors.As(err, &said) && said.Prefix() == "LOADING":
		s.Trouble = "loading"
	case errors.As(err, &said) && !diagnosis.IsAuthError(said.Error()):
		s.Text = said.Error()
	case !s.Up && errors.Is(err, syscall.ECONNREFUSED):
		s.Trouble = "refused"
	}
}

// heard adds what a sentinel answered to us.
func heard(list []diagnosis.Sentinel, a *account, m *Master, witness bool) []diagnosis.Sentinel {
	i := slices.IndexFunc(list, func(s diagnosis.Sentinel) bool {
		return s.Self && witness || !s.Self && (s.Addr == a.addr || a.id != "" && s.ID == a.id)
	})
	if i >= 0 && list[i].Twin != "" && list[i].Addr != a.addr && a.info["raft_state"] == diagnosis.Forming {
		return list // it has the myid of another one, which is said already
	}
	if i < 0 && a.master(m.Name) == nil {
		return list // it watches other sets
	}
	if i < 0 {
		list = append(list, diagnosis.Sentinel{Addr: a.addr, Up: a.err == nil, Self: witness})
		i = len(list) - 1
	}
	s := &list[i]
	s.Asked = true
	if a.err != nil {
		s.Answer = client.Reason(a.err)
		s.Refused = s.Refused || !s.Up && errors.Is(a.err, syscall.ECONNREFUSED)
		return list
	}
	if s.Addr == "" {
		s.Addr = a.addr
	}
	s.State, s.Waits, s.Tilt = a.info["raft_state"], a.info["raft_waits"], a.info["sentinel_tilt"] == "1"
	s.Joining = a.joining()
	if s.Store = a.info["raft_store"]; s.Store == "ok" {
		s.Store = ""
	}
	s.StoreText = a.info["raft_store_error"]
	s.SlowWrites = time.Duration(a.info.int("raft_store_slow_write_ms")) * time.Millisecond
	s.FullIn = time.Duration(a.info.int("raft_store_full_in_seconds")) * time.Second
	s.Expires = a.process.CertificateExpires
	if usec := a.info.int("server_time_usec"); usec > 0 && !a.ours() { // ours compare their clocks themselves
		s.ClockOff = time.UnixMicro(usec).Sub(a.at)
	}
	if known := a.master(m.Name); known != nil {
		s.Master = known.addr()
		if !witness {
			s.Ignored = diagnosis.DecodeLines(known["ignored-lines"])
		}
	}
	return list
}

func (a *account) joining() bool {
	state := a.info["raft_state"]
	return a.err == nil && a.seasoned() == 0 && (state == "no-quorum" || state == "forming")
}

// read makes facts of the fields that all sentinels have.
func (r *report) read(m *Master) *diagnosis.Facts {
	f := &diagnosis.Facts{Unrecorded: true, Name: m.Name, Epoch: uint64(m.Epoch), Quorum: m.Quorum, Master: r.server(m, r.master),
		Sentinels: []diagnosis.Sentinel{{Addr: r.witness.addr, Self: true, Up: true, SaysDown: r.master.flag("s_down")}}}
	if m.Agreed {
		f.Votes = m.Quorum
	}
	for _, x := range r.replicas {
		s := r.server(m, x)
		s.Unfit = unfit(m, x)
		if f.Replicas = append(f.Replicas, s); s.Unfit == "" && f.Next == "" {
			f.Next = s.Addr
		}
	}
	for _, x := range r.sentinels {
		f.Sentinels = append(f.Sentinels, diagnosis.Sentinel{Addr: x.addr(), Up: !x.flag("disconnected"), Down: x.flag("s_down"),
			SaysDown: x.flag("master_down"), Silent: time.Duration(x.ms("last-ping-sent"))})
	}
	if m.Failover != "" && m.Failover != "none" {
		f.Running = &diagnosis.Attempt{Old: m.Addr}
	}
	if m.Paused {
		f.Held = diagnosis.Reason{Code: diagnosis.Paused, For: max(0, time.Duration(m.PausedFor))}
	}
	if !m.Replaceable && strings.HasPrefix(m.Verdict, "NOQUORUM") {
		f.Undecided.Code = diagnosis.NoMajority
		if len(f.Sentinels) < m.Quorum {
			f.Undecided.Code = diagnosis.HighQuorum
		}
	}
	return f
}

func (r *report) server(m *Master, x fields) diagnosis.Server {
	s := diagnosis.Server{Addr: x.addr(), Role: x["role-reported"], Up: !x.flag("disconnected"), Down: x.flag("s_down"), Trouble: x["trouble"],
		LinkUp: x["master-link-status"] == "ok" || x["master-link-status"] == "", LinkDown: time.Duration(x.ms("master-link-down-time"))}
	if s.Trouble == "" {
		s.Trouble = troubleFlag(x["flags"])
	}
	if sent := time.Duration(x.ms("last-ping-sent")); sent > 0 {
		s.Silent, s.CountsIn = sent, max(0, time.Duration(m.DownAfter)-sent)
	}
	return s
}

// linkDownMax times down-after is how long a replica may have been without its master: the
// rule of Redis.
const linkDownMax = 10

// unfit returns why a replica cannot be promoted by Redis's rules, as a code of SENTINEL HISTORY.
func unfit(m *Master, f fields) string {
	down := f.ms("master-link-down-time")
	linked := f["master-link-status"] == "ok"
	switch {
	case f.flag("s_down"):
		return "s_down"
	case f.flag("disconnected"):
		return "disconnected"
	case f["slave-priority"] == "0":
		return "priority 0"
	case !linked && down < 0 && f.int("slave-repl-offset") <= 1:
		return "never in sync"
	case down > m.DownFor+linkDownMax*m.DownAfter:
		return "master link down too long"
	}
	return ""
}

// troubleFlag finds the kind of trouble among the flags of a node that is down.
func troubleFlag(flags string) string {
	for flag := range strings.SplitSeq(flags, ",") {
		if _, known := diagnosis.FaultDescriptions()[flag]; known {
			return flag
		}
	}
	return ""
}
