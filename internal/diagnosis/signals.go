package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file turns persistent signals into findings. causes.go says when another one names its cause.
// No signal needs a rule here: explainSignal only improves the wording and the remedy of some.

// checkReports adds the exits, and the signals that are not symptoms or shortages.
func (ck *checker) checkReports() {
	ck.checkExits()
	for _, r := range ck.f.AllReports() {
		for _, s := range r.Signals {
			counts := s.Class != info.SignalExempt && (s.Persistent || s.Class == info.SignalError)
			if counts && !isJudgedLast(&s) && !ck.warnsOfLostProcess(&r, &s) {
				s.Class = ck.f.ClassOf(&s)
				ck.reportSignal(&r, &s).derive(ck.f, &r, &s)
			}
		}
	}
}

// warnsOfLostProcess reports whether s only says that another process is unreachable, which is already reported. A
// warning with any other error may name the reason.
func (ck *checker) warnsOfLostProcess(r *topology.Report, s *info.Signal) bool {
	if s.Class != info.SignalWarning || !isConnectionLoss(s.Text) {
		return false
	}
	words := strings.FieldsFunc(s.Text, func(c rune) bool { return strings.ContainsRune(" ()>,", c) })
	isNamed := func(addr string) bool {
		return addr != "" && addr != r.Addr && slices.ContainsFunc(words, func(word string) bool { return strings.TrimRight(word, ":.") == addr })
	}
	isLost := faults(KindHostDown, KindRefused, KindUnresponsive, KindSentinelRefused, KindSentinelUnresponsive)
	return slices.ContainsFunc(ck.found, func(f *Finding) bool {
		return isLost(f) && f.Health == Degraded && (isNamed(f.About) || slices.ContainsFunc(f.covers, isNamed))
	})
}

// isConnectionLoss reports whether text quotes an error that a stopped process or a dead host causes.
func isConnectionLoss(text string) bool {
	symptoms := []string{"timed out", "i/o timeout", "connection refused", "connection reset", "closed the connection", "no route to host"}
	return slices.ContainsFunc(symptoms, func(symptom string) bool { return strings.Contains(text, symptom) })
}

// derive records that f stands for the signal s of r. Its topic is the same for all processes that have the same fault.
func (f *Finding) derive(set *topology.Set, r *topology.Report, s *info.Signal) *Finding {
	topic := fmt.Sprint(r.Role, s.Name, s.Class, " ", s.User)
	switch {
	case f.Is(KindClientsAffected):
		topic = s.Name
	case f.Is(KindNextStart, KindNotEnabled): // each has its own files
		topic += r.Addr
	case r.Role == topology.RoleBackup: // a broken store fails all of its tasks
		topic = r.Addr
	case strings.Contains(s.Text, "NOPERM User default ") && strings.HasSuffix(s.Text, "@write"):
		topic = defaultMayNotWrite
	}
	f.signal, f.topic, f.peer, f.process = s, topic, s.Client, reporter(set, r)
	return f.cite(evidenceOf(r, s))
}

func reporter(set *topology.Set, r *topology.Report) process {
	if i := slices.IndexFunc(set.Proxies, func(p topology.Proxy) bool { return p.Addr == r.Addr }); i >= 0 {
		return proxyProcess(&set.Proxies[i])
	} else if r.Role == topology.RoleBackup {
		return backupProcess(set)
	}
	return process{role: r.Role, addr: r.Addr}
}

func (ck *checker) subjectOf(r *topology.Report) string {
	switch {
	case r.Role == topology.RoleBackup:
		return "The backup process for " + r.Addr
	case r.Role == topology.RoleProxy:
		return "The proxy " + (&topology.Proxy{Addr: r.Addr, Name: reporter(ck.f, r).addr}).Label()
	case r.Role != topology.RoleServer:
		return strings.TrimSpace("The " + r.Role + " " + r.Addr)
	case r.Addr == ck.f.Master.Addr:
		return "The master " + r.Addr
	}
	return "The replica " + r.Addr
}

