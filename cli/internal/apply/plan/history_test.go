package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

const (
	reverting = "deleted-lines: revert\n" + example
	alice     = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p alice"
	bob       = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHsKLqeplhpW+uObz5dvMgjz1OxfM/XXUB+VHtZ6isGN bob"
)

// accepting returns g with the consent to all effects of its first plan.
func (w *world) accepting(g *Goal) *Goal {
	p := Make(g, w.observe(g))
	g.Accept = p.Unaccepted()
	return g
}

// replaceAndReturn replaces a lost member, which then boots with its old configuration.
func (w *world) replaceAndReturn(name string) {
	former := *w.host(name)
	w.lose(name)
	w.run(w.goal(strings.Replace(example, name, "db4", 1)), nil)
	former.outside = true
	w.machines[name] = &former
}

// after returns a scenario that applies a commit with the replacements, and then goes to a file without them.
func after(name, file string, prepare func(*world, *Goal), replacements ...string) scenario {
	return scenario{name, "", "", func(w *world, g *Goal) {
		w.run(w.accepting(w.goal(strings.NewReplacer(replacements...).Replace(file))), nil)
		*g = *w.goal(file)
		if prepare != nil {
			prepare(w, g)
		}
	}}
}

func rollsBack(_ *world, g *Goal) {
	g.Software, g.Upgrade, g.Version = software("0.3.0"), true, "0.4.0"
}

func historyScenarios() []scenario {
	full := func(w *world, _ *Goal) { w.used = map[string]int64{"orders": 4<<30 + 1} }
	const upgraded = "binary: 0.4.0\nhosts:"
	return []scenario{
		{"a replaced master returns", "db3]", "db3, db4]", func(w *world, _ *Goal) { w.replaceAndReturn("db1") }},
		{"a replaced master has rejoined by itself", "db3]", "db3, db4]", func(w *world, _ *Goal) {
			w.replaceAndReturn("db1")
			w.host("db1").outside = false
			w.listed = append(w.listed, "db1")
		}},
		{"a returned host is needed for the majority", "db3]", "db4]", func(w *world, _ *Goal) {
			w.replaceAndReturn("db1")
			w.host("db1").outside = false
			w.listed = append(w.listed, "db1")
			w.lose("db3")
		}},
		after("revert settings and a user", reverting, nil, "4gb", "4gb, appendonly: no, down-after-milliseconds: 900", "+@read", "+@read, shop: +get"),
		after("revert a limit", strings.Replace(reverting, "maxmemory: 4gb", "", 1), nil, "settings: {", "settings: {maxmemory: 7gb"),
		after("revert a limit that the data needs", strings.Replace(reverting, "maxmemory: 4gb", "", 1),
			func(w *world, _ *Goal) { w.used = map[string]int64{"orders": 6 << 30} }, "settings: {", "settings: {maxmemory: 7gb"),
		after("revert the rules of default", reverting, nil, "+@read", `+@read, default: "~* &* +@all -@admin -flushall"`),
		after("revert a startup setting", reverting, nil, "4gb", "4gb, databases: 32"),
		after("roll back", example, rollsBack, "hosts:", upgraded),
		after("roll back a newer setting too", reverting, rollsBack, "hosts:", upgraded, "4gb", "4gb, fair-client-limits: no"),
		after("roll back with a newer setting", strings.Replace(example, "4gb", "4gb, fair-client-limits: no", 1), rollsBack, "hosts:", upgraded),
		after("roll back to a binary that rejects a file", example, func(w *world, g *Goal) {
			rollsBack(w, g)
			w.host("db3").rejection = "server.conf, at the directive later: Bad directive"
		}, "hosts:", upgraded),
		{"a retention of a minute", "/backups", "/backups, keep: 1m", func(w *world, _ *Goal) { w.prunable = map[string]int{"orders": 6} }},
		{"a shorter retention that deletes nothing", "/backups", "/backups, keep: 2d", func(w *world, _ *Goal) { w.prunable = map[string]int{"orders": 0} }},
		{"a limit without a unit", "4gb", "512", nil},
		{"install a limit without a unit", "4gb", "512", nil},
		{"a limit below the data", "4gb", "1gb", full},
		{"a higher limit and eviction on a full server", "4gb", "5gb, maxmemory-policy: allkeys-lru", full},
		{"rules that were meant to be added", "+@read", "+@read, default: -flushall", nil},
		{"applications may only read", "+@read", `+@read, default: "~* +@read"`, nil},
		{"add operators", "hosts:", fmt.Sprintf("operators: [%s, %s]\nhosts:", alice, bob), func(_ *world, g *Goal) { g.Operator = g.File.Operators[0] }},
		after("remove an operator", "operators: ["+alice+"]\n"+example, nil, "alice", "alice, "+bob),
		after("remove all operators", example, nil, "hosts:", "operators: ["+alice+"]\nhosts:"),
		{"install with a data directory and a metrics port", "    settings:", "    metrics-port: 9379\n    settings:", func(_ *world, g *Goal) { g.File.DataDirectory = "/data" }},
		{"move the data", "hosts:", "data-directory: /data\nhosts:", nil},
		{"move the data to a directory in use", "hosts:", "data-directory: /data\nhosts:", func(w *world, _ *Goal) { w.host("db2").DataObstacle = "/data is not empty" }},
		{"serve containers", "[app1]", "[{host: app1, container-address: 172.17.0.1}]\nbinary: 0.4.0", nil},
		after("close the metrics port", example, nil, "    settings:", "    metrics-port: 9379\n    settings:"),
		{"install on an old systemd", "", "", func(w *world, _ *Goal) { w.host("db2").SystemdVersion = 219 }},
	}
}

