package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Two groups of signals are judged after all other findings. A *symptom* shows that clients suffer, and is a
// finding only if no cause is known. A *shortage* is harmless by itself, but names the cause of a slow process.

const (
	// A master has seen a delay itself from this latency. With at least heavyLoad requests per second, only its
	// own verdict counts, because that allows for the load.
	serverDelay = 50 * time.Millisecond
	heavyLoad   = 2000

	recoveryTakes = 15 * time.Second
)

// symptomNames returns the symptoms. An earlier one explains the later ones.
func symptomNames() []string {
	return []string{info.SignalServerNetwork, info.SignalUnreachable, info.SignalSlowConnect, info.SignalSlowNetwork,
		info.SignalSlowReader, info.SignalClientTimeout, info.SignalSlowReplies}
}

type shortage struct {
	cause, advice string
	command       command
}

func shortageOf(name string) (s shortage, ok bool) {
	switch name {
	case info.SignalCPUQuota:
		return shortage{"is throttled by its CPU quota", "Raise the CPU limit of its unit or container. To see the usage", reads("systemd-cgtop -b -n 2")}, true
	case info.SignalCPUWait:
		return shortage{"is starved of CPU by other processes", "Stop or move them, and check its priority and affinity. To see them", reads("top -b -n 1")}, true
	case info.SignalPaging:
		return shortage{"is short of memory, and keeps paging", "Raise the memory limit of its unit or container, or free memory on its host. To see the paging", reads("vmstat 1 5")}, true
	}
	return s, false
}

func isJudgedLast(s *info.Signal) bool {
	_, short := shortageOf(s.Name)
	return short || s.Name == info.SignalFanOut || slices.Contains(symptomNames(), s.Name)
}

func (ck *checker) checkSymptoms() {
	if ck.f.Undecided.Code == topology.Standby || ck.hasKind(KindPartitioned) {
		return
	}
	reports := ck.f.AllReports()
	for _, name := range symptomNames() {
		for _, r := range reports {
			for _, s := range r.Signals {
				if s.Name == name && s.Persistent && !endedWithRecovery(ck.f, &s) && (name != info.SignalSlowReplies || !ck.masterAcceptsLatency()) {
					ck.reportSymptom(&r, &s).derive(ck.f, &r, &s).AffectsClients = true
				}
			}
		}
	}
	explained := map[*Finding]bool{}
	for _, r := range reports {
		for _, s := range r.Signals {
			if short, ok := shortageOf(s.Name); ok && s.Persistent {
				ck.blameShortage(&r, &s, short, explained)
			}
		}
	}
}

// endedWithRecovery reports whether s last occurred around a restart or a failover. Clients wait then.
func endedWithRecovery(f *topology.Set, s *info.Signal) bool {
	return slices.ContainsFunc(f.Changes, func(c topology.Change) bool {
		recovery := c.Kind == topology.ChangeFailover || c.Kind == topology.ChangeRestart || c.Kind == topology.ChangeVersion
		return recovery && f.At.Add(-s.Age()).Before(c.At.Add(recoveryTakes))
	})
}

func (ck *checker) reportSymptom(r *topology.Report, s *info.Signal) *Finding {
	subject, host := human.LowerFirst(ck.subjectOf(r)), cmp.Or(hostOf(s.Client), "one host") // a reader without a login gets no address
	if r.Role == topology.RoleSentinel {
		subject = "the proxy of " + subject
	}
	if net.ParseIP(host).IsLoopback() {
		host = cmp.Or(hostOf(r.Addr), host)
	}
	client := clientText(host, s.ClientName, s.User)
	report := func(format string, args ...any) *Finding {
		return ck.report(KindClientsAffected, r.Addr, fmt.Sprintf(format, args...))
	}
	const connections = " To see the state of each connection"
	command, sockets := cmp.Or(commandName(s.Command), "a command"), inspect(r.Addr, "ss -tin")
	switch {
	case s.Name == info.SignalServerNetwork:
		return report("The network from %s to %s is congested, slow or losing packets.", subject, cmp.Or(s.Client, "a server")).advise(badLinkAdvice+connections, sockets)
	case s.Name == info.SignalUnreachable:
		return report("Connections from %s to %s have gone dead: a firewall, NAT or route drops their packets, or that host has failed.", client, subject).
			advise("Check that host, and the firewalls and routes on the way (nft list ruleset)."+connections, sockets)
	case s.Name == info.SignalSlowConnect:
		return report("New connections from the host of %s to %s keep failing or stalling, although existing ones work.", subject, cmp.Or(s.Client, "a sentinel")).
			advise("Check DNS, and the firewalls on the way for rate limits, connection limits and full tables. To see the rules", inspect(s.Client, "sudo nft list ruleset"))
	case s.Name == info.SignalSlowNetwork:
		return report("The network between %s and %s has high latency or too little bandwidth.", subject, client).advise(badLinkAdvice+connections, sockets)
	case s.Name == info.SignalSlowReader:
		return report("A client at %s does not read its replies or messages as fast as %s sends them.", client, subject).
			advise("Look for a stuck or overloaded subscriber or application on that host."+connections, sockets)
	case s.Text == info.LeftBlocked:
		return report("Clients at %s keep disconnecting while %s blocks: their socket timeout seems shorter than the command's.", client, command).
			advise("Raise the application's socket timeout, or lower that of the command. To see the blocked clients", query(r.Addr, "CLIENT LIST"))
	case s.Name == info.SignalClientTimeout:
		return ck.locateDelay(report("Clients at %s keep timing out: they disconnect from %s before the reply to %s.", client, subject, command).
			impact("Their timeout is too short for that request."), r)
	}
	return ck.locateDelay(report("Clients at %s often wait long for %s, longest for %s.", client, subject, command), r)
}

