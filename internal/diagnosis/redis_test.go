package diagnosis

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// redisFacts returns healthy Redis servers, as a tool sees them. kinds has V for each Vedette sentinel, and R for each
// Redis Sentinel.
func redisFacts(kinds string) *topology.Set {
	f := healthyFacts()
	f.OverRedis = true
	f.Master.Asked = true
	f.Master.Entry.DownAfter = 30 * time.Second
	f.MasterSettings = map[string]string{"save": "3600 1", "appendonly": "no", "appendfsync": "everysec", "min-replicas-to-write": "0", "min-replicas-max-lag": "10"}
	for i := range f.Sentinels {
		f.Sentinels[i].Redis, f.Sentinels[i].Asked = kinds[i] == 'R', true
	}
	return f
}

func findKind(found []Finding, kind Kind) Finding {
	if i := slices.IndexFunc(found, func(f Finding) bool { return f.Is(kind) }); i >= 0 {
		return found[i]
	}
	return Finding{}
}

// toolsOverRedis lists the subcommands of vedette that work with Redis servers. A new one in any advice must be added
// here, or to needsVedetteServers.
func toolsOverRedis() []string {
	return []string{"acknowledge", "backup", "check", "cli", "cluster", "config", "failover", "history", "install", "migrate", "proxy", "restore",
		"resume", "rotate-password", "status", "uninstall", "user"}
}

// missingOverRedis returns the first thing in text that a deployment of Redis servers does not have, or "".
func missingOverRedis(text string) string {
	for _, m := range regexp.MustCompile(`\bvedette ([a-z][a-z-]+)`).FindAllStringSubmatch(text, -1) {
		if !slices.Contains(toolsOverRedis(), m[1]) {
			return m[0]
		}
	}
	return regexp.MustCompile(`rescue|\.alone-|\.no-loss|vedette\.yaml|vedette-server|availability-zone|fair-client|REPLICAOF GUARD|NOLOSS`).FindString(text)
}

// checkAdviceOverRedis repeats the diagnosis of a fault as if the servers were Redis servers.
func checkAdviceOverRedis(t *testing.T, f topology.Set) {
	t.Helper()
	f.OverRedis = true
	for _, found := range Diagnose(&f) {
		if missing := missingOverRedis(strings.Join([]string{found.Consequence, found.Advice, found.Remedy, found.Command}, " ")); missing != "" {
			t.Errorf("over Redis, %s advises %q: %s", found.Kind, missing, found.Line())
		}
	}
}

// No string of any check survives as advice or as a command over Redis, if it names something that is missing there.
func TestAdviceExistsOverRedis(t *testing.T) {
	files, _ := filepath.Glob("*.go")
	sh, removed := shell{f: redisFacts("VVV")}, 0
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") || name == "kinds.go" {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			literal, ok := node.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				continue
			}
			text, _ := strconv.Unquote(literal.Value)
			if missingOverRedis(text) == "" {
				continue
			}
			removed++
			for _, f := range []*Finding{new(Finding).advise(text), new(Finding).advise("Run", startUnit("", text)), new(Finding).instruct("Run", text)} {
				sh.writeRemedy(f)
				if missing := missingOverRedis(f.Advice + " " + f.Command); missing != "" || f.Advice == "" {
					t.Errorf("%s: over Redis, the advice is %q", name, f.Advice)
				}
			}
		}
	}
	if removed == 0 {
		t.Error("no advice for Vedette servers was found")
	}
}

func TestUnavailableAdviceIsRemoved(t *testing.T) {
	for _, c := range []struct {
		name, sentinels string
		remedy          remedy
		want            string
	}{
		{"one sentence", "VVV", remedy{text: "Replace the certificate." + renewalHint}, "Replace the certificate."},
		{"a command and its introduction", "VVV", remedy{text: "Check the host. To start it", commands: []command{startUnit("", "vedette-server")}}, "Check the host."},
		{"a sentence before a command", "VVV", remedy{text: "Edit vedette.yaml. Details", commands: []command{reads("vedette status")}}, "Details: vedette status"},
		{"a tool for Vedette sentinels", "RRR", remedy{text: "Check the host. Details", steps: []string{"vedette history m"}}, "Check the host."},
	} {
		f := &Finding{remedy: c.remedy}
		shell{f: redisFacts(c.sentinels)}.writeRemedy(f)
		if f.Advice != c.want {
			t.Errorf("%s: %q, want %q", c.name, f.Advice, c.want)
		}
	}
}

