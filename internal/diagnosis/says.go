package diagnosis

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// What a server that answers says of itself in INFO.

const (
	nearly       = 0.95             // of a limit
	lagLeast     = 10 << 20         // how many bytes a replica may be behind without a finding
	heardLeast   = 10 * time.Second // how long the master may not have heard it: the default of min-replicas-max-lag
	clockLeast   = 2 * time.Second
	restartsWarn = 3
	syncsWarn    = 4 // full synchronizations of one replica within some minutes, or links that broke
	flushesWarn  = 10
	flapsWarn    = 8
	cutsWarn     = 5
	loginsWarn   = 20 // within a minute: a program tries again and again
	misledWarn   = 20
	diskLeast    = 1 << 20 // less is no room at all
)

// says looks at the INFO of a server that answers.
func (j *judge) says(s *Server, who string) {
	i := &s.Info
	if !i.Known() {
		return
	}
	j.guard(s, who)
	j.lockedOut(s, who)
	j.memory(s, who)
	if i.SaveFailed != "" && s.Trouble != "disk_error" {
		j.disk(s, who)
	}
	if i.ClientsMax > 0 && float64(i.Clients) >= nearly*float64(i.ClientsMax) {
		f := j.say("clients-full", s.Addr, fmt.Sprintf("%s has %d clients, and accepts %d.", who, i.Clients, i.ClientsMax))
		raise := at(s.Addr, fmt.Sprintf("CONFIG SET maxclients %d", 2*i.ClientsMax))
		if f.so("Others are refused, sentinels too."); i.Clients < i.ClientsMax {
			f.help("Look for clients that open connections and do not close them. Until then", raise)
		} else {
			f.help("This tool is refused, too, until one goes. On that machine, ss -tn names those who have many: end one of them. Then", raise)
		}
	}
	if i.FailoverStage() != "" {
		j.say("handover", s.Addr, fmt.Sprintf("%s hands over by a FAILOVER that somebody sent it: %s.", who, i.FailoverStage())).so("Writes wait.").
			help("If it does not end", at(s.Addr, "FAILOVER ABORT"))
	}
	if i.Paused > silentLeast && i.FailoverStage() == "" && j.f.Running == nil {
		what := "Writes wait."
		if i.PausedAll {
			what = "All commands wait."
		}
		j.say("client-pause", s.Addr, fmt.Sprintf("Somebody paused the clients of %s for another %s (CLIENT PAUSE).", lower(who), Span(i.Paused))).so(what).
			help("To end that", at(s.Addr, "CLIENT UNPAUSE"))
	}
	if i.Cluster && j.f.Cluster == "" && s.Addr == j.f.Master.Addr {
		j.notLed(s, who, i.Supervised)
	}
	j.expires(s.Addr, who, i.CertificateExpires)
	if off := max(i.ClockSkew, -i.ClockSkew); off >= clockLeast {
		j.clock(s.Addr, who, i.ClockSkew)
	}
	j.trends(s, who)
	j.flaps(s, who)
}

// notLed is about a master that is a node of a Redis Cluster, and no shard. obeys: it has promised that
// to some sentinels.
func (j *judge) notLed(s *Server, who string, obeys bool) {
	f, remove := j.say("cluster", s.Addr, who+" is a node of a Redis Cluster."), j.sentinel("REMOVE %s", j.name())
	if obeys {
		f.so("It obeys sentinels, but is no shard of this name yet: its cluster does not vote, and nothing here replaces it.").
			help("If that stays so, it is led under another name or by other sentinels. If those are gone for good, as after SENTINEL RAFT TAKEOVER: "+
				"remove all its names here, run vedette cluster free, and monitor it again. In each case", remove)
	} else {
		f.so("Such a cluster fails over by itself, until the sentinels lead it.").
			help("They do if all its masters are Vedettes and answer, and no slot is being moved; the sentinel that leads the others says what is in the way. To leave it alone", remove)
	}
	if j.f.NotLed != "" {
		f.so("They could not take it over: " + j.f.NotLed + ".")
	}
}

