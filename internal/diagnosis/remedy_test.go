package diagnosis

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/topology"
)

// The remedy addresses the root cause, not one of its symptoms.
func TestRemedyAddressesCause(t *testing.T) {
	const noAuth = "NOAUTH Authentication required."
	for _, c := range []faultCase{
		{name: "master never started", edit: func(f *topology.Set) {
			markDown(&f.Master, "refused")
			f.Held.Code, f.Undecided.Code = topology.NeverReached, topology.Forming
			f.Replicas, f.Next, f.Sentinels = nil, "", f.Sentinels[:1]
		}, kind: KindMasterDown, advice: "Start the master"},
		{name: "password on one replica", edit: func(f *topology.Set) {
			markDown(&f.Replicas[1], "denied")
			f.Replicas[1].Text = noAuth
		}, kind: KindPassword, advice: "same password"},
		{name: "password on one connected replica", edit: func(f *topology.Set) {
			f.Replicas[1].LockedOut = noAuth
		}, kind: KindPassword, advice: "same password"},
		{name: "two sentinels stopped", edit: func(f *topology.Set) {
			f.Undecided.Code = topology.NoMajority
			f.Sentinels[0].Asked, f.Sentinels[0].State = true, "no-quorum"
			markSentinelDown(&f.Sentinels[1], true)
			markSentinelDown(&f.Sentinels[2], true)
		}, kind: KindNoMajority, advice: "Start the sentinels"},
	} {
		t.Run(c.name, c.test)
	}
}

// Advice about a server with foreign data leads with the harmless remedy, and warns before REPLICAOF.
func TestForeignDataIsNotReplacedWithoutWarning(t *testing.T) {
	const other = "10.0.0.9:6379"
	for name, edit := range map[string]func(*topology.Server){
		"master of another set":  func(r *topology.Server) { r.Trouble, r.OtherSet = "stranger", "cache" },
		"foreign server":         func(r *topology.Server) { r.Trouble = "stranger" },
		"replica in another set": func(r *topology.Server) { r.MovedTo, r.Follows = "cache", other },
		"another deployment":     func(r *topology.Server) { r.JoinedSet, r.Follows = "cache", other },
		"unknown master":         func(r *topology.Server) { r.Follows, r.Unfit = other, "follows another history" },
	} {
		f := healthyFacts()
		edit(&f.Replicas[0])
		advice := Diagnose(f)[0].Advice
		before, _, found := strings.Cut(advice, "REPLICAOF")
		if !found || !strings.Contains(before, "SENTINEL RESET") || !strings.Contains(before, "replaces all its data") || strings.Count(advice, "RESET m") > 1 {
			t.Errorf("%s: %s", name, advice)
		}
	}
}
