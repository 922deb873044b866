package diagnosis

import (
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// OtherProtocol is the [topology.Server.Text] of a server whose replies are not RESP. It must not change,
// because other Vedette versions match on it.
const OtherProtocol = "it does not speak Redis's protocol"

// checkAvailability reports why a server is unavailable, or returns nil if it is available. It adds at
// most one finding, since any others would be symptoms.
func (ck *checker) checkAvailability(s *topology.Server, subject string) *Finding {
	if f := ck.checkDeployment(s, subject); f != nil {
		return f
	}
	if s.Info.Damage != "" && s.Up && s.Silent < topology.UnresponsiveAfter {
		return ck.reportDamage(s, subject)
	}
	if f := ck.checkVerdict(s, subject); f != nil {
		return f
	}
	if f := ck.checkStuck(s, subject); f != nil {
		return f
	}
	if f := ck.checkErrors(s, subject); f != nil {
		return f
	}
	if s.Trouble == "loading" || s.Info.Loading && s.Up {
		f := ck.report(KindLoading, s.Addr, subject+" is loading its data.").advise("Wait for loading to complete.")
		if s.Info.LoadingLeft > 0 {
			f.impact("Estimated time remaining: " + human.Duration(s.Info.LoadingLeft) + ".")
		}
		return f
	}
	if f := ck.checkRole(s, subject); f != nil {
		return f
	}
	if s.Down || s.Silent >= topology.UnresponsiveAfter || s.Trouble == "silent" {
		return ck.reportUnresponsive(s, subject)
	}
	return nil
}

// checkErrors reports a server's connection error or error reply. It returns nil if there is none.
func (ck *checker) checkErrors(s *topology.Server, subject string) *Finding {
	text := s.Text
	switch s.Trouble {
	case "refused":
		if strings.HasSuffix(s.Addr, ":0") {
			return ck.report(KindRefused, s.Addr, subject+" has no port, so it is a tool such as vedette migrate run, and not a server.").
				advise("Once that has ended, send each sentinel SENTINEL RESET " + ck.name() + ", 30 s apart.")
		}
		f := ck.report(KindRefused, s.Addr, subject+" is not running: connection refused.").advise("Start it.")
		return ck.addCountdown(f, s, "unreachable")
	case "busy":
		kind := "SCRIPT"
		if strings.Contains(text, "FUNCTION KILL") {
			kind = "FUNCTION"
		}
		lastResort := "only SHUTDOWN NOSAVE stops it"
		if s.Addr == ck.f.Master.Addr {
			lastResort += ", which triggers a failover"
		}
		return ck.report(KindBusy, s.Addr, subject+" is blocked by a long-running script.").
			advise("Kill the script. If the reply is UNKILLABLE, it has already written data and "+lastResort, repairs(cliCommand(s.Addr, kind+" KILL")))
	case "denied":
		return ck.reportAccessDenied(s, subject)
	case "renamed_command":
		return ck.report(KindRenamedCommand, s.Addr, subject+" does not recognize PING or INFO: the command has been renamed.").
			instruct("Configure the new name on the sentinels", ck.sentinelCommand("SET %s rename-command PING NAME", ck.name()))
	case "unresolved":
		return ck.report(KindUnresolved, s.Addr, subject+" is unreachable: its host name does not resolve.").
			advise("Check DNS or /etc/hosts on the sentinels' hosts.")
	case "certificate":
		return ck.reportCertError(s.Addr, subject, text)
	case "no_connections":
		return ck.reportNoConnections(s, subject)
	case "disk_error":
		return ck.reportDiskFault(s, subject)
	}
	switch {
	case s.Info.Sentinel:
		return ck.reportWrongPort(s, subject+" is a sentinel, not a data server.")
	case text == OtherProtocol:
		return ck.reportWrongPort(s, subject+" is not a data server: another service is listening on this port.")
	case strings.Contains(text, "max number of clients"):
		return ck.report(KindClientsFull, s.Addr, subject+" accepts no more connections: maxclients is reached.").
			advise("Stop unneeded clients, then raise the limit", ck.raise(s.Addr, "maxclients", fmt.Sprint(max(10000, 2*s.Info.ClientsMax))))
	case strings.HasPrefix(text, "DENIED"):
		return ck.report(KindProtectedMode, s.Addr, subject+" rejects remote connections: protected-mode is on, and no password is set.").
			instruct("Set a password. Or, if its network is trusted, run on its host", cliCommand("127.0.0.1:"+portOf(s.Addr), "CONFIG SET protected-mode no"))
	case strings.Contains(text, "TLS"):
		return ck.report(KindTLSMismatch, s.Addr, subject+" is unreachable: "+text+".").
			advise("Enable TLS on both sides or neither: check tls-replication in sentinel.conf, and tls-port or port on the server.")
	case text != "":
		return ck.report(KindErrorReply, s.Addr, fmt.Sprintf("%s replies with an error: %s.", subject, strings.TrimRight(text, "."))).
			advise("Check its log file, and that the address is correct.")
	}
	return nil
}

// reportWrongPort reports an address at which something other than a data server is listening.
func (ck *checker) reportWrongPort(s *topology.Server, cause string) *Finding {
	f := ck.report(KindWrongPort, s.Addr, cause)
	if s.Addr != ck.f.Master.Addr {
		return f.instruct("If the server is permanently gone, remove it", ck.sentinelCommand("RESET %s", ck.name()))
	}
	return f.instruct("Monitor the correct address", ck.remonitorCommands()...)
}

// remonitorCommands returns the shell commands that monitor the replica set at a different address.
func (ck *checker) remonitorCommands() []string {
	return []string{ck.sentinelCommand("REMOVE %s", ck.monitoredName()), ck.sentinelCommand("MONITOR %s HOST 6379 %d", ck.monitoredName(), ck.f.Quorum)}
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

func (ck *checker) reportAccessDenied(s *topology.Server, subject string) *Finding {
	if strings.HasPrefix(s.Text, "NOPERM") {
		f := ck.report(KindPermission, s.Addr, fmt.Sprintf("%s denies a permission to the sentinels' ACL user: %s.", subject, strings.TrimRight(s.Text, ".")))
		if user, command := parseNoPerm(s.Text); command != "" {
			return f.instruct("Grant the permission", cliCommand(s.Addr, "ACL SETUSER "+shellquote.Quote(user)+" "+shellquote.Quote("+"+command)))
		}
		return f.advise("To find the denied command", query(s.Addr, "ACL LOG 1"))
	}
	cause := subject + " rejects the sentinels' credentials."
	if strings.HasPrefix(s.Text, "NOAUTH") {
		cause = subject + " requires a password, but the sentinels have none configured."
	}
	return ck.report(KindPassword, s.Addr, cause).
		instruct(ck.passwordAdvice(s), ck.broadcastCommands("SENTINEL SET "+ck.name()+" auth-pass PASSWORD")...)
}

// passwordAdvice introduces the command that sets auth-pass. One auth-pass serves the whole replica
// set, so changing it to suit one replica could lock the sentinels out of the master.
func (ck *checker) passwordAdvice(s *topology.Server) string {
	advice := "Set the password on any one sentinel (it applies to all, except those with auth-pass-file or auth-pass-env)"
	if ck.f.Undecided.Code == topology.Forming {
		advice = "Set the password on each sentinel, because they do not share settings until they form a cluster"
	}
	if m := &ck.f.Master; s.Addr != m.Addr && m.Trouble != "denied" {
		return "All servers of a replica set need the same password: change this replica's requirepass or ACL user to match the master's. " +
			"To use the replica's password instead, set requirepass and masterauth on every server, then " + human.LowerFirst(advice)
	}
	return advice
}

// parseNoPerm extracts the user and command from a NOPERM error. Before Redis 7.2 the error omits the
// user, so a placeholder is returned.
func parseNoPerm(text string) (user, command string) {
	subject, rest, _ := strings.Cut(text, " has no permissions to run the '")
	command, _, _ = strings.Cut(rest, "'")
	if _, name, ok := strings.Cut(subject, "User "); ok {
		return name, command
	}
	return "USER", command
}

// broadcastCommands returns the shell commands that apply a setting to all sentinels. One suffices once
// they have formed a cluster; until then, settings are not replicated.
func (ck *checker) broadcastCommands(command string) (commands []string) {
	if ck.f.Undecided.Code == topology.Forming {
		for i := range ck.f.Sentinels {
			if s := &ck.f.Sentinels[i]; s.Addr != "" {
				commands = append(commands, cliCommand(s.Addr, command))
			}
		}
	}
	if len(commands) == 0 {
		commands = []string{ck.sentinelCommand("%s", strings.TrimPrefix(command, "SENTINEL "))}
	}
	return commands
}

// reportCertError reports a TLS verification failure. text says which side's certificate was rejected.
func (ck *checker) reportCertError(addr, subject, text string) *Finding {
	if text == "" {
		text = "TLS certificate verification failed"
	}
	f := ck.report(KindCertificate, addr, subject+" is unreachable: "+text+".")
	if strings.Contains(text, "of this side") {
		return f.advise("Either the sentinels' tls-cert-file or its tls-ca-cert-file is wrong. Replace that file; no restart is needed.")
	}
	if strings.Contains(text, "untrusted CA") {
		return f.advise("Either its tls-cert-file or the sentinels' tls-ca-cert-file is wrong. Replace that file; no restart is needed.")
	}
	return f.advise("Replace its tls-cert-file and tls-key-file. No restart is needed." + renewalHint)
}

// checkRole reports a responsive server with the wrong identity, role or dataset.
func (ck *checker) checkRole(s *topology.Server, subject string) *Finding {
	switch {
	case s.OtherSet != "":
		f := ck.report(KindOtherSet, s.Addr, fmt.Sprintf("%s is the master of another replica set, %s. It will not be reconfigured.", subject, s.OtherSet))
		return ck.adviseForeign(f, "Only if the data of "+s.OtherSet+" is no longer needed, move it back", ck.addReplicaCommand(s.Addr))
	case s.Trouble == "stranger":
		f := ck.report(KindForeignServer, s.Addr, subject+" is gone: a foreign server has taken over its address, and will not be reconfigured.")
		return ck.adviseForeign(f, "Only if no other replica set or application uses that server, add it", ck.addReplicaCommand(s.Addr))
	case promotedWithoutMajority(ck.f, s):
		return reportPromotedWithoutMajority(ck, s, subject)
	case s.Raised > 0:
		return ck.report(KindManuallyPromoted, s.Addr, fmt.Sprintf("%s was promoted manually. It will be demoted in %s, and writes made to it will be lost.", subject, human.Duration(s.Raised))).
			instruct("To make it the master of the replica set", ck.toolCommand("failover", "--to", s.Addr))
	case s.Trouble == "empty" && ck.f.Voting == nil:
		return ck.report(KindEmptyRestart, s.Addr, subject+" restarted with an empty dataset.").advise("Start any server that still has the data. " + ck.keepMasterAdvice())
	case s.Trouble == "stale" && ck.f.Voting == nil:
		return ck.report(KindStaleMaster, s.Addr, subject+" restarted with older data than the replica set had.").advise("Start any server that has newer data. " + ck.keepMasterAdvice())
	case s.Addr == ck.f.Master.Addr && s.OutsideInSyncSet():
		return ck.report(KindMasterDown, s.Addr, subject+" responds, but may have lost acknowledged writes in a restart.").advise("Start any server that is still down.")
	case s.Parked(), s.Down && s.Addr == ck.f.Master.Addr && ck.f.Voting != nil:
		return ck.checkParked(s, subject)
	case s.Trouble == "wrong_role" && s.Info.SaveFailed == "nodes.conf": // it cannot persist a role change
		return ck.reportDiskFault(s, subject)
	case s.Trouble == "wrong_role":
		role := strings.Replace(s.Role, "slave", "replica", 1)
		if role == "" {
			role = "server with an unexpected role"
		}
		return ck.report(KindWrongRole, s.Addr, subject+" reports that it is a "+role+".").advise("The sentinels correct this automatically.")
	}
	return nil
}

func (ck *checker) reportUnresponsive(s *topology.Server, subject string) *Finding {
	since := ""
	if s.Silent >= topology.UnresponsiveAfter {
		since = " for " + human.Duration(s.Silent)
	}
	f := ck.report(KindUnresponsive, s.Addr, subject+" has not responded"+since+".")
	if f.brief = !s.Down && s.Silent < overdueAsSymptom; since == "" {
		f.Cause = subject + " is not responding."
	}
	if d := &ck.f.Detection; s.Addr == ck.f.Master.Addr && d.Command != "" {
		f.Cause += " It is busy with the command " + strings.ToUpper(d.Command) + "."
		return ck.addCountdown(f, s, "busy").advise("Once it responds, see which commands are slow", query(s.Addr, "SLOWLOG GET"))
	}
	// Until then, the processes of a host that has just died still count as responding.
	if s.Silent >= topology.UnresponsiveAfter && ck.responds(hostOf(s.Addr)) {
		f.Cause += " Its host is up, so the process is frozen or its port is blocked."
		return ck.addCountdown(f, s, "unresponsive").advise("Check the state and the load of the process, and the network filters on the way.")
	}
	return ck.addCountdown(f, s, "unresponsive").advise("Check its host and network.")
}

// addCountdown appends to f when the server will be marked down, and which replica would then be
// promoted.
func (ck *checker) addCountdown(f *Finding, s *topology.Server, state string) *Finding {
	if s.Down || s.CountsIn <= 0 {
		return f
	}
	suffix := "."
	if s.Addr == ck.f.Master.Addr && ck.f.Next != "" && ck.f.Undecided.Code == "" && ck.f.Held.Code == "" {
		suffix = ". Then, if enough sentinels agree, " + ck.f.Next + " will be promoted."
	}
	return f.impact("If it stays " + state + ", it will be marked down in " + human.Duration(s.CountsIn) + suffix)
}

func hasDiskSpace(s *topology.Server) bool { return s.Info.DiskFree > 2*s.Info.Memory }

// reportDiskFault reports a server that cannot write its RDB file, AOF or nodes.conf.
func (ck *checker) reportDiskFault(s *topology.Server, subject string) *Finding {
	if s.Info.DiskRoom == info.RoomNone {
		return ck.reportNoRoom(KindDiskError, s, subject)
	}
	file := s.Info.SaveFailed
	if file == "" {
		file = "files"
	}
	f := ck.report(KindDiskError, s.Addr, subject+" cannot write its "+file+": its disk is full or failing.")
	hasSpace := hasDiskSpace(s)
	if hasSpace {
		f.Cause = subject + " cannot write its " + file + ", although its disk has free space."
	}
	for _, signal := range s.Info.Signals { // a server logs a lasting write error only now and then
		if (signal.Class == info.SignalWarning || signal.Class == info.SignalError) && signal.Age() < time.Minute {
			f.cite(evidenceOf(&topology.Report{Role: topology.RoleServer, Addr: s.Addr}, &signal))
		}
	}
	autoRetries := file == "append-only file" || file == "nodes.conf"
	switch {
	case file == "nodes.conf":
		f.impact("Until the write succeeds, it cannot take part in a failover or accept slots.")
	case s.Addr == ck.f.Master.Addr:
		f.impact("It may reject writes with MISCONF.")
	}
	switch {
	case autoRetries && hasSpace:
		return f.advise("Check its log file and directory permissions. The server recovers automatically.")
	case autoRetries:
		return f.advise("Free disk space. The server recovers automatically.")
	case hasSpace:
		return f.advise("Check its log file and directory permissions, then retry the save", repairs(cliCommand(s.Addr, "BGSAVE")))
	}
	return f.advise("Free disk space, then retry the save", repairs(cliCommand(s.Addr, "BGSAVE")))
}
