package diagnosis

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file is the part of the catalog that says which finding explains which. The first matching rule applies.

// A rule relates causes to effects within a scope.
type rule struct {
	cause  func(*Finding) bool
	scope  func(cause, effect *Finding) bool
	effect func(*Finding) bool
}

// restatements lists the effects that say nothing new. They become evidence for a cause that is at least as severe,
// and appear nowhere else.
func restatements() []rule {
	slow := faults(KindClientPause, KindDiskHung, KindDiskSlow, KindSlowCommands, KindSlowReplica, KindOverload, KindStalls, KindSlow, KindNetwork)
	return []rule{
		{faults(KindPartitioned, KindSentinelDisk), covered, anything},
		{faults(KindHostDown), covered, faults(KindUnresponsive, KindSentinelUnresponsive, KindClockSkew, KindCertificateSoon)},
		{faults(KindNoMajority), covered, faults(KindSentinelRefused, KindSentinelUnresponsive)},
		{faults(KindClockSkew), covered, faults(KindClockSkew)},
		{faults(KindDiskSlow), covered, faults(KindDiskSlow)},
		{faults(KindFullSyncLoop), sameProcess, faults(KindSlowReaders, KindLinkBreaks, KindSyncing, KindLinkDown)},
		{faults(KindMemoryFull), sameProcess, faults(KindMemorySoon)},
		{faults(KindClientPause), sameProcess, faults(KindUnresponsive)},
		{slow, sameProcess, func(f *Finding) bool { return f.brief || f.Is(KindFlapping) }},
		{faults(KindWrongServer, KindDNS, KindSlowConnections, KindNoConnections, KindPartialPartition), sameProcess, faults(KindFlapping)},
		{faults(KindExited), sameProcess, faults(KindProxyGone)},
		{faults(KindWritesFail), sameTopic, signals("NOPERM")},
		{anything, changesSetting, faults(KindDrift)},

		{faults(KindMasterAuth, KindPassword, KindSentinelDeniesPeer, KindForming), sameSet, signals("WRONGPASS", "NOAUTH")},
		{faults(KindCertificate, KindTLSMismatch, KindSentinelCertificate, KindSentinelTLSMismatch), sameSet, signals(info.SignalHandshake)},
		{faults(KindProtectedMode, KindNoConnections), sameSet, signals(info.SignalConnection)},
		{faults(KindFullSyncLoop), sameSet, signals(info.SignalOutputBuffer)},
		{faults(KindClientsFull), sameProcess, signals(info.SignalMaxClients, info.SignalClientConnections)},
		{signals(info.SignalClientConnections), sameProcess, faults(KindConnectionsRejected)},
		{faults(KindMemoryFull), sameProcess, signals("OOM")},
		{faults(KindQuarantine), anywhere, signals(quarantine.ErrorPrefix)},
		{faults(KindDiskFull), sameSet, signals("MISCONF")},
		{signals("NOAUTH"), sameProcess, signals("NOAUTH")}, // the handshake of a client whose commands are refused too
		{func(f *Finding) bool { return f.isMalfunction() && !f.kind().has(shared) }, sameSet, signals("NOREPLICAS", "MASTERDOWN", "CLUSTERDOWN", "LOADING")},
		{(*Finding).isMalfunction, sameProcess, isUnspecific},
		{isOutage, sameSet, func(f *Finding) bool { return isUnspecific(f) && f.signal.Class != info.SignalRefusal || isWait(f) }},
		{signals(info.SignalFlush, info.SignalEviction), sameProcess, signals(info.SignalMissRate)},
		{faults(KindSlowReaders), sameSet, signals(info.SignalSlowReader)},
		{faults(KindNetwork, KindHostDown, KindProxyPort, KindNoConnections, KindSlowConnections, KindDNS), sameHost, faults(KindClientsAffected)},
		{faults(KindClientPause, KindBusy, KindDiskHung, KindWritesFail, KindProxy, KindFailover), sameSet, isWait},
		{func(f *Finding) bool { return f.kind().has(slowness) }, sameSet, isWait},
		{anything, sameTopic, func(f *Finding) bool { return f.signal != nil }},
	}
}

