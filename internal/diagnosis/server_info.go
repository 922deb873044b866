package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file holds the checks based on a responsive server's INFO reply.

const (
	nearLimitRatio = 0.95             // fraction of a limit at which to warn
	maxLag         = 5 * time.Second  // replication lag tolerated without a finding
	maxLagBytes    = 10 << 20         // the same, if the sentinel does not measure lag in time
	maxAckAge      = 10 * time.Second // the default of min-replicas-max-lag
	clockSkewWarn  = 2 * time.Second
	restartsWarn   = 3
	// restartLoopOverAfter is the uptime that ends a loop, unless the server crashed or ran out of memory.
	restartLoopOverAfter = 25 * time.Second
	// number of recent full or partial resyncs per replica that triggers a warning
	syncsWarn             = 4
	slowFsyncsWarn        = 10
	flapsWarn             = 8
	bufferDisconnectsWarn = 5
	// authentication failures per minute that indicate a retry loop
	authFailuresWarn   = 20
	readOnlyErrorsWarn = 20
	oomErrorsWarn      = 20
)

// checkInfo runs the INFO-based checks on a responsive server.
func (ck *checker) checkInfo(s *topology.Server, subject string) {
	i := &s.Info
	if !i.Known() {
		return
	}
	ck.checkGuard(s, subject)
	ck.checkPasswordChanged(s, subject)
	ck.checkMemory(s, subject)
	if i.SaveFailed != "" && s.Trouble != "disk_error" {
		ck.reportDiskFault(s, subject)
	}
	ck.checkFiles(s.Addr, subject, i.FileFaults, i.SaveFailed)
	ck.checkDamagedFiles(s, subject)
	if i.ClientsMax > 0 && float64(i.Clients) >= nearLimitRatio*float64(i.ClientsMax) {
		ck.reportClientsFull(s, subject)
	}
	if i.FailoverStage() != "" {
		ck.report(KindHandover, s.Addr, fmt.Sprintf("%s is executing a FAILOVER command: %s.", subject, i.FailoverStage())).impact("Writes are blocked.").
			instruct("If it does not complete", cliCommand(s.Addr, "FAILOVER ABORT"))
	}
	if i.Paused > topology.UnresponsiveAfter && i.FailoverStage() == "" && ck.f.Running == nil {
		impact := "Writes are blocked."
		if i.PausedAll {
			impact = "All commands are blocked."
		}
		ck.report(KindClientPause, s.Addr, fmt.Sprintf("CLIENT PAUSE is in effect on %s for another %s.", human.LowerFirst(subject), human.Duration(i.Paused))).impact(impact).
			advise("To end the pause", repairs(cliCommand(s.Addr, "CLIENT UNPAUSE")))
	}
	if i.Cluster && ck.f.Cluster == "" && s.Addr == ck.f.Master.Addr {
		ck.reportUnsupervised(s, subject, i.Supervised)
	}
	ck.checkCertExpiry(s.Addr, subject, i.CertificateExpires)
	if skew := max(i.ClockSkew, -i.ClockSkew); skew >= clockSkewWarn {
		ck.reportClockSkew(s.Addr, subject, i.ClockSkew)
	}
	ck.checkTrends(s, subject)
	ck.checkFlapping(s, subject)
}

// reportUnsupervised reports a master that belongs to a Redis Cluster but is not monitored as a shard.
// supervised is set if the node already lets some sentinel cluster run its failovers.
func (ck *checker) reportUnsupervised(s *topology.Server, subject string, supervised bool) {
	f, remove := ck.report(KindUnsupervisedCluster, s.Addr, subject+" is a node of a Redis Cluster."), ck.sentinelCommand("REMOVE %s", ck.name())
	if supervised {
		f.impact("It is in supervised mode, but is not yet a shard under this name: neither its cluster nor these sentinels will fail it over.").
			instruct("If this persists, it is supervised under another name or by other sentinels. If those are permanently gone, as after SENTINEL RAFT TAKEOVER, "+
				"remove all its names here, run vedette cluster free, and monitor it again. In either case", remove)
	} else {
		f.impact("The cluster handles its own failovers until the sentinels supervise it.").
			instruct("Supervision starts when all masters are reachable Vedette servers and no slot is migrating; the Raft leader reports what prevents it. To stop monitoring it", remove)
	}
	if ck.f.NotLed != "" {
		f.impact("Supervision could not start: " + ck.f.NotLed + ".")
	}
}