// lockedOut is about a password that was changed while the sentinels were connected.
func (j *judge) lockedOut(s *Server, who string) {
	if s.LockedOut == "" || s.Role == "slave" && j.f.Master.LockedOut != "" { // they all send one password
		return
	}
	cause := who + " has another password than the sentinels send."
	if strings.HasPrefix(s.LockedOut, "NOAUTH") {
		cause = who + " wants a password, and the sentinels send none."
	}
	f := j.say("password", s.Addr, cause).so("They are still connected. Once that breaks, they do not get in again.")
	advice := "Tell them the password"
	if s.Addr == j.f.Master.Addr && len(j.f.Replicas) > 0 {
		f.so("Nor do replicas whose masterauth is not that password.")
		advice += ", and the replicas, with CONFIG SET masterauth PASSWORD. For the sentinels"
	}
	f.help(advice, j.tellEach("SENTINEL SET "+j.name()+" auth-pass PASSWORD")...)
}

// memory is about maxmemory, and the machine's.
func (j *judge) memory(s *Server, who string) {
	i := &s.Info
	// Only these policies let keys go that have no time to live.
	evicts := len(i.Policy) > 7 && i.Policy[:7] == "allkeys" || i.Policy != "noeviction" && i.Policy != "" && i.VolatileKeys > 0
	switch {
	case i.Role == info.RoleSlave && i.MemoryMax > 0 && i.MemoryCounted >= i.MemoryMax: // the limit counts for masters
		j.smaller(s, who, evicts)
	case i.MemoryMax > 0 && !evicts && i.Policy != "" && i.MemoryCounted >= i.MemoryMax*99/100:
		why := "maxmemory-policy " + i.Policy + " lets no key go"
		if i.Policy != "noeviction" {
			why = "no key has a time to live, as maxmemory-policy " + i.Policy + " asks for"
		}
		j.say("memory-full", s.Addr, fmt.Sprintf("%s has reached maxmemory (%s), and %s.", who, Size(i.MemoryMax), why)).so("Writes are refused with OOM.").
			help("Raise the limit, or choose a policy such as allkeys-lru", at(s.Addr, "CONFIG SET maxmemory "+enough(max(i.MemoryMax, i.MemoryCounted))))
	case i.MemoryMax > 0 && !evicts && i.Policy != "" && float64(i.MemoryCounted) >= 0.9*float64(i.MemoryMax):
		j.say("memory-soon", s.Addr, fmt.Sprintf("%s uses %s of the %s that maxmemory allows.", who, Size(i.MemoryCounted), Size(i.MemoryMax))).
			so("Then writes are refused.").help("Raise the limit, or choose a policy such as allkeys-lru", at(s.Addr, "CONFIG SET maxmemory "+enough(i.MemoryMax)))
	case i.MemorySystem > 0 && float64(i.MemoryProcess) >= 0.9*float64(i.MemorySystem):
		j.say("machine-full", s.Addr, fmt.Sprintf("%s takes %s of the %s that its machine has.", who, Size(i.MemoryProcess), Size(i.MemorySystem))).
			so("The system may kill it.").help("Set a limit below that", at(s.Addr, fmt.Sprintf("CONFIG SET maxmemory %dmb", i.MemorySystem/2>>20)))
	case i.MemorySystem > 0 && i.MemoryMax > i.MemorySystem:
		j.say("machine-full", s.Addr, fmt.Sprintf("%s has a maxmemory of %s, and its machine has %s.", who, Size(i.MemoryMax), Size(i.MemorySystem))).
			so("The system kills it before the limit counts.").help("Set one below that", at(s.Addr, fmt.Sprintf("CONFIG SET maxmemory %dmb", i.MemorySystem/2>>20))).Health = Healthy
	}
}

// smaller is about a replica that may not hold as much as its master.
func (j *judge) smaller(s *Server, who string, evicts bool) {
	i := &s.Info
	if most := j.f.Master.Info.MemoryMax; most > 0 && most <= i.MemoryMax {
		return // the master has the same trouble, or soon has
	}
	then := "Once it takes over, it refuses writes with OOM."
	if evicts {
		then = "Once it takes over, it deletes keys until they fit."
	}
	j.say("memory-full", s.Addr, fmt.Sprintf("%s has a maxmemory of %s, and its data take %s.", who, Size(i.MemoryMax), Size(i.MemoryCounted))).so(then).
		help("Raise the limit", at(s.Addr, "CONFIG SET maxmemory "+enough(max(i.MemoryCounted, j.f.Master.Info.MemoryMax))))
}

