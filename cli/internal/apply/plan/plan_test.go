package plan

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

var rewrite = flag.Bool("rewrite", false, "regenerate testdata/plans.txt")

const example = `hosts: [db1, db2, db3]
applications: [app1]
sets:
  orders:
    settings: {maxmemory: 4gb}
    users: {reports: +@read}
    backup: {host: backup1, to: /backups}
`

// A scenario edits the example after its installation, or before it if the name begins with "install".
type scenario struct {
	name, old, replacement string
	prepare                func(*world, *Goal)
}

func rotation(kind bundle.RotationKind, finish bool) Rotation {
	if finish {
		return Rotation{Kind: kind, Step: bundle.StepRevoke, Early: true, End: true}
	}
	return Rotation{Kind: kind, Step: bundle.StepAdd, Early: true}
}

func scenarios() []scenario {
	const upgrade = "binary: 0.4.0\nhosts:"
	rotate := func(kind bundle.RotationKind, finish bool) func(*world, *Goal) {
		return func(w *world, g *Goal) {
			if g.Rotation = rotation(kind, false); finish {
				w.run(g, nil)
				g.Rotation = rotation(kind, true)
			}
		}
	}
	drift := func(w *world, _ *Goal) {
		w.chosen = []desired.Item{{Kind: desired.KindSetting, Name: "maxmemory"}, {Kind: desired.KindSetting, Name: "timeout"}}
		w.values[w.chosen[0]], w.values[w.chosen[1]] = "2gb", "60"
		delete(w.values, desired.Item{Kind: desired.KindUser, Name: "reports"})
	}
	persists := func(w *world, _ *Goal) {
		w.values[desired.Item{Kind: desired.KindSetting, Name: "appendonly"}] = "yes"
		w.values[desired.Item{Kind: desired.KindSetting, Name: "save"}] = ""
	}
	return append([]scenario{
		{"install", "", "", nil},
		{"install with a witness", ", db3]", "]\nwitnesses: [db3]", nil},
		{"install on unfit hosts", "", "", func(w *world, _ *Goal) {
			w.host("db1").Skew, w.host("db1").Fsync, w.host("db2").Disk, w.host("db2").Memory = time.Minute, time.Second, 1<<20, 1<<30
			w.host("db2").Listening, w.host("app1").Listening, w.host("app1").Arch = []int{26379}, []int{6379}, "arm64"
			w.host("db1").Unreachable, w.host("db1").HasData, w.host("db3").lost = map[string]string{"db2": "port 6379: timed out"}, true, true
		}},
		{"install without ssh", "db1,", "{host: db1, ssh: false},", nil},
		{"install without the directory", "", "", func(w *world, _ *Goal) { w.host("db1").Foreign = true }},
		{"adopt", "", "", func(w *world, g *Goal) { w.record, g.Version, w.spec.AppliedRevision = Record{}, "0.4.0", 5 }},
		{"upgrade", "hosts:", upgrade, func(w *world, _ *Goal) { w.spec.AppliedRevision = 5 }},
		{"upgrade without an application host", "hosts:", upgrade, func(w *world, _ *Goal) { w.lose("app1") }},
		{"upgrade without a member", "hosts:", upgrade, func(w *world, _ *Goal) { w.lose("db3") }},
		{"go back after a failed upgrade", "hosts:", "binary: 0.3.0\nhosts:", func(w *world, _ *Goal) {
			m := w.host("db2")
			m.Version, m.Digest, m.Units[service.Server] = "0.4.0", "0.4.0", Unit{Enabled: true}
		}},
		{"renew", "", "", func(_ *world, g *Goal) { g.Renew = true }},
		{"renew when due", "", "", func(w *world, _ *Goal) { w.host("app1").Bundles[Proxy] = Installed{"orders", 1, now.AddDate(0, 0, 9)} }},
		{"replace the CA", "", "", rotate(bundle.RotateCA, false)},
		{"replace the CA: finish", "", "", rotate(bundle.RotateCA, true)},
		{"replace the CA without an application host", "", "", func(w *world, g *Goal) { rotate(bundle.RotateCA, true)(w, g); w.host("app1").lost = true }},
		{"rotate admin", "", "", rotate(bundle.RotateAdmin, false)},
		{"rotate internal", "", "", rotate(bundle.RotateInternal, false)},
		{"rotate internal: finish", "", "", rotate(bundle.RotateInternal, true)},
		{"add two hosts", "db3]", "db3, db4, db5]", nil},
		{"replace the master", "db1", "db4", nil},
		{"replace a lost host", "db1", "db4", func(w *world, _ *Goal) { w.lose("db1") }},
		{"reinstall an erased host", "", "", func(w *world, _ *Goal) { w.lose("db1"); delete(w.machines, "db1") }},
		{"all hosts are erased", "", "", func(w *world, _ *Goal) { clear(w.machines) }},
		{"remove two hosts", "", "", func(w *world, _ *Goal) { w.run(w.goal(strings.Replace(example, "db3]", "db3, db4, db5]", 1)), nil) }},
		{"rename the master", "db1", "one", func(w *world, _ *Goal) { w.machines["one"] = w.host("db1") }},
		{"rename an application host", "app1", "web", func(w *world, _ *Goal) { w.machines["web"] = w.host("app1") }},
		{"change a zone", "db1", "db1@b", nil},
		{"move the backup", "backup1", "backup2", nil},
		{"delete lines", example[strings.Index(example, "appl"):], "", nil},
		{"delete the retention", "", "", func(w *world, _ *Goal) { w.spec.Backup.Options = []string{"--keep=30d"} }},
		{"change settings", "4gb", "3gb, down-after-milliseconds: 3000", nil},
		{"end persistence", "4gb", "4gb, appendonly: no", persists},
		{"end persistence with consent", "4gb", "4gb, appendonly: no", func(w *world, g *Goal) { persists(w, g); g.Force = true }},
		{"replace the AOF with save points", "4gb", "4gb, appendonly: no, save: 60 1", persists},
		{"drift", "", "", drift},
		{"drift and an edit", "4gb", "3gb", drift},
		{"drift overwritten", "", "", func(w *world, g *Goal) { drift(w, g); g.Overwrite = true }},
		{"rename the set", "orders:", "other:", nil},
		{"fixed facts", "settings: {", "settings: {databases: 32, ", nil},
		{"the file of another deployment", "db1, db2, db3", "x, y, z", nil},
		{"outdated by apply", "", "", func(w *world, _ *Goal) { w.host("db2").Stamp = Stamp{1, "alice"} }},
		{"outdated by bundles", "", "", func(w *world, _ *Goal) { w.spec.Serial-- }},
		{"uninstall", "", "", func(_ *world, g *Goal) { g.Uninstall = true }},
		{"purge", "", "", func(_ *world, g *Goal) { g.Uninstall, g.Purge = true, true }},
		{"after uninstall", "", "", func(w *world, g *Goal) { w.run(&Goal{File: g.File, Uninstall: true}, nil); w.formed = false }},
	}, slices.Concat(setScenarios(), historyScenarios(), placementScenarios())...)
}

