package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"
)

// Judge returns what is wrong with a set, the most important first.
func Judge(f *Facts) []Finding {
	j := &judge{f: f, because: map[string]*Finding{}}
	j.set()
	j.losses()
	return j.finished()
}

// Alone returns what is wrong with a server of which no set is known.
func Alone(at time.Time, s Server) []Finding {
	who := "The master " + s.Addr
	if s.Role = s.Info.RoleName(); s.Role == "slave" {
		who = "The replica " + s.Addr
	}
	j := &judge{f: &Facts{At: at, Master: Server{Addr: s.Addr}}, because: map[string]*Finding{}}
	if j.reach(&s, who) == nil {
		j.says(&s, who)
		if s.Role == "master" && s.lacksReplicas() {
			j.fewReplicas(&s, who)
		}
		if s.Info.LinkError != "" && s.Info.Guard != GuardRefusing {
			j.unlinked(&s, who)
		}
	}
	return j.finished()
}

func (j *judge) finished() []Finding {
	found := make([]Finding, 0, len(j.found))
	for _, one := range j.found {
		if !rowOf(one.Kind).shared && !j.watches(one.About) {
			one.Master = j.f.Name
		}
		one.finish()
		found = append(found, *one)
	}
	Sort(found)
	return found
}

// watches reports whether a sentinel is at an address. What is wrong with it is the same for all sets.
func (j *judge) watches(addr string) bool {
	return addr != "" && addr != j.f.Master.Addr && slices.ContainsFunc(j.f.Sentinels, func(s Sentinel) bool { return s.Addr == addr })
}

// Sort puts the most important first: by severity, then as [Kinds] are listed.
func Sort(found []Finding) {
	slices.SortStableFunc(found, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Health, a.Health), cmp.Compare(rankOf(a.Kind), rankOf(b.Kind)))
	})
}

// judge collects findings about one set.
type judge struct {
	f     *Facts
	found []*Finding
	// because has, by address, a finding about another server that explains the state of this one.
	because map[string]*Finding
}

// say adds a finding with the health of its kind, and returns it, so that the caller can add to it.
func (j *judge) say(kind, about, cause string) *Finding {
	found := &Finding{Kind: kind, Health: rowOf(kind).health, About: about, Cause: cause}
	j.found = append(j.found, found)
	return found
}

// about returns the first finding about a server or sentinel that is more than a hint, or else one that
// explains its state; nil if there is none.
func (j *judge) about(addr string) *Finding {
	i := slices.IndexFunc(j.found, func(f *Finding) bool { return f.About == addr && addr != "" && f.Health > Healthy })
	if i < 0 {
		return j.because[addr]
	}
	return j.found[i]
}

func (f *Finding) help(advice string, commands ...string) *Finding {
	f.Advice, f.Commands = advice, slices.DeleteFunc(commands, func(c string) bool { return c == "" })
	return f
}

func (f *Finding) so(consequence string) *Finding {
	f.Consequence = strings.TrimSpace(f.Consequence + " " + consequence)
	return f
}

// at returns the shell command that sends a command to one server or sentinel.
func at(addr, command string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "vedette cli " + command
	}
	return fmt.Sprintf("vedette cli -h %s -p %s %s", ShellWord(host), port, command)
}

// sentinel is a command for the sentinel whose view this is.
func (j *judge) sentinel(format string, args ...any) string {
	if j.f.Via == "" {
		return "vedette cli -p 26379 SENTINEL " + fmt.Sprintf(format, args...)
	}
	return at(j.f.Via, "SENTINEL "+fmt.Sprintf(format, args...))
}

// sentinelPort is where other sentinels probably listen.
func (j *judge) sentinelPort() string { return cmp.Or(portOf(j.f.Via), "26379") }

// tool is one of vedette's commands for the set.
func (j *judge) tool(command string, options ...string) string {
	words := append([]string{"vedette", command, j.name()}, options...)
	if j.f.Via != "" {
		words = append(words, "--sentinel", j.f.Via)
	}
	return strings.Join(words, " ")
}

func (j *judge) name() string { return ShellWord(j.f.Name) }

// follow is the command that makes a server a replica of the master.
func (j *judge) follow(addr string) string {
	if j.clustered() {
		return "vedette cluster add --replica " + j.f.Master.Addr + " " + addr
	}
	host, port, _ := net.SplitHostPort(j.f.Master.Addr)
	return at(addr, "REPLICAOF "+host+" "+port)
}

// comeBack are the commands that make a replica of somebody else one of the master.
func (j *judge) comeBack(addr string) []string {
	if j.clustered() {
		return j.anew(addr)
	}
	return []string{j.follow(addr)}
}

// anew are the commands that have a replica fetch all data again.
func (j *judge) anew(addr string) []string {
	if j.clustered() {
		return []string{"vedette cluster remove " + addr, j.follow(addr)}
	}
	return []string{at(addr, "REPLICAOF NO ONE"), j.follow(addr)}
}

// clustered reports whether the servers are nodes of a Redis Cluster, which refuse REPLICAOF.
func (j *judge) clustered() bool { return j.f.Cluster != "" || j.f.Master.Info.Cluster }

// whole is the name under which the set can be removed: that of its cluster, if it is a shard.
func (j *judge) whole() string { return ShellWord(cmp.Or(j.f.Cluster, j.f.Name)) }

// ShellWord quotes a name so that a command with it can be pasted.
func ShellWord(s string) string {
	plain := func(r rune) bool {
		return r < 0x80 && (unicode.IsLetter(r) || unicode.IsDigit(r) || strings.ContainsRune("-_.:/@%+=,", r))
	}
	if s != "" && !strings.HasPrefix(s, "-") && !strings.ContainsFunc(s, func(r rune) bool { return !plain(r) }) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Span is a time as people say it.
func Span(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", max(0, d.Milliseconds()))
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// Size is a number of bytes as people say it.
func Size(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", max(n, 0))
	}
	f, names := float64(n)/unit, []string{"KB", "MB", "GB", "TB"}
	for f >= unit && len(names) > 1 {
		f, names = f/unit, names[1:]
	}
	if f < 10 {
		return fmt.Sprintf("%.1f %s", f, names[0])
	}
	return fmt.Sprintf("%.0f %s", f, names[0])
}

// enough returns one and a half times n in megabytes, for CONFIG SET.
func enough(n int64) string {
	const mb = 1 << 20
	return fmt.Sprintf("%dmb", (n+n/2)/mb+1)
}

// list joins names as people do.
func list(names []string) string {
	switch n := len(names); n {
	case 0:
		return ""
	case 1:
		return names[0]
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}