// After any series of commits, of which some runs were abandoned, the deployment is as if the last had been installed.
func TestResultDependsOnlyOnTheFile(t *testing.T) {
	tier.Need(t, tier.CI)
	choices := map[string][]string{
		"appendonly": {"no", "yes"}, "save": {`"60 1"`}, "timeout": {"30", "60"}, "maxmemory-policy": {"allkeys-lru"}, "databases": {"8", "32"},
		"failover-timeout": {"9000"}, "config-get-without-permission": {"deny"},
	}
	fresh := map[string]string{"appendonly": "yes", "timeout": "0", "maxmemory-policy": "noeviction", "databases": "16", "failover-timeout": "60000",
		"config-get-without-permission": "public"}
	rapid.Check(t, func(t *rapid.T) {
		pick := func(list ...string) string { return rapid.SampledFrom(list).Draw(t, "choice") }
		commit := func() string {
			var lines []string
			for _, name := range slices.Sorted(maps.Keys(choices)) {
				if value := pick(append([]string{"", ""}, choices[name]...)...); value != "" {
					lines = append(lines, name+": "+value)
				}
			}
			return fmt.Sprintf("deleted-lines: revert\nhosts: [a, b, %s]\n%s\nsets: {s: {%s settings: {%s}, users: {%s}}}", pick("c", "c", "d"),
				pick("", "data-directory: /data"), pick("", "metrics-port: 9000,"), strings.Join(lines, ", "), pick("", "u: +get", "u: +set, v: +get"))
		}
		w := &world{t: t}
		w.run(w.accepting(w.goal(commit())), nil)
		w.spec.MarkRunning()
		w.abandoned = true
		for range 3 {
			w.run(w.accepting(w.goal(commit())), func() bool { return rapid.IntRange(0, 12).Draw(t, "interruption") == 12 })
		}
		g := w.goal(commit())
		g.Force, g.Accept = true, []string{WidenRights.Of("s")}
		w.run(g, nil)
		w.checkReached(g)
		set := g.File.Set
		for item, value := range w.values {
			if _, inFile := set.Values()[item]; !inFile && (item.Kind == desired.KindUser || (fresh[item.Name] != "" && value != fresh[item.Name])) {
				t.Fatalf("the %v is left as %q", item, value)
			}
		}
		for name := range deployfile.SetOf(w.spec.Sets()[0]).Settings {
			if set.Settings[name] == "" {
				t.Fatalf("a new host would get %s", name)
			}
		}
		for _, h := range g.File.Hosts {
			m := w.host(h.Name)
			got := fmt.Sprint(cmp.Or(m.settings["s databases"], "16"), " ", cmp.Or(m.settings["s http-port"], "0"), " ", m.DataDirectory)
			if want := fmt.Sprint(cmp.Or(set.Settings["databases"], "16"), " ", set.MetricsPort, " ", g.File.DataDirectory); got != want {
				t.Fatalf("%s has %s, want %s", h.Name, got, want)
			}
		}
	})
}