func TestMixedSentinels(t *testing.T) {
	const redisLeads, gap = "A Redis Sentinel would lead", "can therefore prevent a failover"
	forming := func(f *topology.Set) {
		f.Undecided.Code = topology.Forming
		f.Sentinels[0].State = "forming"
	}
	leaderless := func(f *topology.Set) {
		f.Undecided.Code = topology.NoMajority
		f.Sentinels[0].State = "no-quorum"
	}
	for _, c := range []struct {
		name, sentinels string
		edit            func(*topology.Set)
		worst           Kind // of the findings that are no hints
		impact          string
	}{
		{"first step", "VRR", forming, "", redisLeads},
		{"first step, seen by a Redis Sentinel", "RVR", func(f *topology.Set) { f.Sentinels[1].State = "forming" }, "", redisLeads},
		{"second step", "VVR", func(*topology.Set) {}, "", "If too few"},
		{"a majority that forms no cluster", "VVR", forming, KindForming, "If too few"},
		{"last one on the way back", "VRR", leaderless, "", redisLeads},
		{"one of each kind is left", "VVR", func(f *topology.Set) {
			leaderless(f)
			markSentinelDown(&f.Sentinels[1], true)
		}, KindSentinelRefused, redisLeads},
		{"no majority is left", "VRR", func(f *topology.Set) {
			forming(f)
			markSentinelDown(&f.Sentinels[1], true)
			markSentinelDown(&f.Sentinels[2], true)
		}, KindForming, "If too few"},
		{"an older version", "VRR", func(f *topology.Set) { forming(f); f.Sentinels[0].NeverVotes = true }, KindForming, gap},
		{"no-loss mode", "VVR", func(f *topology.Set) { f.Copies = &topology.Copies{State: "safe", Need: 2, Have: 3} }, "", gap},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := redisFacts(c.sentinels)
			c.edit(f)
			found := Diagnose(f)
			var worst Kind
			if found[0].Health > Healthy {
				worst = found[0].kind()
			}
			if mixed := findKind(found, KindMixedSentinels); worst != c.worst || !strings.Contains(mixed.Consequence, c.impact) {
				t.Errorf("want %q and %q, got:\n%s", c.worst, c.impact, strings.Join(Lines(f), "\n"))
			}
		})
	}
}

func TestExposure(t *testing.T) {
	for _, c := range []struct {
		name, sentinels   string
		settings          map[string]string
		failover, restart string // expected in the findings; "" if there is none
	}{
		{"defaults", "RRR", nil, "after 30 s (down-after-milliseconds), and loses all writes", "since its last snapshot (appendonly no, save 3600 1). If it is back within 30 s"},
		{"Vedette sentinels", "VVV", nil, "min-replicas-to-write is 0", "Unless it starts parked"},
		{"a minimum of replicas", "RRR", map[string]string{"min-replicas-to-write": "1", "min-replicas-max-lag": "3"}, "about 3 s of writes", "snapshot"},
		{"a disabled minimum", "RRR", map[string]string{"min-replicas-to-write": "1", "min-replicas-max-lag": "0"}, "min-replicas-max-lag 0 disables", "snapshot"},
		{"no persistence", "RRR", map[string]string{"save": ""}, "manual failover", "the master is empty"},
		{"AOF", "RRR", map[string]string{"appendonly": "yes"}, "asynchronous", "up to 2 s"},
		{"AOF with fsync", "RRR", map[string]string{"appendonly": "yes", "appendfsync": "always"}, "asynchronous", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := redisFacts(c.sentinels)
			maps.Copy(f.MasterSettings, c.settings)
			found := Diagnose(f)
			for kind, want := range map[Kind]string{KindFailoverExposure: c.failover, KindRestartExposure: c.restart} {
				got := findKind(found, kind)
				if !strings.Contains(got.Text, want) || (want == "") != (got.Kind == "") {
					t.Errorf("%s: %q, want %q", kind, got.Text, want)
				}
				if got.Kind != "" && (got.IsAlarm() || !strings.Contains(got.Advice, adoptionGuide)) {
					t.Errorf("%s is not a hint with the next step: %+v", kind, got)
				}
			}
		})
	}
}

func TestExposureNeedsEvidence(t *testing.T) {
	f := redisFacts("RRR")
	f.MasterSettings = nil
	found := Diagnose(f)
	if got := findKind(found, KindFailoverExposure); !strings.Contains(got.Text, "could not be read") || findKind(found, KindRestartExposure).Kind != "" {
		t.Errorf("without the settings: %+v", found)
	}
	for name, edit := range map[string]func(*topology.Set){
		"Vedette servers": func(f *topology.Set) { f.OverRedis = false },
		"no-loss mode":    func(f *topology.Set) { f.Copies = &topology.Copies{State: "safe", Need: 2, Have: 3} },
	} {
		f := redisFacts("VVV")
		edit(f)
		if got := findKind(Diagnose(f), KindFailoverExposure); got.Kind != "" {
			t.Errorf("%s: %s", name, got.Text)
		}
	}
}