func (c *scenario) start(t *testing.T) (*world, *Goal) {
	w := &world{t: t}
	if !strings.HasPrefix(c.name, "install") {
		w.install(example, nil)
	}
	g := w.goal(strings.Replace(example, c.old, c.replacement, 1))
	if c.prepare != nil {
		c.prepare(w, g)
	}
	return w, g
}

// The procedures are pinned, and planning again after each step runs exactly the plan that was shown.
func TestGoldenPlans(t *testing.T) {
	var out strings.Builder
	for _, c := range scenarios() {
		t.Run(c.name, func(t *testing.T) {
			w, g := c.start(t)
			p := Make(g, w.observe(g))
			fmt.Fprintf(&out, "\n# %s\n", c.name)
			if len(p.Refusals) > 0 || p.Down != "" {
				fmt.Fprintf(&out, "refused (no master: %v)\n", p.Down != "")
				p.Steps, p.Hosts, p.Notes = nil, nil, p.Refusals
				if len(p.Refusals) == 0 {
					p.Notes = []string{p.Down}
				}
			}
			for _, step := range p.Steps {
				fmt.Fprintln(&out, strings.TrimSuffix(fmt.Sprintf("%-16s %v; BLOCKED: %s", step.Action, step, step.Blocked), "; BLOCKED: "))
			}
			for _, effect := range p.Effects {
				fmt.Fprintf(&out, "  %s (accepted: %v): %s\n", effect.ID, effect.Accepted, effect.Text)
			}
			if len(p.Unaccepted()) > 0 {
				p.Steps = nil
			}
			for _, h := range p.Hosts {
				fmt.Fprintf(&out, "  %s: %v to %v\n", h.Host, h.Before, h.After)
			}
			for _, d := range p.Drift {
				fmt.Fprintln(&out, "  drift:", d)
			}
			for _, note := range p.Notes {
				fmt.Fprintln(&out, " ", note)
			}
			if ran, shown := w.run(g, nil), slices.DeleteFunc(p.Steps, func(s Step) bool { return s.Blocked != "" }); fmt.Sprint(ran) != fmt.Sprint(shown) {
				t.Errorf("ran   %q\nshown %q", ran, shown)
			}
		})
	}
	if *rewrite {
		if err := os.WriteFile("testdata/plans.txt", []byte(out.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, _ := os.ReadFile("testdata/plans.txt"); string(want) != out.String() {
		t.Error("the plans have changed; run with -args -rewrite, and review the diff")
	}
}

// Every plan is made from a new observation, so each step boundary is an interruption. This test also stops
// each procedure at every point within its steps.
func TestEveryInterruption(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, c := range scenarios() {
		if strings.HasPrefix(c.name, "installed sets") && !strings.HasSuffix(c.name, "a shard") {
			continue // they are slow, and TestGeneratedLayoutsConverge interrupts them
		}
		t.Run(c.name, func(t *testing.T) {
			for point, left := 1, 0; left <= 0; point++ {
				w, g := c.start(t)
				p := Make(g, w.observe(g))
				left = point
				w.run(g, func() bool { left--; return left == 0 })
				if p.Next() != nil && len(p.Drift) == 0 && !g.Uninstall && !slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Blocked != "" }) {
					w.checkReached(g)
				}
			}
		})
	}
}

// Generated series of files combine the procedures with each other, with a fault, and with interruptions.
func TestGeneratedChangesConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, pool := &world{t: t}, strings.Fields("a b c d e f g")
		sometimes := func() bool { return rapid.IntRange(0, 5).Draw(t, "chance") == 5 }
		pick := func(list ...string) string { return rapid.SampledFrom(list).Draw(t, "choice") }
		file := func(kept string) string {
			hosts := slices.DeleteFunc(rapid.Permutation(pool).Draw(t, "hosts"), func(name string) bool { return name == kept })
			return fmt.Sprintf("hosts: [%s, %s%s]\napplications: [%s]\nbinary: %s\nsets: {s: {settings: {%s}, users: {%s}, %s}}",
				strings.Join(hosts[:rapid.IntRange(2, 4).Draw(t, "size")], ", "), kept, pick("", "@z"), pick("", "app1", "app1, app2", "app2"), pick("0.3.0", "0.4.0"),
				pick("", "maxmemory: 1gb", "maxmemory: 2gb"), pick("", "u: +get", "u: +set"), pick("", "backup: {host: app1, to: /a}", "backup: {host: vault, to: /b}"))
		}
		w.install(file("a"), sometimes)
		for round := range 4 {
			hosts := rapid.Permutation(w.spec.HostNames()).Draw(t, "members")
			victim, renamed := hosts[1], fmt.Sprint("new", round)
			switch m := w.host(victim); pick("", "lost", "renumbered", "renamed", "stopped") {
			case "lost":
				w.lose(victim)
				pool[slices.Index(pool, victim)] = renamed
			case "renumbered":
				w.lose(victim)
				fallthrough
			case "renamed":
				w.machines[renamed], pool[slices.Index(pool, victim)], hosts[0] = m, renamed, renamed
			case "stopped":
				m.Units[service.Sentinel] = Unit{}
			}
			g := w.goal(file(hosts[0]))
			if g.Renew = sometimes(); w.spec.Rotation == nil {
				g.Rotation = rotation(bundle.RotationKind(pick("", "ca", "admin", "internal")), false)
			} else if !sometimes() {
				g.Rotation = rotation(w.spec.Rotation.Kind, true)
			}
			t.Logf("%q", w.run(g, sometimes))
			w.checkReached(g)
		}
	})
}