// vedette init --add can list a host without a record of its past.
func TestRunningHostThatIsNoMemberJoinsAnew(t *testing.T) {
	w, g := edited(t, "db3]", "db3, db4]")
	w.replaceAndReturn("db1")
	w.formed = false // the quorum is ahead of the members
	if err := w.spec.Add(g.File.Spec().Hosts[0]); err != nil {
		t.Fatal(err)
	}
	w.values[quorum] = "3"
	w.run(g, nil)
	w.checkReached(g)
}

func TestMemberThatNeverLeftIsNotReset(t *testing.T) {
	resets := func(w *world) bool {
		g := w.goal(example)
		return slices.ContainsFunc(Make(g, w.observe(g)).Steps, func(s Step) bool { return s.Action == Reset })
	}
	w, g := edited(t, "db2", "db4")
	w.abandoned = true
	w.run(g, func() bool { return slices.Contains(w.spec.Retired, "db2") })
	if resets(w) {
		t.Error("after the revert of a replacement that had only begun")
	}

	w, g = edited(t, "db2", "db4")
	w.run(g, nil)
	w.formed = false
	w.run(w.goal(strings.Replace(example, "db2", "db4, {host: db2, ssh: false}", 1)), nil)
	w.host("db2").Units = maps.Clone(w.host("db3").Units) // installed by hand
	if w.listed = append(w.listed, "db2"); resets(w) {
		t.Error("after an installation by hand")
	}
}

func TestOutsiderKeepsTheOnlyReplicaUntilAnotherRuns(t *testing.T) {
	w, g := edited(t)
	w.host("db3").Units[service.Server] = Unit{}
	s := w.observe(g)
	delete(s.Live.Voters, "db2")
	steps := fmt.Sprint(Make(g, s).Steps)
	if start, reset := strings.Index(steps, "db3: enable and start"), strings.Index(steps, "db2: stop the processes"); start < 0 || reset < start {
		t.Error(steps)
	}
}

func TestUncountedBackupsNeedConsentWhereverTheyAre(t *testing.T) {
	w, g := edited(t, "backup1, to: /backups", "backup2, to: /mnt/backups, keep: 1h")
	for _, w.prunable = range []map[string]int{nil, {"orders": SomeBackups}} {
		if p := Make(g, w.observe(g)); !slices.Equal(p.Unaccepted(), []string{"delete-backups:orders"}) {
			t.Errorf("with %v: %v", w.prunable, p.Effects)
		}
	}
}

func TestNewerWorkstationLeavesThePinnedVersionAlone(t *testing.T) {
	w, g := edited(t, "hosts:", "binary: 0.4.0\nhosts:")
	w.run(g, nil)
	g.Version = "0.4.1"
	if p := Make(g, w.observe(g)); len(p.Steps) > 0 {
		t.Error(p.Steps)
	}
}

func TestFewerHostsAreJudgedAgainstUnchangedSettings(t *testing.T) {
	w, g := edited(t, "db3]", "db3, db4]")
	w.run(g, nil)
	g, w.values[setting("min-replicas-to-write")] = w.goal(example), "2"
	s := w.observe(g)
	s.Live.Instances[w.spec.FirstInstance()].Usage[0] = desired.Usage{Master: true, Replicas: 3}
	if p := Make(g, s); !slices.Equal(p.Unaccepted(), []string{"stop-writes:orders"}) {
		t.Error(p.Effects)
	}
}

func TestEachEffectNeedsItsOwnConsent(t *testing.T) {
	w := &world{t: t, prunable: map[string]int{"orders": 6}}
	first := example + "  jobs: {}\n"
	w.run(w.accepting(w.goal(first)), nil)
	g := w.goal(strings.NewReplacer("/backups", "/backups, keep: 1h", "4gb", "512").Replace(example))
	all := []string{"delete-backups:orders", "remove-set:jobs", "stop-writes:orders"}
	for i, c := range []struct {
		consent Consent
		lacking []string
	}{
		{Consent{}, all}, {Consent{Force: true}, []string{all[0], all[2]}}, {Consent{Accept: all[:1]}, all[1:]},
		{Consent{Accept: []string{"delete-backups:jobs"}}, all}, {Consent{Accept: all}, nil},
	} {
		g.Consent = c.consent
		g.LimitForce(&w.spec)
		p := Make(g, w.observe(g))
		if lacking := slices.Sorted(slices.Values(p.Unaccepted())); !slices.Equal(lacking, c.lacking) || (p.Next() == nil) != (len(lacking) > 0) {
			t.Errorf("case %d lacks %v, and would run %v", i, lacking, p.Next())
		}
	}
}