// expires warns 30 days before a TLS certificate ends. The last week is urgent.
func (j *judge) expires(addr, who string, at time.Time) {
	const day = 24 * time.Hour
	left := at.Sub(j.f.At)
	if at.IsZero() || left > 30*day {
		return
	}
	text := fmt.Sprintf("%s has a TLS certificate that expires in %s, on %s.", who, Span(left), stamp(at))
	if left < 0 {
		text = fmt.Sprintf("%s has a TLS certificate that expired on %s.", who, stamp(at))
	}
	f := j.say("certificate-soon", addr, text).help("Replace the files that its tls-cert-file and tls-key-file name. No restart is needed.")
	if left > 7*day {
		f.Health = Healthy
	}
}

// stamp is a time as sentences have it: screens show it in their own zone.
func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func (j *judge) clock(addr, who string, off time.Duration) {
	word := "ahead of"
	if off < 0 {
		off, word = -off, "behind"
	}
	than := "the sentinel's"
	if j.f.Via != "" {
		than = "that of " + j.f.Via
	}
	j.say("clock", addr, fmt.Sprintf("The clock of %s is %s %s %s.", addr, Span(off), word, than)).
		so("Times in logs and keys that expire are wrong on one of them.").help("On both machines, look at the time service", "timedatectl status")
}

// trends are about what repeats itself without ever ending.
func (j *judge) trends(s *Server, who string) {
	t := &s.Trend
	if t.Restarts >= restartsWarn {
		j.say("restarts", s.Addr, fmt.Sprintf("%s has restarted %d times within ten minutes.", who, t.Restarts)).
			help("The last lines of its log before each start say why. Often the system ends it for want of memory (dmesg).")
	}
	if replicas := max(1, len(j.f.Replicas)); t.FullSyncs >= int64(syncsWarn*replicas) && !j.cannotKeep() {
		j.say("sync-again", s.Addr, fmt.Sprintf("%s has sent its whole data set %d times within minutes: a replica begins again and again.", who, t.FullSyncs)).
			help("The replica reads too slowly, or its link breaks. More room for what waits",
				at(s.Addr, "CONFIG SET client-output-buffer-limit 'replica 1gb 512mb 120'"), at(s.Addr, "CONFIG SET repl-backlog-size 256mb"))
	}
	if i := &s.Info; t.Rejected > 0 && float64(i.Clients) < nearly*float64(i.ClientsMax) { // else maxclients is why
		j.say("rejected", s.Addr, fmt.Sprintf("%s has refused %s within minutes.", who, plural.Count(int(t.Rejected), "connection"))).
			help("Raise maxclients, or look for clients that connect too often", at(s.Addr, fmt.Sprintf("CONFIG SET maxclients %d", max(10000, 2*s.Info.ClientsMax))))
	}
	j.fills(s, who)
	if t.Resumed >= int64(syncsWarn*max(1, len(j.f.Replicas))) {
		j.say("link-breaks", s.Addr, fmt.Sprintf("Replicas of %s have lost it and come back %d times within minutes.", lower(who), t.Resumed)).
			help("Look at the network between them. Their logs say when it broke.")
	}
	if t.SlowFlushes >= flushesWarn {
		j.say("disk-slow", s.Addr, fmt.Sprintf("The disk of %s is too slow: writes waited for it %d times within minutes.", lower(who), t.SlowFlushes)).
			help("Look at what else writes to that disk (iostat).")
	}
	if t.Cuts >= cutsWarn && t.FullSyncs < int64(syncsWarn) {
		j.say("slow-readers", s.Addr, fmt.Sprintf("%s has cut off %d clients within minutes, because they do not read what it answers.", who, t.Cuts)).
			help("Its log names them. More room for what waits", at(s.Addr, "CONFIG SET client-output-buffer-limit 'pubsub 256mb 64mb 60'"))
	}
	if t.Misled >= misledWarn && s.Role == "slave" {
		j.say("misled", s.Addr, fmt.Sprintf("Clients write to %s, which refuses that: %d times within a minute.", lower(who), t.Misled)).
			help("They must ask the sentinels for the master", j.sentinel("GET-MASTER-ADDR-BY-NAME %s", j.name()))
	}
}

