package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Findings about servers whose data is older or newer than the set's, or has diverged from it.

// Values of [Info.Guard], a server's protection against data loss after a master restart, that need
// attention. The others are "off" and "on".
const (
	GuardWaiting     = "waiting"     // a master accepts no writes until a sentinel confirms it
	GuardUnconfirmed = "unconfirmed" // a master accepts writes because confirmation timed out
	GuardRefusing    = "refusing"    // a replica keeps data that its master lacks
)

// acceptDataCommand returns the shell command that makes the dataset at addr authoritative.
func (ck *checker) acceptDataCommand(addr string) string {
	return ck.sentinelCommand("ACCEPT-DATA %s %s %s", ck.name(), shellquote.Quote(hostOf(addr)), portOf(addr))
}

// keepMasterAdvice explains how to keep a master that restarted with older data.
func (ck *checker) keepMasterAdvice() string {
	return "To keep the master's data and discard newer writes: " + ck.acceptDataCommand(ck.f.Master.Addr) + "."
}

// checkAwaited reports the servers whose possibly newer data the sentinels are waiting for, unless the
// master's finding already lists them.
func (ck *checker) checkAwaited() {
	if len(ck.f.Awaited) == 0 {
		return
	}
	text := ck.awaitedText()
	if master := ck.findingFor(ck.f.Master.Addr); master == nil || !strings.Contains(master.Consequence, text) {
		ck.report(KindAwaitingServer, "", text).advise(ck.awaitedAdvice())
	}
}

func (ck *checker) awaitedText() string {
	text := "The sentinels wait for " + human.List(ck.f.Awaited) + ", which may have newer data."
	for _, r := range ck.f.Replicas {
		if r.Unfit == "priority 0" && slices.Contains(ck.f.Awaited, r.Addr) {
			text += " " + r.Addr + " is running, but has replica-priority 0."
		}
	}
	switch {
	case ck.f.AwaitedFor <= 0:
		return text + " They continue only when that data is available or an operator decides."
	// Omit the remaining wait time, because no failover could start when it ends.
	case ck.f.Suppressed() || ck.f.Undecided.Code != "":
		return text
	}
	return text + " In " + human.Duration(ck.f.AwaitedFor) + " they continue without that data."
}

func (ck *checker) awaitedAdvice() string {
	advice := ck.recoveryAdvice(ck.f.Awaited[0]) + " If that data cannot be recovered, "
	if ck.f.Careless {
		advice += "promote the best available replica: " + ck.toolCommand("failover", "--accept-data-loss") + ". Or "
	}
	return advice + "choose the server whose data to keep: " + ck.acceptDataCommand("HOST:PORT")
}

// recoveryAdvice says how to recover the server at addr, whose possibly newer data the sentinels are
// waiting for.
func (ck *checker) recoveryAdvice(addr string) string {
	servers := append([]topology.Server{ck.f.Master}, ck.f.Replicas...)
	var s topology.Server // a server that is no longer listed counts as unreachable
	if i := slices.IndexFunc(servers, func(s topology.Server) bool { return s.Addr == addr }); i >= 0 {
		s = servers[i]
	}
	switch {
	case s.Trouble == "loading" || s.Up && s.Info.Loading:
		return "Wait until " + addr + " has loaded its data."
	case s.Trouble == "refused":
		return "Start " + addr + "."
	case !s.Up || s.Trouble == "silent":
		return "Start " + addr + ", or restore the connection to it."
	case s.Unfit == "priority 0":
		return "Allow " + addr + " to be promoted: " + cliCommand(addr, "CONFIG SET replica-priority 100") + "."
	case s.Standby():
		return "Promote the standby replica " + addr + ": " + ck.toolCommand("failover", "--to", addr) + "."
	case s.Unfit != "":
		return "Check " + addr + ": " + s.WhyUnfit() + "."
	}
	return "Check the log file of " + addr + "."
}

// checkGuard reports a master that no sentinel has confirmed since it started, or a replica that
// refuses to sync because its master lacks some of its data.
func (ck *checker) checkGuard(s *topology.Server, subject string) {
	switch s.Info.Guard {
	case GuardWaiting:
		ck.report(KindGuardWaiting, s.Addr, subject+" accepts no writes until a sentinel confirms its role.").
			advise("If this persists, check that a majority of the sentinels is running and can reach all servers of the replica set.")
	case GuardUnconfirmed:
		ck.report(KindGuardUnconfirmed, s.Addr, subject+" accepts writes although no sentinel has confirmed its role since it started.").
			impact("Another server may have newer data.").advise("Check that a majority of the sentinels is running and can reach it.")
	case GuardRefusing:
		ck.report(KindGuardRefusing, s.Addr, subject+" refuses to synchronize: it has data that its master lacks.").advise(ck.refusingAdvice(s))
	}
}

func (ck *checker) refusingAdvice(s *topology.Server) string {
	switch {
	case ck.f.Name == "":
		return "Keep it running. Run vedette status to see the recovery options."
	case ck.f.Master.Down || ck.f.Running != nil:
		return "Keep it running: it may have the newest data in the replica set."
	}
	return "If this persists, choose which data to keep. The replica's: " + ck.acceptDataCommand(s.Addr) + ". The master's, which replaces the replica's: " + strings.Join(ck.repointCommands(s.Addr), "; ")
}

const resyncsByItself = "It resynchronizes automatically, with backoff. If this recurs, stop using the commands named in its log file, or install the master's version."

func divergedText(subject string, i *Info) string {
	if n := topology.FailedWrites(i); n > 0 {
		return fmt.Sprintf("%s could not execute %s from its master, so its data has diverged.", subject, plural.Count(int(n), "command"))
	}
	return subject + " has diverged from its master."
}

// reportDiverged reports a replica for which [topology.Server.Diverged] is true.
func (ck *checker) reportDiverged(s *topology.Server, subject string) {
	f := ck.report(KindDiverged, s.Addr, divergedText(subject, &s.Info))
	switch {
	case ck.f.Master.Down:
		f.advise("Its log file lists the commands. Do not resynchronize it until the replica set has a working master.")
	case s.Info.Guard != "":
		f.advise(resyncsByItself)
	// an older Vedette replica, which does not resynchronize automatically after diverging
	case s.Info.Vedette || s.Info.SkippedCommands > 0:
		f.instruct("Its log file names the commands. Install the master's version, then force a full sync", ck.resyncCommands(s.Addr)...)
	default:
		f.instruct("Fix the cause shown in its log file, such as unsupported JSON keys. Then force a full sync and reset unexpected_error_replies",
			append(ck.fullSyncCommands(s.Addr), cliCommand(s.Addr, "CONFIG RESETSTAT"))...)
	}
}

// fullSyncCommands returns the shell commands that force a full sync of a Redis or Valkey replica. The
// transaction keeps sentinels and clients from seeing it as a master.
func (ck *checker) fullSyncCommands(addr string) []string {
	if ck.clustered() {
		return ck.resyncCommands(addr)
	}
	follow := shellquote.Quote("REPLICAOF " + hostOf(ck.f.Master.Addr) + " " + portOf(ck.f.Master.Addr))
	return []string{`printf '%s\n' MULTI 'REPLICAOF NO ONE' ` + follow + " EXEC | " + strings.TrimSpace(cliCommand(addr, ""))}
}
