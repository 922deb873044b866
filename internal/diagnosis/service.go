package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file judges service from the client's side. The sentinels' measurements ([topology.Service]) show that it
// is degraded. The server's own account ([info.Responsiveness]) and the kernel's TCP statistics name the
// cause. Without a cause, the measurement itself is the finding.

// diskHungAfter is how long a write or fsync may be pending before the disk counts as hung.
const diskHungAfter = 5 * time.Second

// severeStall is the mean duration from which stalls count even if no sentinel notices them. Shorter ones
// without a responsible command are common on a busy host.
const severeStall = 300 * time.Millisecond

// sighting is one sentinel's measurement of a server.
type sighting struct {
	topology.Service
	by string // the sentinel's address; may be empty for the reporting sentinel
}

// sightings returns all measurements of s that match, the reporting sentinel's first.
func (ck *checker) sightings(s *topology.Server, match func(*topology.Service) bool) (list []sighting) {
	if match(&s.Service) {
		list = append(list, sighting{s.Service, ck.f.Via})
	}
	for _, o := range ck.f.Observations {
		if service, ok := o.Servers[s.Addr]; ok && match(&service) {
			list = append(list, sighting{service, o.By})
		}
	}
	return list
}

// seenBy returns a sentence that says which sentinels made a measurement, unless all did.
func (ck *checker) seenBy(list []sighting) string {
	if len(list) >= len(ck.f.Sentinels) {
		return ""
	}
	var names []string
	for _, s := range list {
		names = append(names, cmp.Or(s.by, "this sentinel"))
	}
	slices.Sort(names)
	return "Measured by " + human.List(names) + "."
}

// checkService runs the client-side checks on a server. unavailable is the finding of checkAvailability,
// or nil. A reply that is overdue right now is just a symptom of sustained slowness.
func (ck *checker) checkService(s *topology.Server, subject string, unavailable *Finding) {
	if unavailable != nil && (!unavailable.Is(KindUnresponsive) || s.Down) {
		return
	}
	before := len(ck.found)
	ck.checkWritePause(s, subject)
	ck.checkDiskLatency(s, subject)
	if !ck.checkRequests(s, subject) {
		ck.checkStalls(s, subject)
	} else if strings.HasPrefix(s.Info.Traffic.Slow.Cause, info.CauseReplica) { // a master cannot tell its own network from slow replicas
		ck.slowPaths = append(ck.slowPaths, pathsOf(s.Addr, ck.sightings(s, hasSlowReplies))...)
	}
	if len(ck.found) == before {
		ck.checkLatency(s, subject)
	}
	if unavailable == nil {
		ck.checkNewConnections(s, subject)
		ck.checkPartialPartition(s, subject)
	}
}