// checkPasswordChanged reports a password that was changed while the sentinels were connected.
func (ck *checker) checkPasswordChanged(s *topology.Server, subject string) {
	// All servers share one auth-pass, so a finding about the master also covers its replicas.
	if s.LockedOut == "" || s.Role == "slave" && ck.f.Master.LockedOut != "" {
		return
	}
	cause := subject + " no longer accepts the sentinels' password."
	if strings.HasPrefix(s.LockedOut, "NOAUTH") {
		cause = subject + " requires a password, but the sentinels have none configured."
	}
	f := ck.report(KindPassword, s.Addr, cause).impact("Their existing connections work, but they will be unable to reconnect.")
	advice := ck.passwordAdvice(s)
	if s.Addr == ck.f.Master.Addr && len(ck.f.Replicas) > 0 {
		f.impact("The same applies to replicas with an outdated masterauth.")
		advice = "Run CONFIG SET masterauth PASSWORD on the replicas. " + advice
	}
	f.instruct(advice, ck.broadcastCommands("SENTINEL SET "+ck.name()+" auth-pass PASSWORD")...)
}

// checkCertExpiry adds a hint 30 days before a TLS certificate expires, and escalates to Degraded in
// the last week.
func (ck *checker) checkCertExpiry(addr, subject string, at time.Time) {
	const day = 24 * time.Hour
	left := at.Sub(ck.f.At)
	if at.IsZero() || left > 30*day {
		return
	}
	text := fmt.Sprintf("%s has a TLS certificate that expires in %s, on %s.", subject, human.Duration(left), human.Time(at))
	if left < 0 {
		text = fmt.Sprintf("%s has a TLS certificate that expired on %s.", subject, human.Time(at))
	}
	f := ck.report(KindCertificateSoon, addr, text).advise("Replace its tls-cert-file and tls-key-file. No restart is needed." + renewalHint)
	if left > 7*day {
		f.Health = Healthy
	}
}

func (ck *checker) reportClockSkew(addr, subject string, skew time.Duration) {
	direction := "ahead of"
	if skew < 0 {
		skew, direction = -skew, "behind"
	}
	reference := "the sentinel's"
	if ck.f.Via != "" {
		reference = "that of " + ck.f.Via
	}
	ck.report(KindClockSkew, addr, fmt.Sprintf("The clock of %s is %s %s %s.", addr, human.Duration(skew), direction, reference)).
		impact("Log timestamps and key expiration are wrong on one of the hosts.").advise("Check time synchronization on both hosts", inspect(addr, "timedatectl status"))
}

// checkTrends reports recurring problems, detected from the growth of INFO counters.
func (ck *checker) checkTrends(s *topology.Server, subject string) {
	t := &s.Trend
	if t.Restarts >= restartsWarn {
		f := ck.report(KindRestartLoop, s.Addr, fmt.Sprintf("%s has restarted %d times within ten minutes.", subject, t.Restarts)).
			advise("Check its log file before each restart, and dmesg for OOM kills. Once the cause is fixed, vedette acknowledge clears this finding.")
		crashed := slices.ContainsFunc(s.Info.Signals, func(x info.Signal) bool { return x.Name == info.SignalLastExit && x.Class == info.SignalError })
		if s.Info.ReportsSignals && !crashed && s.Info.Uptime >= restartLoopOverAfter {
			f.Health = Healthy
		}
	}
	ck.checkDiskSpace(s, subject)
	if t.Resumed >= int64(syncsWarn*max(1, len(ck.f.Replicas))) {
		ck.report(KindLinkBreaks, s.Addr, fmt.Sprintf("Replicas of %s have reconnected %d times in the last few minutes.", human.LowerFirst(subject), t.Resumed)).
			advise("Check the network between them. Their log files show when the links dropped.")
	}
	if !s.Info.ReportsSignals {
		ck.checkErrorCounters(s, subject)
	}
}

