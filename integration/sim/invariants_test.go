package sim

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/invariant"
)

// exemptions returns the documented invariants that are not checked after each step, and why.
func exemptions() map[invariant.Name]string {
	const cause = "it concerns the cause of a silence, which no step shows; "
	return map[invariant.Name]string{
		"FreshVotes":                 cause + "TestNoFalseAlarm and stale_votes_test.go stage the causes",
		"SilenceIsCorroborated":      cause + "TestDetectionRaisesNoFalseAlarm stages the causes",
		"IsolatedMasterKeepsSet":     cause + "TestDetectionPause stages the isolation",
		"NewestDataWins":             "a check would repeat the promotion rule and its timeouts; TestComebackSeeds checks the surviving data",
		"SharedFaultKeepsMaster":     "no schedule fails the disks of several data servers; see TestSameDiskFault",
		"ForeignServersUntouched":    "only the scenarios of identity_test.go have foreign servers, and they check them",
		"RescueWaivedOnlyIfLossless": "a step does not show rescue files; see TestRescueWaiver",
		"LoadingMasterKeepsRole":     "a server's step does not show that it loads; see TestAllServersLoad",
		"LoneMasterIsCurrent":        "a violation shows as one of MembersHaveAckedWrites or FreshReads; see TestWitnessSeeds",
		"ReplicaHasPrefix":           "a step shows offsets, not the stream's bytes; checkData compares the servers' keys after the faults",
		"DatasetMatchesStream":       "a step does not show the dataset; checkData compares the servers' keys after the faults",
		"MapHasNewestClaim":          "the nodes' views are collected outside the state machine, and are not traced; the model checks it",
		"MasterKeepsKeys":            "a step does not show keys; OwnerHasAckedWrites and checkKeys check them through replies",
		"NewestConnectionSurvives":   "a step does not show connections; TestProxyResumption stages the delayed request",
		"NothingSentAfterGivingUp":   "simulated applications never stop waiting; see proxy/waiting_test.go",
		"Recoverable":                "no single step violates liveness; a cluster must settle after its faults",
		"Completes":                  "no single step violates liveness; an application must get its replies within proxyTimeout",
	}
}

// documentedInvariants returns the names in the tables of invariants, and those that the models also check.
func documentedInvariants(t *testing.T) map[invariant.Name]bool {
	names := map[invariant.Name]bool{}
	for _, dir := range []string{"failover", "replication", "server/cluster", "proxy"} {
		text, err := os.ReadFile(filepath.Join("../..", dir, "DESIGN.md"))
		tables := regexp.MustCompile(`\| Invariant \|.*\n.*\n((?:\|.*\n)+)`).FindAllStringSubmatch(string(text), -1)
		if len(tables) == 0 {
			t.Fatalf("%s/DESIGN.md has no table of invariants: %v", dir, err)
		}
		for _, table := range tables {
			for row := range strings.Lines(table[1]) {
				name := regexp.MustCompile("^\\|[^|]+\\| `(\\w+)`").FindStringSubmatch(row)
				if name == nil {
					t.Fatalf("%s/DESIGN.md has an invariant without a name: %s", dir, row)
				}
				names[invariant.Name(name[1])] = true
			}
		}
		for _, name := range regexp.MustCompile("also checks? `(\\w+)`").FindAllStringSubmatch(string(text), -1) {
			names[invariant.Name(name[1])] = true
		}
	}
	return names
}

// An invariant counts as checked only if it applies to a step of a real run.
func TestDocumentedInvariantsAreChecked(t *testing.T) {
	checked := map[invariant.Name]int{}
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		a := newApplication(c, "a")
		a.send("I")
		c.run([]fault{{0, "delay s1 s2 5ms"}, {0, "delay s1 s3 5ms"}, {0, "delay s2 s3 5ms"},
			{0, "on +elected-leader kill k"}, {0, "kill n1"}, {8 * time.Second, "start n1 anew"}})
		c.must(a.receive(true))
		c.settle()
		maps.Copy(checked, c.invariants.Evaluations())
	})
	withCluster(t, 1, func(c *cluster) {
		c.command(c.nodes[1].addr(), "REPLICAOF", "NO", "ONE")
		c.settle()
		maps.Copy(checked, c.invariants.Evaluations())
	})
	withShards(t, 1, func(s *shards) {
		s.migrate()
		time.Sleep(2 * time.Second)
		s.check()
		maps.Copy(checked, s.invariants.Evaluations())
	})
	documented, exempt := documentedInvariants(t), exemptions()
	for name := range documented {
		if (checked[name] > 0) == (exempt[name] != "") {
			t.Errorf("%s must be either checked or exempt: checked %d times, exemption %q", name, checked[name], exempt[name])
		}
	}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(checked)), maps.Keys(exempt)) {
		if !documented[name] {
			t.Errorf("no DESIGN.md names %s", name)
		}
	}
}
