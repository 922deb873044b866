package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// A server names the cause of its clients' latency itself. The same causes come from its stalls, which it notices
// without clients too, and for Redis from the sentinels' PINGs. This file turns a cause into a finding.

// checkRequests reports the server's verdict on its requests, and returns false if there is none.
func (ck *checker) checkRequests(s *topology.Server, subject string) bool {
	slow := &s.Info.Traffic.Slow
	if addr := s.Info.Traffic.ThrottledBy; addr != "" {
		ck.report(KindSlowReplica, addr, fmt.Sprintf("The replica %s lags, so %s slows its writers down (repl-flow-control).", addr, human.LowerFirst(subject))).
			advise("Check that replica's load and the bandwidth of its link to the master. To see how long writers have waited", query(s.Addr, "INFO replication"))
		return true
	}
	if slow.Cause == "" {
		return false
	}
	requests := [...]string{info.Read: "reads", info.Write: "writes", info.OtherRequest: "requests"}[min(max(slow.Kind, 0), info.OtherRequest)]
	took := fmt.Sprintf("%s take %s (median)", requests, human.Duration(slow.P50))
	if slow.P99 > 5*slow.P50 {
		took += " and up to " + human.Duration(slow.P99)
	}
	f := ck.reportCause(s, subject, slow.Cause, "so "+took)
	if f == nil {
		f = ck.report(KindOverload, s.Addr, fmt.Sprintf("%s is overloaded: %s, mostly waiting for its event loop.", subject, took)).
			impact(clientImpact(s, "All clients are slow.")).impact(mainClient(s.Busiest)).
			advise("Reduce the load, and check its host for CPU contention. To see the busiest commands, keys and clients", query(s.Addr, "INFO busiest"))
		blameFanOut(f, s)
	}
	m := slow.Mean
	f.cite(fmt.Sprintf("For %s: %.0f %s/s, 99th percentile %s. On average: queueing %s, execution %s, disk %s, replica %s.", human.Duration(slow.For),
		slow.PerSecond, requests, human.Duration(slow.P99), human.Duration(m.Queue), human.Duration(m.Execution), human.Duration(m.Disk), human.Duration(m.Replica)))
	return true
}

// reportCause reports a delay whose cause is a command, the disk or a replica. It returns nil for other causes.
// effect completes the sentence, as in "for 400 ms on average".
func (ck *checker) reportCause(s *topology.Server, subject, cause, effect string) (f *Finding) {
	if name, ok := strings.CutPrefix(cause, info.StallCommand); ok {
		f = ck.report(KindSlowCommands, s.Addr, fmt.Sprintf("%s is repeatedly blocked by slow %s commands, %s.", subject, commandName(name), effect)).
			impact(clientImpact(s, "All clients wait meanwhile.")).
			advise("Stop or rewrite those commands. To find their arguments and clients", query(s.Addr, "SLOWLOG GET 5"))
		if top := s.Busiest; name == "exec" && top != nil && len(top.Commands) > 0 { // the profile has the commands within
			name = top.Commands[0].Name
			f.impact("These transactions mostly run "+commandName(name)+".").
				advise("Make them smaller or cheaper. To see their keys and clients", query(ck.f.Master.Addr, "INFO busiest"))
		}
		blameCommand(f, s.Busiest, name)
		blameFanOut(f, s)
	}
	if cause == info.StallDisk {
		if i := slices.IndexFunc(ck.found, func(f *Finding) bool { return f.About == s.Addr && f.Is(KindDiskHung, KindDiskSlow) }); i >= 0 {
			return ck.found[i]
		}
		f = ck.report(KindDiskSlow, s.Addr, fmt.Sprintf("The disk of %s is too slow: clients wait for the AOF, %s.", human.LowerFirst(subject), effect))
		ck.adviseLeaving(f, s, diskAdvice)
	}
	if addr, ok := strings.CutPrefix(cause, info.CauseReplica); ok && addr != "" {
		f = ck.report(KindSlowReplica, addr, fmt.Sprintf("The replica %s is slow to acknowledge, %s on %s.", addr, effect, human.LowerFirst(subject))).
			advise("Check that replica's disk and CPU, and the network between it and the master. To see its fsync times", query(addr, "INFO persistence"))
	} else if ok {
		f = ck.report(KindSlowReplica, s.Addr, fmt.Sprintf("The replicas of %s are slow to acknowledge, %s.", human.LowerFirst(subject), effect))
		f.advise("Check the network between them, and the replicas' disks. A failover helps only if the master's network is at fault. "+
			"To see the round-trip times", inspect(s.Addr, "ss -tin"))
	}
	return f
}

func commandName(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "|", " ")) }

// blameCommand adds the client and the key of a slow command to f. top is nil for a reader who may not see them.
func blameCommand(f *Finding, top *info.Busiest, name string) {
	if top == nil {
		return
	}
	for _, c := range top.Commands {
		if c.Name != name {
			continue
		}
		var facts []string
		if c.Client != "" {
			facts = append(facts, "come from "+c.Client)
		}
		if c.Key != "" {
			facts = append(facts, fmt.Sprintf("use the key %q", c.Key))
		}
		if len(facts) > 0 {
			f.impact("Most of them " + strings.Join(facts, " and ") + ".")
		}
		f.cite(fmt.Sprintf("%s uses %.0f%% of the event loop: %.1f calls/s of %s each.", commandName(name), 100*c.Share, c.PerSecond, human.Duration(c.Mean().Round(time.Millisecond))))
	}
}

// blameFanOut names the subscriptions that make cheap commands expensive.
func blameFanOut(f *Finding, s *topology.Server) {
	for _, signal := range s.Info.Signals {
		if signal.Name == info.SignalFanOut && signal.Text != "" && signal.Age() < recentlyLogged {
			f.impact(human.UpperFirst(signal.Text) + ".")
		}
	}
}

func mainClient(top *info.Busiest) string {
	if top == nil || len(top.Clients) == 0 {
		return ""
	}
	if c := &top.Clients[0]; c.Command != "" {
		return fmt.Sprintf("The busiest is %s, with %s.", c.Name, commandName(c.Command))
	}
	return "The busiest is " + top.Clients[0].Name + "."
}
