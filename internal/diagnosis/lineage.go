package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Findings about servers whose data is older or newer than the set's, or has diverged from it.

// Values of [Info.Guard] that need attention. The others are "off" and "on".
const (
	GuardWaiting     = "waiting"     // a master accepts no writes until a sentinel confirms it
	GuardUnconfirmed = "unconfirmed" // a master serves because that wait timed out
	GuardRefusing    = "refusing"    // a replica keeps data that its master lacks
)

// Values of [Server.Unfit] that result from comparing datasets.
const (
	UnfitBehind     = "lacks newer writes"
	UnfitDiverged   = "diverged from its master"
	UnfitNoNewer    = "no newer than the master"
	UnfitUnverified = "restarted and not verified"
)

// rolledBack reports whether a master restarted with older data, or with none.
func (s *Server) rolledBack() bool { return s.Trouble == "stale" || s.Trouble == "empty" }

// Diverged reports whether a replica failed or skipped a write of its master.
func (s *Server) Diverged() bool { return s.Unfit == UnfitDiverged || failedWrites(&s.Info) > 0 }

// failedWrites returns how many commands of its master a replica could not execute.
func failedWrites(i *Info) int64 {
	if i.Vedette || i.SkippedCommands > 0 {
		return i.SkippedCommands
	}
	return i.UnexpectedErrors
}

// acceptData returns the command that makes the data of the server at addr win.
func (j *judge) acceptData(addr string) string {
	return j.sentinel("ACCEPT-DATA %s %s %s", j.name(), ShellWord(hostOf(addr)), portOf(addr))
}

// keepMasterAdvice is the way to keep a rolled-back master. Commands that choose between datasets appear
// only in the advice: [Finding.Commands] are steps to run in order, not alternatives.
func (j *judge) keepMasterAdvice() string {
	return "To keep the master's data and discard newer writes: " + j.acceptData(j.f.Master.Addr) + "."
}

// awaited names the awaited servers, unless the finding about the master already does.
func (j *judge) awaited() {
	if len(j.f.Awaited) == 0 {
		return
	}
	text := j.awaitedText()
	if master := j.about(j.f.Master.Addr); master == nil || !strings.Contains(master.Consequence, text) {
		j.say("awaited", "", text).help(j.awaitedAdvice())
	}
}

func (j *judge) awaitedText() string {
	text := "The sentinels wait for " + list(j.f.Awaited) + ", which may have newer data."
	for _, r := range j.f.Replicas {
		if r.Unfit == "priority 0" && slices.Contains(j.f.Awaited, r.Addr) {
			text += " " + r.Addr + " is running, but has replica-priority 0."
		}
	}
	switch {
	case j.f.AwaitedFor <= 0:
		return text + " They continue only when that data is available or an operator decides."
	case j.f.onHold() || j.f.Undecided.Code != "": // the timeout alone would not end the wait
		return text
	}
	return text + " In " + Span(j.f.AwaitedFor) + " they continue without that data."
}

func (j *judge) awaitedAdvice() string {
	advice := j.recoveryAdvice(j.f.Awaited[0]) + " If that data cannot be recovered, "
	if j.f.Careless {
		advice += "promote the best available replica: " + j.tool("failover", "--accept-data-loss") + ". Or "
	}
	return advice + "choose the master or replica whose data wins: " + j.acceptData("HOST:PORT")
}

// recoveryAdvice says how to make the data of an awaited server available.
func (j *judge) recoveryAdvice(addr string) string {
	servers := append([]Server{j.f.Master}, j.f.Replicas...)
	var s Server // a server that is no longer listed counts as unreachable
	if i := slices.IndexFunc(servers, func(s Server) bool { return s.Addr == addr }); i >= 0 {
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
		return "Allow " + addr + " to be promoted: " + at(addr, "CONFIG SET replica-priority 100") + "."
	case s.Unfit != "":
		return "Check " + addr + ": " + s.WhyUnfit() + "."
	}
	return "Check the log file of " + addr + "."
}

// guard reports the state of the startup gate of a master, or of the guard of a replica.
func (j *judge) guard(s *Server, who string) {
	switch s.Info.Guard {
	case GuardWaiting:
		j.say("guard-waiting", s.Addr, who+" accepts no writes until a sentinel confirms its role.").
			help("If this lasts, check that a majority of the sentinels is running and can reach all servers of the set.")
	case GuardUnconfirmed:
		j.say("guard-unconfirmed", s.Addr, who+" accepts writes although no sentinel has confirmed its role since it started.").
			so("Another server may have newer data.").help("Check that a majority of the sentinels is running and can reach it.")
	case GuardRefusing:
		j.say("guard-refusing", s.Addr, who+" refuses to synchronize: it has data that its master lacks.").help(j.refusingAdvice(s))
	}
}

func (j *judge) refusingAdvice(s *Server) string {
	switch {
	case j.f.Name == "":
		return "Keep it running. vedette status shows the options for its set."
	case j.f.Master.Down || j.f.Running != nil:
		return "Keep it running: it may have the newest data of the set."
	}
	return "If this lasts, choose which data wins. The replica's: " + j.acceptData(s.Addr) + ". The master's: " + strings.Join(j.comeBack(s.Addr), "; ")
}

// diverged reports a replica for which [Server.Diverged] holds.
func (j *judge) diverged(s *Server, who string) {
	f := j.say("differs", s.Addr, who+" has diverged from its master.")
	if n := failedWrites(&s.Info); n > 0 {
		f.Cause = fmt.Sprintf("%s could not execute %s of its master: its data differ.", who, plural.Count(int(n), "command"))
	}
	switch {
	case j.f.Master.Down:
		f.help("Its log file names the commands. Do not resynchronize it until the set has a working master.")
	case s.Info.Guard != "":
		f.help("It resynchronizes automatically, with backoff. If this recurs, stop using the commands named in its log file, or install the master's version.")
	case s.Info.Vedette || s.Info.SkippedCommands > 0: // a version that does not resynchronize automatically
		f.help("Its log file names the commands. Install the master's version, then force a full sync", j.anew(s.Addr)...)
	default:
		f.help("Remove the cause named in its log file, such as JSON keys that it cannot hold. Then force a full sync, and reset unexpected_error_replies",
			append(j.fullSync(s.Addr), at(s.Addr, "CONFIG RESETSTAT"))...)
	}
}

// fullSync returns the commands that force a full sync of a Redis or Valkey replica. The transaction
// keeps sentinels and clients from seeing it as a master.
func (j *judge) fullSync(addr string) []string {
	if j.clustered() {
		return j.anew(addr)
	}
	follow := ShellWord("REPLICAOF " + hostOf(j.f.Master.Addr) + " " + portOf(j.f.Master.Addr))
	return []string{`printf '%s\n' MULTI 'REPLICAOF NO ONE' ` + follow + " EXEC | " + strings.TrimSpace(at(addr, ""))}
}
