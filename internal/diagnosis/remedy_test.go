package diagnosis

import (
	"strings"
	"testing"
)

// The remedy addresses the root cause, not one of its symptoms.
func TestRemedyAddressesCause(t *testing.T) {
	const noAuth = "NOAUTH Authentication required."
	for _, c := range []faultCase{
		{name: "master never started", edit: func(f *Facts) {
			f.Master.markDown("refused")
			f.Held.Code, f.Undecided.Code = NeverReached, Forming
			f.Replicas, f.Next, f.Sentinels = nil, "", f.Sentinels[:1]
		}, kind: KindMasterDown, advice: "Start the master"},
		{name: "password on one replica", edit: func(f *Facts) {
			f.Replicas[1].markDown("denied")
			f.Replicas[1].Text = noAuth
		}, kind: KindPassword, advice: "same password"},
		{name: "password on one connected replica", edit: func(f *Facts) {
			f.Replicas[1].LockedOut = noAuth
		}, kind: KindPassword, advice: "same password"},
		{name: "two sentinels stopped", edit: func(f *Facts) {
			f.Undecided.Code = NoMajority
			f.Sentinels[0].Asked, f.Sentinels[0].State = true, "no-quorum"
			f.Sentinels[1].markDown(true)
			f.Sentinels[2].markDown(true)
		}, kind: KindNoMajority, advice: "Start the sentinels"},
	} {
		t.Run(c.name, c.test)
	}
}

// Advice about a server with foreign data leads with the harmless remedy, and warns before REPLICAOF.
func TestForeignDataIsNotReplacedWithoutWarning(t *testing.T) {
	const other = "10.0.0.9:6379"
	for name, edit := range map[string]func(*Server){
		"master of another set":  func(r *Server) { r.Trouble, r.OtherSet = "stranger", "cache" },
		"foreign server":         func(r *Server) { r.Trouble = "stranger" },
		"replica in another set": func(r *Server) { r.MovedTo, r.Follows = "cache", other },
		"another deployment":     func(r *Server) { r.JoinedSet, r.Follows = "cache", other },
		"unknown master":         func(r *Server) { r.Follows, r.Unfit = other, "follows another history" },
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