// checkErrorCounters infers refusals from the counters of Redis and of older versions, which have no signals.
func (ck *checker) checkErrorCounters(s *topology.Server, subject string) {
	t := &s.Trend
	// A server that is still near maxclients gets the clients-full finding instead.
	if i := &s.Info; t.Rejected > 0 && float64(i.Clients) < nearLimitRatio*float64(i.ClientsMax) {
		ck.report(KindConnectionsRejected, s.Addr, fmt.Sprintf("%s has rejected %s in the last few minutes.", subject, plural.Count(int(t.Rejected), "connection"))).
			advise("Raise maxclients, or look for clients that connect too often", ck.raise(s.Addr, "maxclients", fmt.Sprint(max(10000, 2*s.Info.ClientsMax))))
	}
	if t.OOM >= oomErrorsWarn && s.Role != "slave" && !ck.has(s.Addr, KindMemoryFull) {
		ck.report(KindMemoryFull, s.Addr, subject+" rejects commands with OOM: it cannot free enough memory within maxmemory.").
			advise(raiseMaxmemory(ck, "Raise the limit", s.Addr, max(s.Info.MemoryMax, s.Info.Memory)))
	}
	if t.Cuts >= bufferDisconnectsWarn && t.FullSyncs < int64(syncsWarn) {
		ck.report(KindSlowReaders, s.Addr, fmt.Sprintf("%s has disconnected %d slow clients in the last few minutes for exceeding the output buffer limit.", subject, t.Cuts)).
			instruct("Its log file lists them. Raise the limit"+ifLower, ck.setCommand(s.Addr, "client-output-buffer-limit", "pubsub 256mb 64mb 60"))
	}
	if t.Misled >= readOnlyErrorsWarn && s.Role == "slave" {
		ck.report(KindWritesToReplica, s.Addr, fmt.Sprintf("Clients are writing to %s: %d READONLY errors in the last minute.", human.LowerFirst(subject), t.Misled)).
			advise("Clients must get the master's address from the sentinels", reads(ck.sentinelCommand("GET-MASTER-ADDR-BY-NAME %s", ck.name())))
	}
}

// checkFlapping reports a server that responds now but has often been unresponsive.
func (ck *checker) checkFlapping(s *topology.Server, subject string) {
	if s.Silences >= flapsWarn {
		ck.report(KindFlapping, s.Addr, fmt.Sprintf("%s is intermittently unresponsive: %d times in the last ten minutes.", subject, s.Silences)).
			advise("Check the load on its host, and the network between it and this sentinel.")
	}
}

// checkDiskSpace reports a disk that is full or filling up.
func (ck *checker) checkDiskSpace(s *topology.Server, subject string) {
	i := &s.Info
	switch {
	case i.SaveFailed != "": // covered by reportDiskFault
	case i.DiskRoom == info.RoomNone:
		ck.reportNoRoom(KindDiskFull, s, subject)
	case s.Trend.DiskFullIn > 0 && i.DiskFree >= info.MinDiskFree:
		ck.report(KindDiskSoon, s.Addr, fmt.Sprintf("The disk of %s will be full in %s at the current rate (%s free).", human.LowerFirst(subject), human.Duration(s.Trend.DiskFullIn), human.Size(i.DiskFree))).
			impact("It will then be unable to save its data, and may reject writes.").advise("Free disk space.")
	case i.DiskFull():
		ck.report(KindDiskSoon, s.Addr, "The disk of "+human.LowerFirst(subject)+" is full.").impact("The next save will fail, and the server may then reject writes.").advise("Free disk space.")
	case i.DiskFree > 0 && i.DiskFree < i.Memory/2:
		ck.report(KindDiskSoon, s.Addr, fmt.Sprintf("The disk of %s has only %s free, and its dataset uses %s of memory.", human.LowerFirst(subject), human.Size(i.DiskFree), human.Size(i.Memory))).
			impact("The next save may fail.").advise("Free disk space.")
	// All servers store the same data, so their disks fill together, and a failover does not help.
	case i.DiskFree > 0 && i.DiskFree < snapshotSize(i)/2*3:
		f := ck.report(KindDiskSoon, s.Addr, fmt.Sprintf("The disk of %s has only %s free, and an AOF rewrite, a save or a full sync needs about %s.",
			human.LowerFirst(subject), human.Size(i.DiskFree), human.Size(snapshotSize(i)))).advise("Free disk space, or enlarge the disk.")
		if i.AOFSize == 0 {
			f.Health = Healthy // it may never save, and the estimate ignores compression
		} else if f.impact("Once a rewrite no longer fits, the AOF grows until writes fail."); i.DiskFree > snapshotSize(i) && i.AOFSize > snapshotSize(i)/2*3 {
			f.advise("Free disk space, or enlarge the disk. Meanwhile, shrink the AOF", repairs(cliCommand(s.Addr, "BGREWRITEAOF")))
		}
	}
}