// cannotKeep reports whether a replica cannot write what it receives: it begins again and again.
func (j *judge) cannotKeep() bool {
	return slices.ContainsFunc(j.f.Replicas, func(s Server) bool { return s.Trouble == "disk_error" || s.Info.SaveFailed != "" })
}

// flaps is about a server that answers, but fell silent often.
func (j *judge) flaps(s *Server, who string) {
	if s.Silences >= flapsWarn {
		j.say("flaps", s.Addr, fmt.Sprintf("%s falls silent for moments, again and again: %d times within ten minutes.", who, s.Silences)).
			help("Look at the load of its machine, and at the network between it and this sentinel's.")
	}
}

// fills is about a disk that is full, or will be.
func (j *judge) fills(s *Server, who string) {
	i := &s.Info
	switch {
	case i.SaveFailed != "": // it is full, or fails: see disk
	case s.Trend.DiskFullIn > 0 && i.DiskFree >= diskLeast:
		j.say("disk-soon", s.Addr, fmt.Sprintf("The disk of %s is full in %s, if it goes on like that: %s are left.", lower(who), Span(s.Trend.DiskFullIn), Size(i.DiskFree))).
			so("Then it cannot save its data, and may refuse writes.").help("Make room there.")
	case i.DiskFree > 0 && i.DiskFree < diskLeast:
		j.say("disk-soon", s.Addr, "The disk of "+lower(who)+" is full.").so("The next time that it saves its data fails, and then it may refuse writes.").help("Make room there.")
	case i.DiskFree > 0 && i.DiskFree < i.Memory/2:
		j.say("disk-soon", s.Addr, fmt.Sprintf("The disk of %s has only %s left, and its data take %s in memory.", lower(who), Size(i.DiskFree), Size(i.Memory))).
			so("The next time that it saves them may fail.").help("Make room there.")
	}
}

// lacksReplicas reports whether a master refuses writes because too few replicas follow it.
func (s *Server) lacksReplicas() bool {
	i := &s.Info
	return i.GoodReplicas == 0 || i.GoodReplicas > 0 && (i.GoodReplicas < i.MinReplicas || s.Trend.Lonely > 0)
}

// fewReplicas is about such a master. A replica that is away is the cause.
func (j *judge) fewReplicas(s *Server, who string) {
	asks := "min-replicas-to-write asks for replicas that follow closely, and none does."
	if n := s.Info.GoodReplicas; n > 0 {
		asks = fmt.Sprintf("min-replicas-to-write asks for more replicas that follow closely than there are: %d.", n)
	}
	text := "The master refuses writes with NOREPLICAS: " + asks
	for i := range j.f.Replicas {
		if found := j.about(j.f.Replicas[i].Addr); found != nil {
			found.so(text)
			return
		}
	}
	for i := range j.f.Replicas {
		if r := &j.f.Replicas[i]; r.Role == "slave" && r.Follows != "" && r.Follows != s.Addr {
			j.say("elsewhere", r.Addr, fmt.Sprintf("The replica %s follows %s, which is not the master.", r.Addr, r.Follows)).so(text).
				help("Have it follow the master", j.comeBack(r.Addr)...)
			return
		}
	}
	j.say("few-replicas", s.Addr, who+" refuses writes with NOREPLICAS: "+asks).
		help("Start a replica. Until then, if writes matter more than another copy", at(s.Addr, fmt.Sprintf("CONFIG SET min-replicas-to-write %d", s.Info.GoodReplicas)))
}