// checkPartialPartition reports a server that responds to the reporting sentinel, but not to all others.
func (ck *checker) checkPartialPartition(s *topology.Server, subject string) {
	var names []string
	for _, o := range ck.f.Observations {
		if o.Servers[s.Addr].Unreachable {
			names = append(names, o.By)
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		ck.report(KindPartialPartition, s.Addr, fmt.Sprintf("%s responds to some sentinels, but not to %s.", subject, human.List(names))).
			impact("Clients and replicas on those hosts may be unable to reach it, now or after a failover.").
			advise("Check firewalls and routes between these hosts. For that sentinel's view", query(names[0], "SENTINEL WHY "+ck.name())).peer = names[0]
	}
}

// overdueAsSymptom is how long a reply from a slow server may be overdue without a finding of its own.
const overdueAsSymptom = 5 * time.Second

// has reports whether there is a finding of one of the kinds about addr that affects the health status.
func (ck *checker) has(addr string, kinds ...Kind) bool {
	return slices.ContainsFunc(ck.found, func(f *Finding) bool { return f.About == addr && f.Health > Healthy && f.Is(kinds...) })
}

// clientImpact returns ofMaster for the master, and for a replica says what a failover would bring.
func clientImpact(s *topology.Server, ofMaster string) string {
	if s.Role != "slave" {
		return ofMaster
	}
	return "This affects its readers now, and all clients if it is promoted."
}

// delaysText describes delays as in "400 ms on average, and up to 2 s". It has no counts, so that
// [Finding.Steady] stays the same.
func delaysText(d info.Delays) string {
	return fmt.Sprintf("%s on average, and up to %s", human.Duration(d.Mean), human.Duration(d.Longest))
}

// checkWritePause infers CLIENT PAUSE WRITE on a Redis server, which does not report it in INFO. The pause
// blocks the sentinels' hello messages and with them their links, while new connections are served.
func (ck *checker) checkWritePause(s *topology.Server, subject string) {
	if s.Info.Vedette || ck.f.Running != nil || ck.has(s.Addr, KindClientPause, KindHandover) ||
		2*len(ck.sightings(s, func(v *topology.Service) bool { return v.LinkBlocked })) <= len(ck.f.Sentinels) {
		return
	}
	ck.report(KindClientPause, s.Addr, subject+" serves reads but blocks the sentinels' PUBLISH: CLIENT PAUSE WRITE seems to be in effect.").
		impact("Writes are blocked.").advise("To end the pause", repairs(cliCommand(s.Addr, "CLIENT UNPAUSE")))
}

const diskAdvice = "Check the disk and other I/O on it (iostat -x 1, dmesg)."

func (ck *checker) checkDiskLatency(s *topology.Server, subject string) {
	var f *Finding
	switch i, disk := &s.Info, "The disk of "+human.LowerFirst(subject); {
	case i.DiskPending >= diskHungAfter:
		f = ck.report(KindDiskHung, s.Addr, fmt.Sprintf("%s is hung: a write or fsync has not returned for %s.", disk, human.Duration(i.DiskPending))).
			impact(clientImpact(s, "Writes are not persisted, and with the AOF enabled they block."))
	case i.SlowFsyncs.Sustained:
		f = ck.report(KindDiskSlow, s.Addr, fmt.Sprintf("%s is too slow: fsync takes %s.", disk, delaysText(i.SlowFsyncs))).
			impact(clientImpact(s, "Writes are delayed, or persisted late."))
	case s.Trend.SlowFlushes >= slowFsyncsWarn: // Redis and older versions report nothing better
		f = ck.report(KindDiskSlow, s.Addr, fmt.Sprintf("%s is too slow: fsync delayed writes %d times in the last few minutes.", disk, s.Trend.SlowFlushes))
	default:
		return
	}
	ck.adviseLeaving(f, s, diskAdvice)
}

// adviseLeaving sets the advice for a fault of the host of s. For a master it offers a failover.
func (ck *checker) adviseLeaving(f *Finding, s *topology.Server, advice string) {
	if f.advise(advice); s.Addr == ck.f.Master.Addr && ck.f.Next != "" {
		f.advise(advice+" To move the clients to a replica", repairs(ck.toolCommand("failover")))
	}
}

func (ck *checker) checkStalls(s *topology.Server, subject string) {
	d := s.Info.Stalls
	if !d.Sustained || ck.reportCause(s, subject, d.Cause, "for "+delaysText(d)) != nil {
		return
	}
	if d.Mean < severeStall && len(ck.f.Sentinels) > 0 && len(ck.sightings(s, hasSlowReplies)) == 0 {
		return
	}
	reason := "no single command is responsible"
	if d.Cause == info.StallCPU {
		reason = "its process gets no CPU time"
	}
	f := ck.report(KindStalls, s.Addr, fmt.Sprintf("%s stalls repeatedly, for %s: %s.", subject, delaysText(d), reason)).
		impact(clientImpact(s, "All clients wait meanwhile."))
	if d.Cause != info.StallCPU {
		f.impact(mainClient(s.Busiest))
	}
	ck.adviseLeaving(f, s, "Check its host for CPU contention, CPU limits, swapping and VM pauses, and the server for overload.")
}

// slowPath is a network path on which TCP shows loss or delay.
type slowPath struct {
	from, to string // the measuring sentinel, and a server or sentinel
	delays   info.Delays
}

func hasSlowReplies(v *topology.Service) bool { return v.SlowReplies.Sustained }

// pathsOf returns the paths to addr on which the network explains the slow replies.
func pathsOf(addr string, slow []sighting) (paths []slowPath) {
	for _, v := range slow {
		if cause := v.SlowReplies.Cause; cause == topology.CauseLoss || cause == topology.CauseDelay {
			paths = append(paths, slowPath{v.by, addr, v.SlowReplies})
		}
	}
	return paths
}

// checkLatency reports slow replies that the server itself does not explain. checkNetwork reports those
// that the network explains.
func (ck *checker) checkLatency(s *topology.Server, subject string) {
	slow := ck.sightings(s, hasSlowReplies)
	for _, v := range slow {
		if ck.reportCause(s, subject, v.SlowReplies.Cause, "for "+delaysText(v.SlowReplies)) != nil {
			return
		}
	}
	paths := pathsOf(s.Addr, slow)
	if ck.slowPaths = append(ck.slowPaths, paths...); len(slow) == 0 || len(paths) > 0 || ck.has(s.Addr, KindClientPause, KindHandover) {
		return
	}
	ck.report(KindSlow, s.Addr, fmt.Sprintf("%s is slow: PING repeatedly takes %s.", subject, delaysText(slow[0].SlowReplies))).
		impact(clientImpact(s, "Clients see the same latency.")).impact(ck.seenBy(slow)).
		advise("The cause is unknown. Check the load on its host, the network, and whether CLIENT PAUSE is in use. To look for slow commands", query(s.Addr, "SLOWLOG GET 5"))
}

// checkNetwork reports all slow paths in one finding, and names the host that they have in common.
func (ck *checker) checkNetwork() {
	paths := ck.slowPaths
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		slow := ck.sightings(&topology.Server{Addr: s.Addr, Service: topology.Service{SlowReplies: s.SlowReplies}}, hasSlowReplies)
		if len(slow) == 0 || s.Down || ck.has(s.Addr, KindTilt) {
			continue
		}
		if found := pathsOf(s.Addr, slow); len(found) > 0 {
			paths = append(paths, found...)
		} else {
			ck.report(KindSentinelSlow, s.Addr, fmt.Sprintf("%s is slow: PING repeatedly takes %s.", sentinelSubject(s), delaysText(slow[0].SlowReplies))).
				impact("Failovers and clients that query it may be delayed.").advise("Check the load on its host.")
		}
	}
	if len(paths) == 0 {
		return
	}
	first, fault := paths[0], "is losing packets"
	if first.delays.Cause == topology.CauseDelay {
		fault = "is congested or has high latency"
	}
	where, about := "between "+cmp.Or(first.from, "this sentinel")+" and "+first.to, first.to
	if host, ok := commonHost(paths); ok {
		where, about = "of the host "+host, ck.mainProcessOn(host)
	}
	var affected []string
	for _, p := range paths {
		affected = append(affected, p.to)
	}
	ck.report(KindNetwork, about, fmt.Sprintf("The network %s %s: PING repeatedly takes %s.", where, fault, delaysText(first.delays))).
		impact("Replies from " + human.List(slices.Compact(slices.Sorted(slices.Values(affected)))) + " are delayed.").
		advise("Check the interfaces and the path for drops and saturation (ip -s link, mtr).").covers = affected
}