// snapshotSize estimates the size of a new RDB file or AOF base, which rarely exceeds the dataset or the current AOF.
func snapshotSize(i *info.Server) int64 {
	return max(min(i.Memory, cmp.Or(i.AOFSize, i.Memory)), i.Memory/2)
}

// reportMinReplicas reports that min-replicas-to-write is not met. If a faulty replica is the cause,
// the impact is appended to that replica's finding.
func (ck *checker) reportMinReplicas(s *topology.Server, subject string) {
	detail := "min-replicas-to-write is not met (no replica is within min-replicas-max-lag)."
	if n := s.Info.GoodReplicas; n > 0 {
		detail = fmt.Sprintf("min-replicas-to-write is not met (replicas within min-replicas-max-lag: %d).", n)
	}
	text := "The master rejects writes with NOREPLICAS: " + detail
	for i := range ck.f.Replicas {
		if found := ck.findingFor(ck.f.Replicas[i].Addr); found != nil {
			found.impact(text)
			return
		}
	}
	for i := range ck.f.Replicas {
		if r := &ck.f.Replicas[i]; r.Role == "slave" && r.Follows != "" && r.Follows != s.Addr {
			ck.report(KindWrongMaster, r.Addr, fmt.Sprintf("The replica %s replicates from %s, which is not the master.", r.Addr, r.Follows)).impact(text).
				instruct("Point it to the master, which replaces any data that the master lacks", ck.repointCommands(r.Addr)...)
			return
		}
	}
	online := int64(cmp.Or(len(s.Info.Acks), len(ck.f.Replicas)))
	lowered := max(0, min(s.Info.GoodReplicas, online-1)) // vedette config set refuses a value that needs every replica
	ck.report(KindFewReplicas, s.Addr, subject+" rejects writes with NOREPLICAS: "+detail).
		instruct("Start a replica. Meanwhile, to accept writes with less redundancy", ck.setCommand(s.Addr, "min-replicas-to-write", fmt.Sprint(lowered)))
}

// checkAuthFailures reports repeated authentication failures on a server. They may be the only sign of
// a new replica with a wrong masterauth, which cannot be discovered.
func (ck *checker) checkAuthFailures(s *topology.Server, subject string) {
	known := func(f *Finding) bool {
		return f.Is(KindMasterAuth, KindPassword, KindLinkDown, KindSentinelDeniesPeer, KindToolDenied, KindForming)
	}
	if s.Info.ReportsSignals || s.Trend.BadLogins < authFailuresWarn || slices.ContainsFunc(ck.found, known) {
		return
	}
	from := authFailureHost(s)
	if from == "" && ck.f.Master.Down {
		return // replicas keep reconnecting, and each attempt begins with a PING that gets NOAUTH
	}
	if from == "" {
		ck.report(KindAuthFailures, s.Addr, fmt.Sprintf("%s reports repeated authentication failures: %d in the last minute.", subject, s.Trend.BadLogins)).
			advise("The source is an application, or a new replica with a wrong masterauth. To find its address", query(s.Addr, "ACL LOG 1"))
		return
	}
	f := ck.report(KindAuthFailures, s.Addr, fmt.Sprintf("%s reports repeated authentication failures from %s: %d in the last minute.", subject, from, s.Trend.BadLogins))
	hasSentinel, hasServer := ck.rolesOnHost(from)
	switch {
	case hasSentinel && hasServer:
		f.advise("An application, new replica or sentinel on that host has a wrong or missing password. To find the user", query(s.Addr, "ACL LOG 1"))
	case hasServer && len(ck.f.Config.Roster.Processes) > 0: // vedette apply has installed no sentinel there
		f.advise("An application or replica on that host has a wrong or missing password. To find the user", query(s.Addr, "ACL LOG 1"))
	case hasServer:
		f.instruct("A sentinel or application on that host has a wrong or missing password. For a sentinel", cliCommand(net.JoinHostPort(from, ck.sentinelPort()), "SENTINEL SET "+ck.name()+" auth-pass PASSWORD"))
	default:
		f.instruct("A new replica or application on that host has a wrong or missing password. For a replica", cliCommand(net.JoinHostPort(from, portOf(s.Addr)), "CONFIG SET masterauth PASSWORD"))
	}
}