// explanations lists the effects that keep their place in JSON, metrics and alerts, but are shown under their cause.
func explanations() []rule {
	ended := faults(KindExited, KindRestartLoop, KindHostMemoryFull)
	disk := faults(KindDiskHung, KindDiskFull, KindDiskError, KindSentinelDisk, KindDiskSoon, KindFileLost, KindDiskSlow, KindSentinelDiskSlow)
	names, certificates := faults(KindDNS, KindUnresolved), faults(KindCertificate, KindSentinelCertificate, KindCertificateSoon)
	link := faults(KindNetwork, KindPartialPartition, KindMasterUnseen, KindUnresponsive, KindSentinelUnresponsive, KindNoConnections)
	replication := except(faults(KindLinkDown, KindSyncing, KindLoading, KindIneligible, KindNoAcks, KindLag, KindSlowReplica, KindNoSpareInSync,
		KindGuardWaiting, KindWrongRole, KindFlapping, KindPartialPartition, KindToolCannotReach), isExcludedBySetting)
	redundancy := faults(KindOneCopy, KindNoSpareInSync, KindWritesBlocked, KindFewReplicas, KindNoReplica, KindFailover, KindRepeatedFailovers,
		KindFailedAttempts, KindLinkBreaks)
	service := faults(KindProxy, KindProxyLink, KindProxyPort, KindWritesFail, KindClientsAffected, KindSlowConnections, KindToolCannotReach)
	return []rule{
		{faults(KindSiteDown), sameSet, faults(KindHostDown, KindUnresponsive, KindSentinelUnresponsive, KindNoMajority, KindWritesBlocked, KindIneligible)},
		{faults(KindProxyMissing, KindProxyGone), sameHost, faults(KindProxyGone, KindClientsAffected)},
		{faults(KindHostDown), sameHost, anything},
		{names, anywhere, either(service, mention("resolve", "lookup ", "DNS"))},
		{faults(KindClockSkew), sameHost, certificates},
		{except(certificates, mention("that expires")), anywhere, mention("certificate")},
		{func(f *Finding) bool { return f.rootCause && f.Is(KindNextStart) }, sameHost, disk},
		{disk, sameHost, either(disk, mention("disk", "no space", "read-only file system", "input/output error"))},
		{disk, sameSet, faults(KindNotSaved)},
		{faults(KindDiskFull), sameSet, faults(KindWritesFail)},
		{ended, sameProcess, either(ended, faults(KindRefused, KindUnresponsive, KindProxyMissing), signals(info.SignalLastExit))},
		{func(f *Finding) bool {
			return f.rootCause && !f.Is(KindNextStart) && f.process.role == topology.RoleServer
		}, sameSet,
			either(ended, replication, redundancy, faults(KindNoMaxmemory))},
		{faults(KindStalls, KindSlow), sameHost, faults(KindSentinelSlow, KindTilt, KindSlowConnections, KindDiskSlow, KindSentinelDiskSlow, KindFlapping)},
		{func(f *Finding) bool { return f.Is(KindProxyLink) && f.Health > Healthy }, sameHost, either(link, replication)},
		{link, sameHost, either(link, service, replication, faults(KindSlow, KindSentinelSlow, KindSentinelPartitioned), signals(info.SignalPacketLoss))},
		{faults(KindRefused, KindSentinelRefused), sameHost, faults(KindSentinelRefused, KindProxyPort)},
		{isOfServer, sameProcess, replication},
		{except(isOfServer, isOfStandby), sameSet, func(f *Finding) bool { return f.About == "" && redundancy(f) }},
		{either(isOutage, faults(KindBusy, KindSlowCommands, KindClientPause, KindClientsFull)), sameSet, either(replication, service, faults(KindConnectionsRejected))},
		{faults(KindHostDown, KindExited, KindSentinelDisk, KindSentinelCertificate, KindSentinelDeniesPeer, KindSentinelTLSMismatch),
			func(cause, effect *Finding) bool { return sameHost(effect, cause) }, faults(KindNoMajority)},
		{faults(KindNoMajority), anywhere, faults(KindSentinelPartitioned, KindWritesBlocked, KindGuardWaiting)},
		{func(f *Finding) bool { return f.process.role == topology.RoleBackup && !f.Is(KindBackupStale) }, anywhere, faults(KindBackupStale)},
		{faults(KindAwaitingServer), sameSet, faults(KindGuardWaiting)},
		{faults(KindSignal), sameError, faults(KindSignal, KindNextStart)},
		{faults(KindConnectionsRejected), sameSet, service},
		{signals("WRONGPASS"), sameProcess, signals("NOAUTH")},
		{faults(KindAuthFailures), sameSet, faults(KindNoReplica)},
		{except(anything, faults(KindSiteDown, KindSiteUnconfirmed)), sameFault, anything}, // each set is promoted or confirmed with its own command
	}
}

