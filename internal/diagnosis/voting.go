package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file checks the preconditions of no-loss mode over Redis or Valkey servers.

const (
	parkAdvice      = "Append --replicaof 127.0.0.1 0 to its command line, as vedette install does with a systemd drop-in."
	maxDirectListed = 5
)

// votingGuarantee is the [GuaranteeVerdict] of that mode.
func votingGuarantee(f *topology.Set) Verdict {
	const label, promise = "No-loss mode over Redis", "writes through a proxy survive a failover"
	hasMember := func(match func(topology.Member) bool) bool { return slices.ContainsFunc(f.Voting.Members, match) }
	switch {
	case hasMember(func(m topology.Member) bool { return m.StartedUnparked }):
		return Verdict{Degraded, "No-loss mode is void", "a server does not start parked"}
	case len(f.Proxies) == 0, slices.ContainsFunc(f.Proxies, func(p topology.Proxy) bool { return p.Markers != proxymsg.MarkersOn }):
		return Verdict{Degraded, "No-loss mode is incomplete", "it needs proxies that all wait for a second copy"}
	case f.Copies.State == "blocked":
		return Verdict{Degraded, label, "writes wait"}
	case f.Copies.State != "safe":
		return Verdict{Degraded, label, "in effect, with no voter to spare"}
	case hasMember(func(m topology.Member) bool { return !m.StartsParked }):
		return Verdict{Healthy, label, promise + ", provided that all servers start parked"}
	}
	return Verdict{Healthy, label, promise}
}

// checkVoting replaces the checks of the in-sync set.
func (ck *checker) checkVoting() {
	ck.checkRefusals()
	ck.checkStarts()
	ck.checkMarking()
	ck.checkDirectWriters()
	r := ck.f.Running
	failingOver := r != nil && (r.SwitchedAt.IsZero() || ck.f.At.Sub(r.SwitchedAt) < blockedAfterSwitch)
	if !ck.f.Master.Down && !failingOver {
		ck.checkVoters()
	}
}

// checkRefusals reports the members whose role the sentinels cannot change safely.
func (ck *checker) checkRefusals() {
	for _, m := range ck.f.Voting.Members {
		if m.Refusal != "" {
			ck.report(KindNoSpareInSync, m.Addr, "The member "+m.Addr+" refuses the sentinels' CLIENT KILL, so it cannot vote: "+trimPeriods(m.Refusal)+".").
				instruct("If CLIENT is renamed, tell the sentinels with rename-command. Otherwise grant the permission", cliCommand(m.Addr, "ACL SETUSER USER '+client|kill'"))
		}
	}
}

// checkVoters adds the effect of a member that cannot vote, or confirm writes, to the finding about it.
func (ck *checker) checkVoters() {
	f := ck.f
	kind, impact := KindNoSpareInSync, "If the master fails before it votes again, the failover needs the other replica."
	switch {
	case f.Copies.State == "blocked":
		kind, impact = KindWritesBlocked, "Writes through the proxies wait: no other member is connected to the master to confirm them."
	case len(f.Voting.Voters()) < 2:
		impact = "The master is the only voter. If it fails now, writes wait for an operator."
	}
	reported := false
	for _, m := range f.Voting.Members {
		r := ck.replica(m.Addr)
		works := m.Votes && r != nil && r.LinkUp && f.Copies.State != "blocked"
		if m.Addr == f.Master.Addr || works {
			continue
		}
		found := ck.findingFor(m.Addr)
		if found == nil {
			found = ck.reportNonVoter(m, r)
		}
		if !reported {
			reported = true
			if kind == KindWritesBlocked {
				found.escalate(kind)
			}
			found.impact(impact)
		}
		if r == nil || r.Down {
			ck.adviseReplacement(found)
		}
	}
}

func (ck *checker) replica(addr string) *topology.Server {
	if i := slices.IndexFunc(ck.f.Replicas, func(r topology.Server) bool { return r.Addr == addr }); i >= 0 {
		return &ck.f.Replicas[i]
	}
	return nil
}

func (ck *checker) reportNonVoter(m topology.Member, r *topology.Server) *Finding {
	subject := "The member " + m.Addr
	switch {
	case r == nil:
		return ck.report(KindNoSpareInSync, m.Addr, subject+" is not a known replica.").advise("Start it.")
	case r.Info.Vedette:
		return ck.report(KindNoSpareInSync, m.Addr, subject+" is a Vedette server, which cannot vote among Redis servers.").
			advise("Finish replacing the servers, as docs/concepts/no-loss-over-redis.md describes.")
	case m.Votes:
		return ck.report(KindNoSpareInSync, m.Addr, subject+" is not connected to the master.").advise("Check its log file.")
	}
	return ck.report(KindNoSpareInSync, m.Addr, subject+" does not vote yet.").
		advise("It does once it has caught up. If this persists, check that the sentinels' user may run SLAVEOF on it.")
}

// adviseReplacement says how to replace a member that is down.
func (ck *checker) adviseReplacement(found *Finding) {
	for i := range ck.f.Replicas {
		r := &ck.f.Replicas[i]
		if r.Unfit == topology.UnfitNotMember && r.LinkUp && !r.Info.Vedette {
			found.instruct("If it is permanently lost, replace it with "+r.Addr+" in a planned failover", ck.toolCommand("failover"))
			return
		}
	}
}