// authFailureHost returns the source host of the last authentication failure, or "" if the server does
// not report it.
func authFailureHost(s *topology.Server) string {
	if net.ParseIP(s.Info.AuthFailureHost).IsLoopback() {
		return hostOf(s.Addr)
	}
	return s.Info.AuthFailureHost
}

// rolesOnHost reports whether host runs a sentinel, and whether it runs a server of the replica set.
func (ck *checker) rolesOnHost(host string) (sentinel, server bool) {
	sentinel = slices.ContainsFunc(ck.f.Sentinels, func(s topology.Sentinel) bool { return hostOf(s.Addr) == host })
	server = slices.ContainsFunc(ck.f.Replicas, func(s topology.Server) bool { return hostOf(s.Addr) == host })
	return sentinel, server || hostOf(ck.f.Master.Addr) == host
}

// checkReplication checks a replica's upstream address, link state and lag.
func (ck *checker) checkReplication(s *topology.Server, subject string) {
	m := &ck.f.Master
	link, listed := m.Info.ReplicaLinks[s.Addr]
	lag, _ := info.Lag(m.Info.MasterOffset, link.Offset)
	switch {
	case s.Parked(): // by a running failover
	case s.MovedTo != "":
		f := ck.report(KindOtherSet, s.Addr, fmt.Sprintf("%s replicates from %s, the master of another replica set, %s.", subject, s.Follows, s.MovedTo)).
			impact(fmt.Sprintf("It no longer has the data of %s and cannot be promoted.", ck.f.Name))
		ck.adviseForeign(f, "Only if "+s.MovedTo+" does not need it, move it back", ck.repointCommands(s.Addr)...)
	case s.Follows != "" && s.Follows != m.Addr && s.Role == "slave" && (!s.LinkUp || s.Unfit == "follows another history") && ck.isForeign(s.Follows):
		ck.reportWrongMaster(s, subject)
	case s.Info.Guard == GuardRefusing: // checkGuard reports why the link is down
	// Checked before Syncing, because an incompatible replica keeps retrying the full sync.
	case !s.LinkUp && ck.checkIncompatible(s.Addr, s.Info.LinkError, subject):
	case s.Syncing:
		f := ck.report(KindSyncing, s.Addr, subject+" is performing a full sync.").advise("Wait for the sync to complete.")
		if p := s.Info.Progress(); p.Done > 0 {
			f.impact("It has received " + p.Amount() + ", and loads the data next.")
		}
	case !s.LinkUp && listed && !link.Online && s.Info.LinkError == "" && m.Up:
		ck.report(KindSyncing, s.Addr, subject+" is waiting for the master to start a full sync.").advise("Wait for the sync to complete.")
	case !s.LinkUp && s.LinkDown != 0 && m.Up && !m.Down:
		ck.reportLinkDown(s, subject)
	case listed && link.Online && link.AckAge > maxAckAge:
		ck.report(KindNoAcks, s.Addr, fmt.Sprintf("The master has received no acknowledgment from the replica %s for %s.", s.Addr, human.Duration(link.AckAge))).
			advise("Check the replica's load and its network path to the master.")
	case slices.ContainsFunc(m.Info.NoLoss.Lagging, func(c info.Copy) bool { return c.ID == s.CopyID }):
		ck.report(KindLag, s.Addr, subject+" has fallen behind its master, and is not in the in-sync set.").
			impact("Writes do not wait for it.").
			advise("Check the replica's load and the bandwidth of its link to the master. It rejoins automatically once it has caught up.")
	case s.Async: // see checkSites
	case s.LinkUp && s.Lag >= maxLag, !s.LagKnown && listed && link.Online && lag > maxLagBytes:
		behind := human.Size(lag)
		if s.LagKnown {
			behind = "at least " + human.Duration(s.Lag)
		}
		f := ck.report(KindLag, s.Addr, fmt.Sprintf("%s is %s behind its master.", subject, behind)).
			advise("Check the replica's load and its network path to the master.")
		if ck.f.Next == s.Addr || ck.f.Next == "" {
			f.impact("If the master fails now, those writes will be lost.")
		} else {
			f.impact("Reads from this replica are stale.")
		}
	}
	if s.Diverged() {
		ck.reportDiverged(s, subject)
	}
	if s.Info.Writable {
		ck.report(KindWritableReplica, s.Addr, subject+" accepts client writes, which never reach the master.").instruct("If this is not intended", ck.setCommand(s.Addr, "replica-read-only", "yes"))
	}
}

