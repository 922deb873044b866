package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Diagnose returns the findings for a replica set, most severe first.
func Diagnose(f *topology.Set) []Finding {
	ck := &checker{f: f, explainedBy: map[string]*Finding{}}
	ck.checkReplicaSet()
	ck.checkPath()
	checkMigration(ck)
	ck.checkSymptoms()
	ck.checkLosses()
	ck.checkBackups()
	ck.dropContradictedDrift()
	ck.citeChanges()
	return ck.results()
}

// DiagnoseServer returns the findings for a single server, without knowledge of its replica set.
func DiagnoseServer(at time.Time, s topology.Server) []Finding {
	subject := "The master " + s.Addr
	if s.Role = s.Info.RoleName(); s.Role == "slave" {
		subject = "The replica " + s.Addr
	}
	ck := &checker{f: &topology.Set{At: at, Master: topology.Server{Addr: s.Addr}}, explainedBy: map[string]*Finding{}}
	if ck.checkAvailability(&s, subject) == nil {
		ck.checkInfo(&s, subject)
		budgetOf(&s).check(ck, &s, subject)
		ck.checkService(&s, subject, nil)
		ck.checkSyncLoop(&s, subject)
		if s.Role == "master" && s.LacksReplicas() {
			ck.reportMinReplicas(&s, subject)
		}
		if s.Info.LinkError != "" && s.Info.Guard != GuardRefusing {
			ck.reportLinkDown(&s, subject)
		}
	}
	return ck.results()
}

func (ck *checker) results() []Finding {
	found := make([]Finding, 0, len(ck.found))
	for _, finding := range ck.found {
		if finding.Master == "" && !finding.kind().has(shared) && !ck.isSentinel(finding.About) {
			finding.Master = ck.f.Name
		}
		finding.Command = cmp.Or(finding.Command, ck.defaultCommand(finding))
		finding.finish()
		found = append(found, *finding)
	}
	Sort(found)
	return found
}

// isSentinel reports whether addr belongs to a sentinel. Findings about a sentinel apply to all replica
// sets.
func (ck *checker) isSentinel(addr string) bool {
	return addr != "" && addr != ck.f.Master.Addr && slices.ContainsFunc(ck.f.Sentinels, func(s topology.Sentinel) bool { return s.Addr == addr })
}

// Sort orders findings by descending severity, then by their position in [Kinds]. Root causes and prominent
// hints come first.
func Sort(found []Finding) {
	urgent := func(f *Finding) int { return bit.Of(f.Health == Healthy && IsProminent(f) || f.rootCause) }
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Health, a.Health), cmp.Compare(urgent(&b), urgent(&a)), cmp.Compare(a.kind().rank(), b.kind().rank()))
	})
}

// checker collects findings about one replica set. Its methods take a subject such as "The master
// 10.0.0.1:6379", which starts their messages.
type checker struct {
	f     *topology.Set
	found []*Finding
	// explainedBy maps a server's address to a finding about another server that is the root cause of
	// its state.
	explainedBy map[string]*Finding
	slowPaths   []slowPath // collected for checkNetwork
}

// report adds a finding with the default severity of its kind, and returns it for chaining.
func (ck *checker) report(kind Kind, about, cause string) *Finding {
	found := &Finding{Kind: string(kind), Health: kind.info().health, About: about, Cause: cause}
	ck.found = append(ck.found, found)
	return found
}

// findingFor returns the first finding about addr that affects the health status. It falls back to the
// root cause in explainedBy, and may return nil. Mere slowness explains no other fault, so it is skipped.
func (ck *checker) findingFor(addr string) *Finding {
	i := slices.IndexFunc(ck.found, func(f *Finding) bool {
		return f.About == addr && addr != "" && f.Health > Healthy && !f.kind().has(slowness)
	})
	if i < 0 {
		return ck.explainedBy[addr]
	}
	return ck.found[i]
}

func (f *Finding) advise(advice string, commands ...string) *Finding {
	f.Advice, f.Commands = advice, slices.DeleteFunc(commands, func(c string) bool { return c == "" })
	return f
}

func (f *Finding) impact(consequence string) *Finding {
	f.Consequence = strings.TrimSpace(f.Consequence + " " + consequence)
	return f
}

// cliCommand returns the shell command that sends command to addr.
func cliCommand(addr, command string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "vedette cli " + command
	}
	return fmt.Sprintf("vedette cli -h %s -p %s %s", shellquote.Quote(host), port, command)
}

// sentinelCommand returns the shell command that sends a SENTINEL subcommand to the reporting sentinel.
func (ck *checker) sentinelCommand(format string, args ...any) string {
	if ck.f.Via == "" {
		return "vedette cli -p 26379 SENTINEL " + fmt.Sprintf(format, args...)
	}
	return cliCommand(ck.f.Via, "SENTINEL "+fmt.Sprintf(format, args...))
}

// sentinelPort guesses the port of the other sentinels.
func (ck *checker) sentinelPort() string { return cmp.Or(portOf(ck.f.Via), "26379") }

// toolCommand returns the shell command that runs a vedette subcommand on this replica set.
func (ck *checker) toolCommand(command string, options ...string) string {
	words := append([]string{"vedette", command, ck.name()}, options...)
	if ck.f.Via != "" {
		words = append(words, "--sentinel", ck.f.Via)
	}
	return strings.Join(words, " ")
}

func (ck *checker) name() string { return shellquote.Quote(ck.f.Name) }

// addReplicaCommand returns the shell command that makes addr a replica of the master.
func (ck *checker) addReplicaCommand(addr string) string {
	if ck.clustered() {
		return "vedette cluster add --replica " + ck.f.Master.Addr + " " + addr
	}
	host, port, _ := net.SplitHostPort(ck.f.Master.Addr)
	return cliCommand(addr, "REPLICAOF "+host+" "+port)
}

// repointCommands returns the shell commands that move a replica from another master back to this one.
func (ck *checker) repointCommands(addr string) []string {
	if ck.clustered() {
		return ck.resyncCommands(addr)
	}
	return []string{ck.addReplicaCommand(addr)}
}

// resyncCommands returns the shell commands that force a full sync of a replica.
func (ck *checker) resyncCommands(addr string) []string {
	if ck.clustered() {
		return []string{"vedette cluster remove " + addr, ck.addReplicaCommand(addr)}
	}
	return []string{cliCommand(addr, "REPLICAOF NO ONE"), ck.addReplicaCommand(addr)}
}

// clustered reports whether the servers are nodes of a Redis Cluster, which refuse REPLICAOF.
func (ck *checker) clustered() bool { return ck.f.Cluster != "" || ck.f.Master.Info.Cluster }

// monitoredName returns the shell-quoted name for SENTINEL REMOVE and MONITOR. For a shard, that is the
// cluster's name.
func (ck *checker) monitoredName() string { return shellquote.Quote(cmp.Or(ck.f.Cluster, ck.f.Name)) }