// refusesLogins is about logins that a server refuses again and again because of a wrong password. They
// may come from a replica that never got in: no other server knows about that one.
func (j *judge) refusesLogins(s *Server, who string) {
	known := func(f *Finding) bool {
		return slices.Contains([]string{"masterauth", "password", "unlinked", "sentinel-refuses", "not-let-in", Forming}, f.Kind)
	}
	if s.Trend.BadLogins < loginsWarn || slices.ContainsFunc(j.found, known) {
		return
	}
	from := s.badLoginFrom()
	if from == "" {
		j.say("logins", s.Addr, fmt.Sprintf("%s refuses somebody's password again and again: %d times within a minute.", who, s.Trend.BadLogins)).
			help("If that is a new replica, it lacks the right masterauth; else it is an application. Its address is in the log", at(s.Addr, "ACL LOG 1"))
		return
	}
	f := j.say("logins", s.Addr, fmt.Sprintf("%s refuses the password that somebody on %s sends, or that is missing there: %d times within a minute.", who, from, s.Trend.BadLogins))
	watched, serves := j.onMachine(from)
	switch {
	case watched && serves:
		f.help("An application, a new replica or another sentinel there has an old one. The log names its user", at(s.Addr, "ACL LOG 1"))
	case serves:
		f.help("A sentinel or an application there has an old one. For a sentinel", at(net.JoinHostPort(from, j.sentinelPort()), "SENTINEL SET "+j.name()+" auth-pass PASSWORD"))
	default:
		f.help("A new replica or an application there has an old one. For a replica", at(net.JoinHostPort(from, portOf(s.Addr)), "CONFIG SET masterauth PASSWORD"))
	}
}

// badLoginFrom returns the machine whose password was refused last; empty: the server does not say.
func (s *Server) badLoginFrom() string {
	if net.ParseIP(s.Info.AuthFailureHost).IsLoopback() {
		return hostOf(s.Addr)
	}
	return s.Info.AuthFailureHost
}

// onMachine reports whether a sentinel, and whether a server of the set, is on a machine.
func (j *judge) onMachine(host string) (sentinel, server bool) {
	sentinel = slices.ContainsFunc(j.f.Sentinels, func(s Sentinel) bool { return hostOf(s.Addr) == host })
	server = slices.ContainsFunc(j.f.Replicas, func(s Server) bool { return hostOf(s.Addr) == host })
	return sentinel, server || hostOf(j.f.Master.Addr) == host
}

// follows is about how a replica keeps up with its master.
func (j *judge) follows(s *Server, who string) {
	m := &j.f.Master
	heard, listed := m.Info.ReplicaLinks[s.Addr]
	lacks := m.Info.MasterOffset - heard.Offset
	switch {
	case s.MovedTo != "":
		j.say("other-set", s.Addr, fmt.Sprintf("%s follows %s, the master of another set, %s.", who, s.Follows, s.MovedTo)).
			so(fmt.Sprintf("It has no data of %s any more, and could not take over.", j.f.Name)).
			help("To take it back, "+strings.Join(j.comeBack(s.Addr), "; ")+". If it is to stay there, forget it here", j.sentinel("RESET %s", j.name()))
	case s.Follows != "" && s.Follows != m.Addr && s.Role == "slave" && (!s.LinkUp || s.Unfit == "follows another history") && j.stranger(s.Follows):
		j.elsewhere(s, who)
	case s.Info.Guard == GuardRefusing: // guard reports why the link is down
	case !s.LinkUp && j.incompatible(s.Addr, s.Info.LinkError, who): // also while it tries again
	case s.Syncing:
		j.say("syncing", s.Addr, who+" is receiving the master's data.").help("Wait until it has them.")
	case !s.LinkUp && listed && !heard.Online && s.Info.LinkError == "" && m.Up:
		j.say("syncing", s.Addr, who+" waits for the master's data, which the master is about to send.").help("Wait until it has them.")
	case !s.LinkUp && s.LinkDown != 0 && m.Up && !m.Down:
		j.unlinked(s, who)
	case listed && heard.Online && heard.AckAge > heardLeast:
		j.say("unheard", s.Addr, fmt.Sprintf("The master has not heard from the replica %s for %s.", s.Addr, Span(heard.AckAge))).
			help("Look at its load and the network between them.")
	case listed && heard.Online && lacks > lagLeast:
		f := j.say("lags", s.Addr, fmt.Sprintf("%s is %s behind its master.", who, Size(lacks))).
			help("Look at its load, and at the network between them.")
		if j.f.Next == s.Addr || j.f.Next == "" {
			f.so("If the master dies now, that is lost.")
		} else {
			f.so("What clients read there is old.")
		}
	}
	if s.Diverged() {
		j.diverged(s, who)
	}
	if s.Info.Writable {
		j.say("writable", s.Addr, who+" accepts writes of clients, which the master never sees.").help("If that is not meant", at(s.Addr, "CONFIG SET replica-read-only yes"))
	}
}