func (ck *checker) reportSignal(r *topology.Report, s *info.Signal) (f *Finding) {
	subject, text := ck.subjectOf(r), trimPeriods(cmp.Or(s.Text, s.Name))
	if s.Name == info.SignalNotEnabled {
		return reportNotEnabled(ck, r, s.File)
	}
	switch s.Class {
	case info.SignalStart:
		f = ck.report(KindNextStart, r.Addr, subject+" would not start again: "+text+".").impact("It is running, but a restart or a crash would leave it down.").
			advise("Repair or restore that file before any restart. This finding clears within seconds.")
		switch file := shellquote.Quote(s.File); {
		case strings.HasSuffix(s.Text, info.NoInodes):
			f.advise("Delete files on that file system. To see its inodes", inspect(r.Addr, "df -i")).rootCause = true
		case strings.HasSuffix(s.Text, info.DirectoryGone):
			f.advise("Mount or restore that directory. To see the mounts", inspect(r.Addr, "df -h")).rootCause = true
		case strings.HasSuffix(s.Text, info.StaleMasterAuth):
			f.instruct("Correct its configuration, or save the settings that are in effect", cliCommand(r.Addr, "CONFIG REWRITE"))
		case s.File != "":
			f.advise(f.remedy.text+" To see it", inspect(r.Addr, "sudo ls -ldL -- "+file))
		default:
			f.advise("Correct that before any restart. This finding clears within seconds.")
		}
		const rewrite = "Do not restart it. While it runs, it can replace the file from memory; then check the disk"
		if strings.HasPrefix(s.Text, info.CorruptAOF) {
			f.advise(rewrite, repairs(cliCommand(r.Addr, "BGREWRITEAOF")))
		} else if strings.HasPrefix(s.Text, info.CorruptRDB) {
			f.advise(rewrite, repairs(cliCommand(r.Addr, "BGSAVE")))
		}
	case info.SignalRefusal, info.SignalProbe:
		f = ck.report(KindRefusals, r.Addr, fmt.Sprintf("%s keeps refusing %s: %s.", subject, requestsOf(s), text)).
			advise("Correct the client, or the setting that the error names.")
		ck.explainSignal(f, r, s, subject)
		ck.explainWorkload(f, r, s, subject)
		ck.explainDatasetShare(f, r, s, subject)
	default:
		verb := " keeps logging: "
		if !s.Persistent {
			verb = " has logged an error: "
		}
		if s.Name == info.SignalLastExit {
			verb = " has restarted. "
		}
		f = ck.report(KindSignal, r.Addr, subject+verb+text+".").advise("Fix the cause that the message names. Its log has the details.")
	}
	explainHostFault(f, r, s, subject)
	if r.Local && s.Persistent && s.Class != info.SignalProbe && s.Class != info.SignalStart {
		f.AffectsClients = true
	}
	if isHint(r, s) || s.Name == quarantine.ErrorPrefix { // that refusal protects the set
		f.Health = Healthy
	}
	return f
}

// explainHostFault describes the signals about a process's host, network and credentials.
func explainHostFault(f *Finding, r *topology.Report, s *info.Signal, subject string) {
	text := trimPeriods(cmp.Or(s.Text, s.Name))
	if f.Is(KindSignal) && strings.HasSuffix(text, "too many open files") {
		f.advise("Raise its limit of open files (LimitNOFILE under systemd), or look for a client that leaks connections.")
	}
	if f.Is(KindSignal) && (strings.HasSuffix(text, "connection reset by peer") || strings.HasSuffix(text, "no route to host")) {
		f.advise("Unless the other process keeps restarting, a firewall or another device on the way rejects these connections. Its log has the details.")
	}
	switch s.Name {
	case info.SignalLastExit:
		if strings.Contains(text, "out of memory") {
			f.advise(memoryAdvice).rootCause = s.Age() < 2*time.Minute // it explains the recovery
		}
	case info.SignalUnixSocket:
		f.Cause, f.AffectsClients = subject+" cannot be reached on its Unix socket: "+s.File+" was deleted or replaced.", true
		f.impact("New connections to that path fail.").advise("Restart it, which creates the socket again, and find the program that removed the file.")
	case info.SignalStarved:
		f.reclassify(KindSignal)
		f.Cause, f.AffectsClients = subject+" is starved of CPU, throttled or repeatedly paused.", true
		f.impact("Its clients are slow.").advise("Check its CPU quota, and the load and swapping on its host. To see the busiest processes", inspect(r.Addr, "top -b -n 1"))
	case info.SignalLocalPorts:
		f.Cause = subject + " cannot open connections: " + text + "."
		f.impact("Applications on its host may fail to connect too.").
			advise("Look for a program that holds or churns connections on that host, and check its limits. To count the sockets", inspect(r.Addr, "ss -s"))
	case info.SignalOwnPort:
		f.Cause, f.AffectsClients = subject+" accepts no connections, even from its own host: "+text+".", true
		f.advise("Check the firewall rules on that host", inspect(r.Addr, "sudo nft list ruleset"))
	case info.SignalConntrack:
		f.Cause, f.AffectsClients = subject+" is on a host whose connection tracking table is full.", true
		f.impact("The kernel drops new connections.").advise("Look for a program that churns connections, or raise the limit. To see it", inspect(r.Addr, "sudo sysctl net.netfilter.nf_conntrack_max"))
	case info.SignalAcceptQueue:
		f.Cause, f.AffectsClients = subject+" has a port whose accept queue keeps overflowing.", true
		f.impact("New connections to that port are delayed by seconds.").advise("Reuse connections, or raise net.core.somaxconn and tcp-backlog. To see the queues", inspect(r.Addr, "ss -ltn"))
	case info.SignalProxyLogin:
		f.Cause = subject + " can no longer log in to the master: " + text + "."
		f.impact("After a failover or a restart, its clients may be disconnected.").advise("Put the current password into its password file. It needs no restart.")
	case info.SignalPacketLoss:
		f.reclassify(KindSignal)
		f.Cause, f.AffectsClients = subject+" has client connections that lose packets, from "+clientText(hostOf(s.Client), "", "")+".", true
		f.impact("Their requests are slow or time out.").advise("Check the network and the firewalls between it and its clients. To see the retransmissions of each connection", inspect(r.Addr, "ss -tin"))
	}
}

