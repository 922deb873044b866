package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/topology"
)

// zoneProblem says why the running servers do not suit the zone rules, or returns "".
func (w *world) zoneProblem() string {
	rules := topology.ZoneRules{Only: w.values[setting(onlyZones)], Exclude: w.values[setting(excludeZones)]}
	var zones []string
	for _, name := range w.running(service.Server) {
		zones = append(zones, w.host(name).zone)
	}
	if w.values[setting(otherZone)] == "yes" && !topology.SpansZones(zones) {
		return fmt.Sprintf("%s with the zones %q", otherZone, zones)
	}
	if len(slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return !rules.Allows(zone) })) < 2 {
		return fmt.Sprintf("%+v with the zones %q", rules, zones)
	}
	return ""
}

// Between any two commits, a failover stays possible after each part of each step. Only a commit that also replaces
// a host may be refused.
func TestZoneRulesAlwaysSuitTheZones(t *testing.T) {
	layouts := []struct{ zones, rules []string }{
		{[]string{"", "", ""}, []string{""}},
		{[]string{"@a", "@b", "@c"}, []string{"", `only-zones: "a,b"`, "exclude-zones: c", `only-zones: "b,c", no-loss-other-zone: yes`}},
		{[]string{"@x", "@x", "@y"}, []string{"only-zones: x", "exclude-zones: y"}},
		{[]string{"@c", "@c", "@z"}, []string{"only-zones: c", "exclude-zones: z"}},
	}
	rapid.Check(t, func(t *rapid.T) {
		commit := func() string {
			l := rapid.SampledFrom(layouts).Draw(t, "layout")
			return fmt.Sprintf("deleted-lines: revert\nhosts: [%s%s, db2%s, db3%s]\nsets: {s: {settings: {%s}}}",
				rapid.SampledFrom([]string{"db1", "db4"}).Draw(t, "host"), l.zones[0], l.zones[1], l.zones[2], rapid.SampledFrom(l.rules).Draw(t, "rules"))
		}
		w := &world{t: t}
		w.install(commit(), nil)
		for range 3 {
			g := w.goal(commit())
			isReplacement := !slices.Contains(w.listed, g.File.Hosts[0].Name)
			if p := Make(g, w.observe(g)); isReplacement && strings.Contains(fmt.Sprint(p.Refusals), "while the zones change") {
				continue
			}
			w.run(g, func() bool {
				if problem := w.zoneProblem(); problem != "" {
					t.Fatal(problem)
				}
				return false
			})
			w.checkReached(g)
		}
	})
}

func TestUnsuitableZoneRulesAreRefused(t *testing.T) {
	const zoned = "hosts: [db1@a, db2@a, db3@b]\nsets: {s: {settings: {only-zones: 'a,b', no-loss-other-zone: yes}}}"
	for _, c := range [][3]string{
		{"db3@b", "db3@a", "not in two zones"},
		{"db3@b", "db4", "not in two zones"},
		{"db1@a, db2@a, db3@b", "db1@b, db2@a, db3@a", "while the zones change"},
		{"db1@a, db2@a", "db1@x, db2@x", "allow 1 of the data hosts"},
		{"'a,b'", "'a,b', exclude-zones: a", "allow 1 of the data hosts"},
		{zoned, "hosts: [db1@x, db2@y, db3@z]\nsets: {s: {}}", "allow 0 of the data hosts"}, // the deleted lines stay in effect
	} {
		w := &world{t: t}
		w.install(zoned, nil)
		g := w.goal(strings.Replace(zoned, c[0], c[1], 1))
		if p := Make(g, w.observe(g)); !strings.Contains(fmt.Sprint(p.Refusals), c[2]) {
			t.Errorf("with %s: %q, want %q", c[1], p.Refusals, c[2])
		}
	}
}