// elsewhere is about a replica that was told to follow another master.
func (j *judge) elsewhere(s *Server, who string) {
	f := j.say("elsewhere", s.Addr, fmt.Sprintf("%s follows %s, which is not the master.", who, s.Follows)).
		help("If it is to stay there, forget it with SENTINEL RESET "+j.name()+". To take it back now", j.comeBack(s.Addr)...)
	if s.BackIn > 0 {
		f.so("The sentinels take it back in " + Span(s.BackIn) + ".")
	}
}

// stranger reports whether no server of the set has an address.
func (j *judge) stranger(addr string) bool {
	for i := range j.f.Replicas {
		if j.f.Replicas[i].Addr == addr {
			return false
		}
	}
	return true
}

// distrusts finds out whether a replica has no link because of the master's TLS certificate, which
// is the cause then.
func (j *judge) distrusts(s *Server, who string) bool {
	if !strings.Contains(s.Info.LinkError, "its TLS certificate") || j.f.Master.Addr == s.Addr {
		return false
	}
	text := who + " does not follow it therefore."
	for _, f := range j.found {
		if f.About == j.f.Master.Addr && (f.Kind == "certificate-soon" || f.Kind == "certificate") {
			f.Kind = "certificate"
			f.so(text)
			j.because[s.Addr] = f
			return true
		}
	}
	f := j.certificate(j.f.Master.Addr, "The master "+j.f.Master.Addr, s.Info.LinkError)
	j.because[s.Addr] = f
	f.Cause = fmt.Sprintf("%s does not accept the master %s: %s.", who, j.f.Master.Addr, strings.TrimRight(s.Info.LinkError, "."))
	return true
}

// incompatible reports a replica that cannot use what its master sends, if its link error says so.
func (j *judge) incompatible(addr, linkError, who string) bool {
	if !strings.HasPrefix(linkError, info.SnapshotUnreadable) && !strings.HasPrefix(linkError, info.StreamUnusable) {
		return false
	}
	j.say("incompatible", addr, fmt.Sprintf("%s does not replicate: %s.", who, strings.TrimRight(linkError, "."))).
		so("It retries with exponential backoff, and each attempt costs the master a snapshot.").
		help("Remove the cause. `vedette migrate check` lists what a master has that does not carry over.")
	return true
}

// unlinked is about a replica without a link to a master that is well.
func (j *judge) unlinked(s *Server, who string) {
	if j.distrusts(s, who) || j.incompatible(s.Addr, s.Info.LinkError, who) {
		return
	}
	since := "."
	if s.LinkDown >= time.Second {
		since = " for " + Span(s.LinkDown) + "."
	}
	f := j.say("unlinked", s.Addr, who+" has had no link to its master"+since)
	if since == "." {
		f.Cause = who + " has no link to its master."
	}
	switch why := s.Info.LinkError; {
	case isPassword(why):
		f.Kind = "masterauth"
		f.Cause = fmt.Sprintf("%s does not get in at its master: its masterauth is wrong, or missing (%s).", who, why)
		f.help("Give it the master's password", at(s.Addr, "CONFIG SET masterauth PASSWORD"))
	case why == "" && j.f.Master.Trend.BadLogins >= loginsWarn:
		f.Kind = "masterauth"
		f.Cause = who + " does not get in at its master, which refuses a password all the time: its masterauth is wrong, or missing."
		f.help("Give it the master's password", at(s.Addr, "CONFIG SET masterauth PASSWORD"))
	case why != "":
		f.Cause += " The reason: " + strings.TrimRight(why, ".") + "."
		f.help("Look at the network between them, and at its log.")
	default:
		f.help("Its log says why. If that is a password", at(s.Addr, "CONFIG SET masterauth PASSWORD"))
	}
}