// reportWrongMaster reports a replica that was pointed to a server outside the replica set.
func (ck *checker) reportWrongMaster(s *topology.Server, subject string) {
	f := ck.report(KindWrongMaster, s.Addr, fmt.Sprintf("%s replicates from %s, which is not the master.", subject, s.Follows)).
		instruct("If this is intended, remove it with SENTINEL RESET "+ck.name()+". Otherwise, move it back now"+replacesData, ck.repointCommands(s.Addr)...)
	if s.BackIn > 0 {
		f.impact("The sentinels will point it back to the master in " + human.Duration(s.BackIn) + ".")
	}
}

// isForeign reports whether addr is not the address of a known replica.
func (ck *checker) isForeign(addr string) bool {
	for i := range ck.f.Replicas {
		if ck.f.Replicas[i].Addr == addr {
			return false
		}
	}
	return true
}

// checkMasterCert reports whether a replica's link is down because it rejects the master's TLS
// certificate. If so, it attributes the finding to the master.
func (ck *checker) checkMasterCert(s *topology.Server, subject string) bool {
	if !strings.Contains(s.Info.LinkError, "its TLS certificate") || ck.f.Master.Addr == s.Addr {
		return false
	}
	text := subject + " cannot replicate from it as a result."
	for _, f := range ck.found {
		if f.About == ck.f.Master.Addr && f.Is(KindCertificateSoon, KindCertificate) {
			f.reclassify(KindCertificate)
			f.impact(text)
			f.covers = append(f.covers, s.Addr)
			return true
		}
	}
	f := ck.reportCertError(ck.f.Master.Addr, "The master "+ck.f.Master.Addr, s.Info.LinkError)
	f.covers = append(f.covers, s.Addr)
	f.Cause = fmt.Sprintf("%s cannot verify the master %s: %s.", subject, ck.f.Master.Addr, strings.TrimRight(s.Info.LinkError, "."))
	return true
}

// checkIncompatible adds a finding and returns true if linkError shows that the replica cannot load its
// master's snapshot or apply its replication stream.
func (ck *checker) checkIncompatible(addr, linkError, subject string) bool {
	if !strings.HasPrefix(linkError, info.SnapshotUnreadable) && !strings.HasPrefix(linkError, info.StreamUnusable) {
		return false
	}
	ck.report(KindIncompatible, addr, fmt.Sprintf("%s does not replicate: %s.", subject, strings.TrimRight(linkError, "."))).
		impact("It retries with exponential backoff, and each attempt costs the master a snapshot.").
		advise("Fix the cause. `vedette migrate check` lists the unsupported data and features on a master.")
	return true
}

// reportLinkDown reports a replica that is disconnected from a healthy master.
func (ck *checker) reportLinkDown(s *topology.Server, subject string) {
	if ck.checkMasterCert(s, subject) || ck.checkIncompatible(s.Addr, s.Info.LinkError, subject) {
		return
	}
	since := "."
	if s.LinkDown >= time.Second {
		since = " for " + human.Duration(s.LinkDown) + "."
	}
	f := ck.report(KindLinkDown, s.Addr, subject+" has been disconnected from its master"+since)
	if f.peer = ck.f.Master.Addr; since == "." {
		f.Cause = subject + " is disconnected from its master."
	}
	switch reason := s.Info.LinkError; {
	case isCredentialError(reason):
		f.reclassify(KindMasterAuth)
		f.Cause = fmt.Sprintf("%s cannot authenticate with its master: masterauth is wrong or missing (%s).", subject, reason)
		f.instruct("Set the master's password on the replica", ck.masterAuthCommand(s.Addr))
	case strings.Contains(reason, info.SyncPostponed):
		f.impact("It keeps falling behind, so the master postpones its next full sync. Writes do not wait for it.").
			advise("Check the replica's load and the bandwidth of its link to the master.")
	case reason == "" && ck.f.Master.Trend.BadLogins >= authFailuresWarn:
		f.reclassify(KindMasterAuth)
		f.Cause = subject + " cannot authenticate with its master, which reports repeated authentication failures: masterauth is wrong or missing."
		f.instruct("Set the master's password on the replica", ck.masterAuthCommand(s.Addr))
	case reason != "":
		f.Cause += " Reason: " + strings.TrimRight(reason, ".") + "."
		f.advise("Check the network between them, and the replica's log file.")
	default:
		f.advise("Check the network between them, and the replica's log file, also for a rejected masterauth.")
	}
}