const badLinkAdvice = "Check the network to that host for packet loss, an MTU mismatch or too little bandwidth."

// isStalledHandshake reports whether s counts TLS handshakes that timed out or broke off without an alert.
func isStalledHandshake(s *info.Signal) bool {
	return s.Name == info.SignalHandshake && s.Class == info.SignalProbe &&
		slices.ContainsFunc([]string{"disconnected", "timed out", "timeout", "EOF", "connection reset", "broken pipe"},
			func(symptom string) bool { return strings.Contains(s.Text, symptom) })
}

// isHint reports whether s leaves the health unchanged. One application's proxy does not degrade the deployment.
func isHint(r *topology.Report, s *info.Signal) bool {
	return !s.Persistent || s.Class == info.SignalProbe || r.Local
}

// requestsOf describes what is refused, and to whom. It leaves out the client's port, which changes.
func requestsOf(s *info.Signal) string {
	what := "connections"
	if s.Command != "" {
		what = strings.ToUpper(strings.ReplaceAll(s.Command, "|", " "))
	} else if s.Name == info.SignalHandshake {
		what = "TLS handshakes"
	} else if s.User != "" {
		what = "requests"
	}
	return what + " from " + clientText(hostOf(s.Client), s.ClientName, s.User)
}

func clientText(host, name, user string) string {
	var details []string
	if name != "" {
		details = append(details, fmt.Sprintf("client %q", name))
	}
	if user != "" {
		details = append(details, fmt.Sprintf("user %q", user))
	}
	if host = cmp.Or(host, "clients"); len(details) == 0 {
		return host
	}
	return host + " (" + strings.Join(details, ", ") + ")"
}