// commonHost returns the only host that is an end of every path.
func commonHost(paths []slowPath) (host string, ok bool) {
	ends := slices.Compact([]string{hostOf(paths[0].from), hostOf(paths[0].to)})
	ends = slices.DeleteFunc(ends, func(host string) bool {
		return slices.ContainsFunc(paths, func(p slowPath) bool { return hostOf(p.from) != host && hostOf(p.to) != host })
	})
	if len(ends) != 1 || ends[0] == "" {
		return "", false
	}
	return ends[0], true
}

// mainProcessOn returns the address of the master, else of a replica, else of a sentinel on host.
func (ck *checker) mainProcessOn(host string) string {
	addrs := []string{ck.f.Master.Addr}
	for i := range ck.f.Replicas {
		addrs = append(addrs, ck.f.Replicas[i].Addr)
	}
	for i := range ck.f.Sentinels {
		addrs = append(addrs, ck.f.Sentinels[i].Addr)
	}
	if i := slices.IndexFunc(addrs, func(addr string) bool { return hostOf(addr) == host }); i >= 0 {
		return addrs[i]
	}
	return ""
}

// checkProxies reports proxies that do not serve their clients.
func (ck *checker) checkProxies() {
	for _, o := range append([]topology.Observation{{By: ck.f.Via, ProxyFault: ck.f.ProxyFault}}, ck.f.Observations...) {
		if s := (topology.Sentinel{Addr: o.By}); o.ProxyFault != "" {
			ck.report(KindProxy, o.By, fmt.Sprintf("%s runs no proxy for %s: %s.", sentinelSubject(&s), ck.f.Name, o.ProxyFault)).
				impact("Clients of that port are not served.").advise("Its log file has the reason, such as a port that is in use. The sentinel retries every few seconds.").Master = ck.f.Name
		}
	}
	if ck.has(ck.f.Master.Addr, KindMasterDown, KindNoConnections, KindClientsFull, KindUnresponsive, KindRefused, KindLoading) {
		return // the proxies only wait for the master
	}
	partitioned := ck.checkProxyLinks()
	for _, p := range ck.f.StuckProxies {
		if slices.Contains(partitioned, p.ID) {
			continue
		}
		reason := "most of its clients have no connection to the master"
		if p.Master != ck.f.Master.Addr {
			reason = "it routes to " + cmp.Or(p.Master, "no server") + " instead of the master"
		}
		ck.reportProxy(KindProxy, &p, fmt.Sprintf("The proxy %s does not serve its clients: %s.", p.Label(), reason)).
			advise("Check its log file, and the network from its host to the master and the sentinels.")
	}
}
