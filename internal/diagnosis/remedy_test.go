package diagnosis

import "testing"

// The remedy addresses the root cause, not one of its symptoms.
func TestRemedyAddressesCause(t *testing.T) {
	const noAuth = "NOAUTH Authentication required."
	for _, c := range []faultCase{
		{name: "master never started", edit: func(f *Facts) {
			f.Master.markDown("refused")
			f.Held.Code, f.Undecided.Code = NeverReached, Forming
			f.Replicas, f.Next, f.Sentinels = nil, "", f.Sentinels[:1]
		}, kind: "master-down", advice: "Start the master"},
		{name: "password on one replica", edit: func(f *Facts) {
			f.Replicas[1].markDown("denied")
			f.Replicas[1].Text = noAuth
		}, kind: "password", advice: "same password"},
		{name: "password on one connected replica", edit: func(f *Facts) {
			f.Replicas[1].LockedOut = noAuth
		}, kind: "password", advice: "same password"},
		{name: "two sentinels stopped", edit: func(f *Facts) {
			f.Undecided.Code = NoMajority
			f.Sentinels[0].Asked, f.Sentinels[0].State = true, "no-quorum"
			f.Sentinels[1].markDown(true)
			f.Sentinels[2].markDown(true)
		}, kind: NoMajority, advice: "Start the sentinels"},
	} {
		t.Run(c.name, c.test)
	}
}