// explainSignal gives a refusal its released kind, and a remedy if one is known.
func (ck *checker) explainSignal(f *Finding, r *topology.Report, s *info.Signal, subject string) {
	client, onServer := clientText(hostOf(s.Client), s.ClientName, s.User), r.Role == topology.RoleServer
	i := &ck.f.Master.Info
	switch s.Name {
	case "NOPERM":
		f.advise("If the user should have this permission, grant it. To see the users' rules", query(r.Addr, "ACL LIST"))
		_, command := parseNoPerm(s.Text)
		if _, category, all := strings.Cut(s.Text, info.DeniedCategory); all {
			command = category
		}
		if command != "" {
			f.remedy.text = "If the user should have this permission, grant it: `" + ck.userCommand(r.Addr, s.User, "+"+command) + "`. To see the users' rules"
		}
	case "WRONGPASS", "NOAUTH":
		if f.reclassify(KindAuthFailures); s.Count < authFailuresWarn { // someone is trying by hand
			f.Health = Healthy
		}
		f.Cause = fmt.Sprintf("%s reports repeated authentication failures from %s: %s.", subject, client, trimPeriods(s.Text))
		f.advise("An application, new replica or tool on that host has a wrong, outdated or missing password. Give it the current one. To list the failures", query(r.Addr, "ACL LOG 5"))
		if s.Name == "NOAUTH" { // ACL LOG has only failed logins
			f.advise("That client sends commands without logging in. Give it a user and a password. If it needed none before, the user default has been "+
				"disabled or given a password. To see that user", query(r.Addr, "ACL GETUSER default"))
		}
		if s.Text == info.LoginDisabled {
			f.instruct("If the user should be able to log in, enable it", ck.userCommand(r.Addr, s.User, "on"))
		}
	case "READONLY":
		f.reclassify(KindWritesToReplica)
		f.Cause = fmt.Sprintf("Clients are writing to %s: %s gets READONLY errors.", human.LowerFirst(subject), client)
		f.advise("Clients must use a proxy, or get the master's address from the sentinels", reads(ck.sentinelCommand("GET-MASTER-ADDR-BY-NAME %s", ck.name())))
		if proxymsg.IsClosed(s.Text) {
			f.advise("A migration has closed it. To see which side takes writes", reads(ck.managementCommand("migrate status")))
		}
	case "OOM":
		f.reclassify(KindMemoryFull)
		f.Cause = subject + " rejects commands with OOM: it cannot free enough memory within maxmemory."
		f.advise(raiseMaxmemory(ck, "Raise the limit", r.Addr, max(i.MemoryMax, i.Memory)))
	case info.SignalMaxClients:
		f.reclassify(KindConnectionsRejected)
		if f.advise("Look for a client that leaks connections, or raise maxclients and the limit of open files."); onServer {
			f.advise("Look for a client that leaks connections. Meanwhile, raise the limit", ck.raise(r.Addr, "maxclients", fmt.Sprint(max(10000, 2*i.ClientsMax))))
		}
	case info.SignalOutputBuffer, info.SignalQueryBuffer, info.SignalEvicted:
		setting, class, _ := strings.Cut(s.Text, " ")
		f.Cause = fmt.Sprintf("%s keeps disconnecting %s for exceeding %s.", subject, client, s.Text)
		f.advise(limitRemedy(r, s, setting))
		if s.Name == info.SignalOutputBuffer {
			f.reclassify(KindSlowReaders)
			f.instruct("The client reads too slowly, or its replies are too large. Raise the output buffer limit"+ifLower, ck.setCommand(r.Addr, setting, class+" 512mb 256mb 60"))
		}
	case info.SignalClientKill:
		f.Cause = fmt.Sprintf("%s keeps disconnecting active clients because of CLIENT KILL from %s.", subject, client)
		f.advise("Stop the script or tool that sends it. To list the connections", query(r.Addr, "CLIENT LIST"))
	case info.SignalHandshake:
		f.Cause = strings.Replace(f.Cause, "its TLS certificate", "the client's TLS certificate", 1)
		f.advise("Check that client's TLS settings, certificate and CA." + renewalHint)
		if strings.Contains(s.Text, "bad record MAC") { // also how the alert of an OpenSSL client appears
			f.impact("Either the client rejects this host's certificate, for its names or its CA, or the network corrupts data.").
				advise("Check the client's error message." + renewalHint)
		}
		if isStalledHandshake(s) {
			f.Cause = fmt.Sprintf("%s keeps getting TLS handshakes from %s that stall or break off.", subject, client)
			f.advise(badLinkAdvice + " If the client reports a certificate error instead, check its CA.")
		}
	case info.SignalUnknownCommand:
		f.advise("The command is renamed with rename-command, belongs to a module that is not loaded, or is not supported.")
	}
}