func anything(*Finding) bool   { return true }
func isOutage(f *Finding) bool { return f.Health >= Down }

func faults(kinds ...Kind) func(*Finding) bool {
	return func(f *Finding) bool { return f.hasFault(kinds...) }
}

func signals(names ...string) func(*Finding) bool {
	return func(f *Finding) bool { return f.signal != nil && slices.Contains(names, f.signal.Name) }
}

// mention matches the findings that quote an error with one of the words.
func mention(words ...string) func(*Finding) bool {
	return func(f *Finding) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(f.Cause, w) })
	}
}

func either(matches ...func(*Finding) bool) func(*Finding) bool {
	return func(f *Finding) bool {
		return slices.ContainsFunc(matches, func(match func(*Finding) bool) bool { return match(f) })
	}
}

func except(match, exception func(*Finding) bool) func(*Finding) bool {
	return func(f *Finding) bool { return match(f) && !exception(f) }
}

// isOfStandby reports whether f is about a distant standby for which no write waits.
func isOfStandby(f *Finding) bool {
	s := f.process.server
	return s != nil && s.Async && !s.HadAll
}

// isExcludedBySetting reports whether f is about a replica whose promotion a setting forbids. No fault explains that,
// and its remedy can end an outage.
func isExcludedBySetting(f *Finding) bool {
	s := f.process.server
	return f.hasFault(KindIneligible) && s != nil && (s.Unfit == topology.UnfitZone || s.Unfit == "priority 0")
}

// isOfServer reports whether f is about a data server that does not do its work, or does it slowly.
func isOfServer(f *Finding) bool {
	return f.signal == nil && f.Health > Healthy && !f.kind().has(outlook) && f.process.server != nil
}

// isUnspecific reports whether f is a signal that any fault of its process can cause.
func isUnspecific(f *Finding) bool {
	return f.signal != nil && f.Is(KindSignal, KindRefusals, KindWritesToReplica) && !signals("NOPERM", info.SignalHandshake, info.SignalConnection,
		info.SignalLastExit, info.SignalUnknownCommand, info.SignalProtocol, info.SignalQueryBuffer, info.SignalEvicted,
		info.SignalClientKill, info.SignalPacketLoss, info.SignalFailingCommand, info.SignalIdleTimeout, info.SignalFlush, info.SignalEviction,
		info.SignalUnixSocket, info.SignalMissRate, info.SignalUnexpectedTLS, info.SignalConntrack, info.SignalOwnPort)(f)
}

// isWait reports whether f says only that clients wait.
func isWait(f *Finding) bool {
	return signals(info.SignalSlowReplies, info.SignalClientTimeout)(f) && f.signal.Text != info.LeftBlocked
}

func anywhere(_, _ *Finding) bool { return true }
func covered(cause, effect *Finding) bool {
	return effect.About != "" && slices.Contains(cause.covers, effect.About)
}

func sameSet(cause, effect *Finding) bool {
	return cause.Master == effect.Master || cause.Master == "" || effect.Master == ""
}

func sameProcess(cause, effect *Finding) bool {
	return effect.About != "" && cause.About == effect.About || covered(cause, effect)
}

// sameHost also matches an effect on a link that ends on the host of the cause.
func sameHost(cause, effect *Finding) bool {
	isEnd := func(addr string) bool {
		host := hostOf(addr)
		return host != "" && (host == hostOf(effect.About) || host == hostOf(effect.peer) || host == hostOf(effect.process.addr))
	}
	return isEnd(cause.About) || isEnd(cause.process.addr) || slices.ContainsFunc(cause.covers, isEnd)
}

func sameTopic(cause, effect *Finding) bool { return cause.topic != "" && cause.topic == effect.topic }

// sameFault matches one fault in several processes or replica sets.
func sameFault(cause, effect *Finding) bool {
	return effect.hasFault(cause.fault) && (cause.topic == effect.topic || cause.Is(KindNotEnabled) || cause.Is(KindNextStart) && sameHost(cause, effect))
}

// changesSetting reports whether the remedy of a cause replaces, on all servers, the value that has drifted.
func changesSetting(cause, drift *Finding) bool {
	return !cause.Is(KindDrift) && strings.Contains(cause.Advice, "vedette config set "+drift.topic+" ")
}

// sameError matches the messages from one host that end with the same system error.
func sameError(cause, effect *Finding) bool {
	i := strings.LastIndex(cause.Cause, ": ")
	return i >= 0 && sameHost(cause, effect) && strings.HasSuffix(effect.Cause, cause.Cause[i:])
}