// explainNoVoters extends the finding about a failed master, when too few voters respond for a failover.
func (ck *checker) explainNoVoters(found *Finding) {
	found.Code = NoGoodReplica
	if slices.ContainsFunc(ck.f.Voting.Members, func(m topology.Member) bool { return m.Refusal != "" }) {
		found.impact("A failover needs two voters, and a member refuses the sentinels' commands.")
		return
	}
	responding := "none does"
	if voters := ck.f.Voting.Voters(); len(voters) > 0 {
		responding = "only " + human.List(voters) + " does"
	}
	found.impact("A failover needs two members that have caught up and not restarted since, to respond, and " + responding + ".")
	advice := "Start any server that is still down. Then promote the member with the newest data, which may lack acknowledged writes"
	if slices.ContainsFunc(ck.f.Servers(), func(s *topology.Server) bool { return !s.Up && s.Trouble != string(topology.TroubleRefused) }) {
		advice = "If an unreachable member is still running, restore its network: the failover then follows. Otherwise " + human.LowerFirst(advice)
	}
	found.instruct(advice, ck.toolCommand("failover", "--accept-data-loss"))
}

// checkParked reports a server that waits for the sentinels to give it a role.
func (ck *checker) checkParked(s *topology.Server, subject string) *Finding {
	isMaster := s.Addr == ck.f.Master.Addr
	restarted := isMaster && s.Down && ck.f.Voting != nil && !slices.Contains(ck.f.Voting.Voters(), s.Addr)
	switch {
	case !s.Up || s.Info.Loading:
		return nil
	case restarted && s.Role == "slave" && !s.Parked():
		return ck.report(KindMasterDown, s.Addr, subject+" has become a replica of "+s.Follows+".")
	case restarted:
		return ck.report(KindMasterDown, s.Addr, subject+" responds, but has restarted, and may have lost acknowledged writes.")
	case !s.Parked() || ck.f.Running != nil:
		return nil
	case isMaster:
		return ck.report(KindMasterDown, s.Addr, subject+" is parked, and serves no writes until the sentinels have compared it with the other servers.").
			advise("Start any server or sentinel that is still down.")
	}
	return ck.report(KindWrongRole, s.Addr, subject+" is parked.").advise("The sentinels point it to the master as soon as there is one, and a majority of them is running.")
}

// checkStarts reports the members whose next start could void the guarantee.
func (ck *checker) checkStarts() {
	var unseen []string
	for _, m := range ck.f.Voting.Members {
		switch {
		case m.StartedUnparked:
			ck.report(KindUnparked, m.Addr, "The server "+m.Addr+" started without being parked.").
				impact("Such a start can overwrite acknowledged writes, so no-loss mode guarantees nothing until this is fixed.").
				advise(parkAdvice + " Then restart it.")
		case !m.StartsParked:
			unseen = append(unseen, m.Addr)
		}
	}
	if len(unseen) > 0 {
		found := ck.report(KindUnparked, "", "Not yet seen to start parked: "+human.List(unseen)+".").
			impact("The no-loss guarantee depends on that, and only a start shows it.").
			advise("Restart each of these servers once, one at a time. Its command line must end in --replicaof 127.0.0.1 0.")
		found.Health = Healthy
	}
}

// checkMarking reports the proxies that could acknowledge a write without a second copy, or cannot confirm one.
func (ck *checker) checkMarking() {
	if len(ck.f.Proxies) == 0 {
		ck.report(KindUnprotected, "", "No proxy is registered, and no-loss mode over Redis protects only writes through a proxy.").
			advise("Start vedette proxy on the application hosts, and point the applications to it.")
	}
	for i := range ck.f.Proxies {
		switch p := &ck.f.Proxies[i]; {
		case p.Markers == "":
			ck.report(KindUnprotected, p.Addr, "The proxy "+p.Addr+" is too old for no-loss mode over Redis.").
				impact("A failover can lose its clients' writes.").advise("Upgrade it.")
		case p.Markers != proxymsg.MarkersOn:
			ck.report(KindUnprotected, p.Addr, "The proxy "+p.Addr+" has not entered no-loss mode.").
				impact("A failover can lose its clients' writes.").advise("If this persists, check that it reaches the sentinels.")
		case p.MarkerFault != "" && !ck.explainsMarkerFault(p.MarkerFault):
			ck.report(KindNoMarkers, p.Addr, "The proxy "+p.Addr+" receives no markers from "+trimPeriods(p.MarkerFault)+".").
				impact("Its clients' writes wait unless another member confirms them.").
				advise("Check its network path to that server, and the permissions of its user.")
		}
	}
}

// explainsMarkerFault reports whether each server that a proxy's fault names has a finding of its own.
func (ck *checker) explainsMarkerFault(fault string) bool {
	for part := range strings.SplitSeq(fault, "; ") {
		addr, _, _ := strings.Cut(part, ": ")
		if ck.findingFor(addr) == nil {
			return false
		}
	}
	return true
}

// checkDirectWriters lists the clients that get no guarantee.
func (ck *checker) checkDirectWriters() {
	direct := ck.f.Voting.DirectWriters
	if len(direct) == 0 {
		return
	}
	listed := direct[:min(len(direct), maxDirectListed)]
	if more := len(direct) - len(listed); more > 0 {
		listed = append(slices.Clone(listed), fmt.Sprintf("%d more", more))
	}
	found := ck.report(KindUnprotected, "", "Clients write to the master without a proxy: "+human.List(listed)+".").
		impact("A failover can lose their writes, but no others.").advise("Point them to a proxy.")
	found.Health = Healthy
}