// explainWorkload describes the signals about what applications experience although the server refuses nothing.
func (ck *checker) explainWorkload(f *Finding, r *topology.Report, s *info.Signal, subject string) {
	client := clientText(hostOf(s.Client), s.ClientName, s.User)
	switch i := &ck.f.Master.Info; s.Name {
	case info.SignalFailingCommand:
		f.Cause = fmt.Sprintf("On %s, most %s commands fail: %s. They come from %s.", human.LowerFirst(subject), commandName(s.Command), s.Text, client)
		f.AffectsClients = true
		f.advise("Correct the application, or the keys that it uses. To see the errors", query(r.Addr, "INFO errorstats"))
		switch {
		case s.Text == info.WatchConflict:
			f.advise("Look for another connection that writes the watched keys, or replace WATCH with a script. To see the busiest keys and clients", query(r.Addr, "INFO busiest"))
		case s.Text == info.TooFewAcks:
			f.advise("Make the application wait for fewer replicas, or for longer. To see the replicas and their lag", query(r.Addr, "INFO replication"))
		case s.Command == "select":
			f.advise("Correct the database number in the application. To see how many databases exist", query(r.Addr, "CONFIG GET databases"))
		case s.Class == info.SignalRefusal:
			f.advise("Create it again, or restore a backup. To see what was removed, and by whom", query(r.Addr, "INFO changes"))
		}
	case info.SignalClientMemory:
		f.reclassify(KindHeavyClient)
		f.Cause = fmt.Sprintf("%s is short of memory for clients because of %s: %s.", subject, client, s.Text)
		f.impact("That client is slowed down, and disconnected if that is not enough.").
			advise(memoryRemedy(s)+". To see the memory of each connection (tot-mem)", query(ck.serverOf(r), "CLIENT LIST"))
	case info.SignalClientConnections:
		f.reclassify(KindHeavyClient)
		f.Cause = fmt.Sprintf("%s refuses further connections from %s: %s.", subject, client, s.Text)
		f.impact("Other hosts can still connect.").
			advise("Restart or fix that client, which seems to leak connections. If it needs them all, raise maxclients. To list them", query(ck.serverOf(r), "CLIENT LIST"))
	case info.SignalIdleTimeout:
		f.Cause = fmt.Sprintf("%s keeps closing connections of %s after a short pause, because of %s.", subject, client, s.Text)
		f.advise("Allow longer pauses", ck.raise(r.Addr, "timeout", "300"))
	case info.SignalFlush:
		f.Cause, f.AffectsClients = fmt.Sprintf("%s keeps losing its keys to %s from %s.", subject, commandName(s.Command), client), true
		f.instruct("Unless that is intended, stop that client, or deny the command", ck.userCommand(r.Addr, s.User, "-"+s.Command))
	case info.SignalUnexpectedTLS:
		f.Cause, f.AffectsClients = fmt.Sprintf("%s keeps getting TLS handshakes from %s on a plaintext port.", subject, client), true
		f.advise("Disable TLS in that client (redis:// instead of rediss://), or point it to a TLS port.")
	case info.SignalMissRate:
		since := "keys were evicted to stay within maxmemory"
		f.advise(raiseMaxmemory(ck, "If the keys in use do not fit, raise the limit", r.Addr, max(i.MemoryMax, i.Memory)))
		if s.Command != "" {
			since = commandName(s.Command) + " from " + client
			f.advise("Unless the application fills the keys again, restore a backup. To see what was removed", query(r.Addr, "INFO changes"))
		}
		f.Cause, f.AffectsClients = fmt.Sprintf("On %s, far more lookups miss since %s.", human.LowerFirst(subject), since), !ck.f.Config.Roster.Cache
	case info.SignalEviction:
		f.Cause, f.AffectsClients = subject+" keeps evicting keys to stay within maxmemory, and most lookups miss.", !ck.f.Config.Roster.Cache
		f.advise(raiseMaxmemory(ck, "If the keys in use do not fit, raise the limit", r.Addr, max(i.MemoryMax, i.Memory)))
	}
}

// serverOf returns the address of the data server that has the clients of the process r.
func (ck *checker) serverOf(r *topology.Report) string {
	if r.Role == topology.RoleServer {
		return r.Addr
	}
	return ck.f.Master.Addr
}

func evidenceOf(r *topology.Report, s *info.Signal) string {
	text := fmt.Sprintf("%s %s: %s, last %s ago", r.Role, r.Addr, plural.Count(int(s.Count), "time"), human.Duration(s.Age().Truncate(time.Second)))
	for _, field := range [...][2]string{{"client", s.Client}, {"name", s.ClientName}, {"user", s.User}, {"command", s.Command}, {"file", s.File}} {
		if field[1] != "" {
			text += ", " + field[0] + " " + field[1]
		}
	}
	return text + ": " + cmp.Or(s.Text, s.Name)
}

// recentlyLogged is how long a log message is evidence.
const recentlyLogged = 10 * time.Second

// citeSignals adds what a process has just logged to the findings about it.
func (ck *checker) citeSignals() {
	for _, r := range ck.f.AllReports() {
		if f := ck.findingFor(r.Addr); f != nil {
			ck.citeLogged(f, r.Addr, recentlyLogged)
		}
	}
}

// citeLogged adds what the process at addr has logged within maxAge, and why it last exited.
func (ck *checker) citeLogged(f *Finding, addr string, maxAge time.Duration) {
	for _, r := range ck.f.AllReports() {
		for _, s := range r.Signals {
			logged := s.Class != info.SignalRefusal && s.Class != info.SignalProbe && s.Class != info.SignalStart && s.Name != "NOAUTH"
			if r.Addr == addr && logged && s.Text != "" && (s.Age() < maxAge || s.Name == info.SignalLastExit) {
				f.cite(evidenceOf(&r, &s))
			}
		}
	}
}

// topClientText names the client that holds most connections, if the server does.
func topClientText(i *info.Server) string {
	if c := i.TopClient; 2*c.Connections > i.Clients {
		return "Most are from " + clientText(c.Host, c.Name, c.User) + "."
	}
	return ""
}