// slowerRequests returns the master's reads or writes, whichever have the longer tail.
func (ck *checker) slowerRequests() *info.Requests {
	t := &ck.f.Master.Info.Traffic
	if t.Reads.P99 > t.Writes.P99 {
		return &t.Reads
	}
	return &t.Writes
}

func (ck *checker) masterAcceptsLatency() bool {
	t := &ck.f.Master.Info.Traffic
	return t.Reads.PerSecond+t.Writes.PerSecond >= heavyLoad && ck.slowerRequests().P99 >= serverDelay
}

// locateDelay says where the clients of r wait.
func (ck *checker) locateDelay(f *Finding, r *topology.Report) *Finding {
	master, requests := &ck.f.Master, ck.slowerRequests()
	if !master.Info.Traffic.Measured {
		return f.advise("To look for slow commands", query(master.Addr, "SLOWLOG GET 5"))
	}
	f.cite(fmt.Sprintf("On the master, the median is %s and the 99th percentile %s.", human.Duration(requests.P50), human.Duration(requests.P99)))
	const busiest = " To see the busiest commands, keys and clients"
	if requests.P99 < serverDelay {
		return f.impact("The master executes most requests quickly.").
			advise("Look for very large values or pipelines, and check the CPU and the network of "+cmp.Or(hostOf(r.Addr), "that host")+"."+busiest, query(master.Addr, "INFO busiest"))
	}
	f.About = master.Addr
	switch m := requests.Mean; max(m.Queue+m.Execution, m.Disk, m.Replica) {
	case m.Disk:
		ck.adviseLeaving(f.impact("Most of the time goes to the disk of the master "+master.Addr+"."), master, diskAdvice)
	case m.Replica:
		f.impact("Most of the time goes to waiting for the replicas.").advise("Check their disks, CPUs and network. To see their lag", query(master.Addr, "INFO replication"))
	default:
		f.impact("Most of the time goes to the event loop of the master "+master.Addr+".").advise("Look for expensive commands."+busiest, query(master.Addr, "INFO busiest"))
	}
	return f
}

// blameShortage names s as the cause of the findings that say only that r is slow. A slow master delays
// everything, including what it takes for its disk or its replicas.
func (ck *checker) blameShortage(r *topology.Report, s *info.Signal, short shortage, explained map[*Finding]bool) {
	for _, f := range ck.found {
		waits := isWait(f)
		slow := waits || f.Is(KindStalls, KindOverload, KindSlow, KindSlowReplica, KindDiskSlow, KindSentinelSlow, KindSlowConnections,
			KindFlapping, KindUnresponsive, KindSentinelUnresponsive, KindTilt, KindLag, KindNoSpareInSync)
		if !slow || f.About != r.Addr && !(r.Role == topology.RoleServer && waits) && !(r.Addr == ck.f.Master.Addr && f.Is(KindSlowReplica)) {
			continue
		}
		// Processes wait for a CPU on any busy host, so that does not overrule a more specific cause.
		decisive := s.Name != info.SignalCPUWait || waits || f.Is(KindStalls, KindOverload, KindSlow, KindSentinelSlow, KindSlowReplica)
		if f.cite(evidenceOf(r, s)); decisive && !explained[f] {
			explained[f] = true
			f.Cause = ck.subjectOf(r) + " " + short.cause + ". " + f.Cause
			f.advise(short.advice, short.command.on(hostOf(r.Addr)))
		}
	}
}