func TestOnlyEmptyHostsAreAdvisedToStartAgain(t *testing.T) {
	for name, change := range map[string]func(*Host){
		"filtered":    func(h *Host) { h.Responding, h.Filtered = 0, "timed out" },
		"refusing":    func(h *Host) { h.Responding = 0 },
		"without ssh": func(h *Host) { *h = Host{Err: "timed out"} },
	} {
		w, g := edited(t)
		s := w.observe(g)
		for host, h := range s.Hosts {
			change(&h)
			s.Hosts[host], s.Live = h, nil
		}
		p := Make(g, s)
		if running := w.host("db1").Units[service.Server].Running; p.Down == "" || strings.Contains(p.Down, "purge") || strings.Contains(p.Down, "rebuild") != (name == "without ssh") || !running {
			t.Errorf("%s: %q", name, p.Down)
		}
	}
}

func TestTrustInCopies(t *testing.T) {
	a, _ := operators.ParseKey(alice)
	b, _ := operators.ParseKey(bob)
	offer := func(number int, signer operators.Key, deployment, fault string) Offer {
		return Offer{Header: operators.Header{Deployment: deployment, Number: number, Signer: signer}, Fault: fault}
	}
	older, byBob, forged := offer(4, a, "d", ""), offer(5, b, "d", ""), offer(9, a, "d", "its signature is invalid")
	for name, c := range map[string]struct {
		trust  Trust
		offers []Offer
		want   string // the number, or a part of the error
	}{
		"the newest":                     {Trust{}, []Offer{older, offer(6, a, "d", "")}, "6"},
		"the directory is current":       {Trust{Deployment: "d", Number: 4}, []Offer{older}, "none"},
		"the hosts have an older one":    {Trust{Deployment: "d", Number: 7}, []Offer{older, byBob}, "none"},
		"an unlisted signer":             {Trust{}, []Offer{older, byBob}, "--accept trust-signer:SHA256:"},
		"with consent":                   {Trust{Consent: Consent{Accept: []string{TrustSigner.Of(b.Fingerprint())}}}, []Offer{older, byBob}, "5"},
		"force is no consent":            {Trust{Consent: Consent{Force: true}}, []Offer{byBob}, "does not list"},
		"the file removes the signer":    {Trust{Deployment: "d", Number: 4, Known: []operators.Key{b}}, []Offer{byBob}, "5"},
		"a host records a newer one":     {Trust{}, []Offer{older, forged}, "signature is invalid"},
		"the newer one is lost":          {Trust{AcceptOutdated: true}, []Offer{older, forged}, "4"},
		"nothing else is left":           {Trust{AcceptOutdated: true}, []Offer{forged}, "signature is invalid"},
		"one host is damaged":            {Trust{}, []Offer{older, {Fault: "it is damaged"}}, "4"},
		"one host is of another project": {Trust{}, []Offer{offer(8, a, "other", ""), older, older}, "4"},
	} {
		c.trust.Listed = []operators.Key{a}
		got := "none"
		if chosen, err := c.trust.Choose(c.offers); err != nil {
			got = err.Error()
		} else if chosen != nil {
			got = fmt.Sprint(chosen.Number)
		}
		if got != c.want && (len(c.want) < 5 || !strings.Contains(got, c.want)) {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestEveryActionIsComplete(t *testing.T) {
	golden, err := os.ReadFile("testdata/plans.txt")
	if err != nil || bytes.Contains(golden, []byte("%!")) {
		t.Errorf("a text has the wrong arguments, or: %v", err)
	}
	for action, row := range table() {
		if row.Run == nil || row.texts[""] == "" || (row.Rotation != nil) != (strings.HasSuffix(string(action), "-rotation") || action == ReissueClients) {
			t.Errorf("the row of %s is incomplete", action)
		}
	}
}
