package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// A failover request waits up to TurnLimit for an unrelated in-flight proposal, instead of failing with
// INPROG.
func TestRequestWaitsForInFlightProposal(t *testing.T) {
	begin := func(t *testing.T) (b *fixture, other Command) {
		b = newFixture(t, nil)
		b.commit(formCommand("m", addr1, addr2))
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2", "s3"}})
		w := b.m.watch("m")
		*w.Server(addr2) = *candidate(b.now, addr2, nil)
		setting := Set{Name: "m", Edits: []Edit{{Option: "parallel-syncs", Values: []string{"2"}}}}
		w.Propose(setting)
		other = Command{ID: w.proposal.id, From: "s1", At: b.now, Body: setting}
		b.all = nil
		if b.step(FailoverRequest{At: b.now, Master: "m", Token: 7}); formatActions[Answer](b.got) != "" {
			t.Fatalf("premature reply %s", formatActions[Answer](b.got))
		}
		return b, other
	}
	t.Run("other proposal commits", func(t *testing.T) {
		b, other := begin(t)
		b.step(Committed{At: b.now, Index: 2, Command: other})
		for _, a := range b.got {
			if p, ok := a.(Propose); ok {
				b.step(Committed{At: b.now, Index: 3, Command: p.Command})
			}
		}
		if got := formatActions[Answer](b.all); got != "{7 }" || b.m.watch("m").Claim() == nil {
			t.Errorf("reply = %q", got)
		}
	})
	t.Run("claim proposal fails", func(t *testing.T) {
		b, other := begin(t)
		b.step(Committed{At: b.now, Index: 2, Command: other})
		b.step(ProposalFailed{At: b.now, ID: b.m.watch("m").proposal.id})
		if got := formatActions[Answer](b.all); got != "{7 "+NotAgreed+"}" {
			t.Errorf("reply = %q", got)
		}
	})
	t.Run("claim proposal is replaced after its timeout", func(t *testing.T) {
		b, other := begin(t)
		b.step(Committed{At: b.now, Index: 2, Command: other})
		b.runFor(baseProposalTimeout + time.Second)
		w := b.m.watch("m")
		if w.Propose(other.Body); w.hasRequest() {
			t.Error("the request is still pending, so that later ones would get INPROG")
		}
	})
	t.Run("other proposal hangs", func(t *testing.T) {
		b, other := begin(t)
		for end := b.now.Add(TurnLimit); b.now.Before(end); {
			b.now = b.now.Add(clock.StallThreshold / 2)
			b.step(Tick{At: b.now})
		}
		if got := formatActions[Answer](b.all); !strings.HasPrefix(got, "{7 NOQUORUM") {
			t.Errorf("reply = %q", got)
		}
		if b.step(Committed{At: b.now, Index: 2, Command: other}); formatActions[Propose](b.got) != "" {
			t.Errorf("the rejected request still proposed %s", formatActions[Propose](b.got))
		}
	})
}

// A failover request waits up to TurnLimit for a Raft election.
func TestRequestWaitsForAnElection(t *testing.T) {
	voters := []string{"s1", "s2", "s3"}
	elect := func(t *testing.T, takes time.Duration) *fixture {
		b := newFixture(t, nil)
		b.commit(formCommand("m", addr1, addr2))
		b.step(Quorum{At: b.now, Formed: true, Voters: voters})
		b.all = nil
		b.step(FailoverRequest{At: b.now, Master: "m", Token: 7})
		for end := b.now.Add(takes); b.now.Before(end); {
			b.now = b.now.Add(clock.StallThreshold / 2)
			b.step(Tick{At: b.now})
		}
		*b.m.watch("m").Server(addr2) = *candidate(b.now, addr2, nil)
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: voters})
		for _, a := range b.got {
			if p, ok := a.(Propose); ok {
				b.step(Committed{At: b.now, Index: 2, Command: p.Command})
			}
		}
		return b
	}
	if b := elect(t, TurnLimit*3/4); formatActions[Answer](b.all) != "{7 }" || b.m.watch("m").Claim() == nil {
		t.Errorf("reply after a short election = %q", formatActions[Answer](b.all))
	}
	if b := elect(t, TurnLimit); formatActions[Answer](b.all) != "{7 "+noQuorum+"}" || b.m.watch("m").Claim() != nil {
		t.Errorf("reply after a long election = %q", formatActions[Answer](b.all))
	}
}

// candidate returns a healthy replica, modified by edit.
func candidate(now time.Time, addr Addr, edit func(*monitor.Server)) *monitor.Server {
	n := &monitor.Server{ID: Node{Master: "m", Addr: addr}, Role: RoleSlave, RunID: "b"}
	n.Up, n.LastValid, n.LastReply = true, now, now
	n.Info = Info{Role: RoleSlave, Priority: 100, Offset: 1000, MasterLinkUp: true}
	n.InfoAt, n.InfoSentAt = now, now
	if edit != nil {
		edit(n)
	}
	return n
}

// A request for an ineligible replica fails with the reason.
func TestUnsuitableTarget(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2, addr3))
	b.step(Quorum{At: b.now, Formed: true, Leader: "s1", Voters: []string{"s1"}})
	*b.m.watch("m").Server(addr2) = *candidate(b.now, addr2, func(n *monitor.Server) { n.Info.Priority = 0 })
	b.step(FailoverRequest{At: b.now, Master: "m", Token: 1, Wanted: Wanted{To: addr2}, refreshed: true})
	if got, want := formatActions[Answer](b.got), "{1 NOGOODSLAVE 10.0.0.2:6379 cannot be promoted: priority 0}"; got != want {
		t.Errorf("reply = %s, want %s", got, want)
	}
	b.step(FailoverRequest{At: b.now, Master: "m", Token: 2, refreshed: true})
	if got, want := formatActions[Answer](b.got), "{2 NOGOODSLAVE No suitable replica to promote}"; got != want {
		t.Errorf("reply = %s, want %s", got, want)
	}
}

// requestSetup begins the script of a deployment whose master is ODOWN one second after it is killed.
const requestSetup = `sentinels 3
master 10.0.0.1:6379 zone=a
replica 10.0.0.2:6379 zone=b
replica 10.0.0.3:6379 zone=b
set down-after-milliseconds 1000
set failover-timeout 10000
`

// Automatic attempts that find no eligible replica recur while the operator tries to end the outage. They
// must not reject that request, whenever and wherever it arrives. Nor may a request add a second failover to
// an attempt that succeeds.
func TestRequestDuringAnAutomaticAttempt(t *testing.T) {
	for _, setting := range []string{"", "set exclude-zones b\n"} {
		for _, sentinel := range []string{"s1", "s2"} {
			for at := 3995; at <= 4010; at++ {
				out := runScript(t, fmt.Sprintf("%s%s----\n\nat 3s kill 10.0.0.1:6379\nat %dms failover %s zone=b\nuntil 8s\n----",
					requestSetup, setting, at, sentinel))
				switches, replies := strings.Count(out, "s1 publish +switch-master"), strings.Count(out, " answer ")
				if accepted := strings.Contains(out, " answer OK"); switches != 1 || replies != 1 || setting != "" && !accepted {
					t.Errorf("%q, request to %s at %d ms: %d failovers, %d replies, accepted: %t", setting, sentinel, at, switches, replies, accepted)
				}
			}
		}
	}
}

// A master may exit during the handover that it asked for. The abort must not delay the automatic failover.
func TestAbortedRequestCausesNoBackoff(t *testing.T) {
	for _, sentinel := range []string{"s1", "s2"} {
		out := runScript(t, requestSetup+"----\n\nat 4s failover "+sentinel+" coordinated\nat 4001ms kill 10.0.0.1:6379\nuntil 5200ms\n----")
		if !strings.Contains(out, "-failover-abort-master-timeout") || !strings.Contains(out, "+switch-master") {
			t.Errorf("want an abort, and a new master within 200 ms of ODOWN:\n%s", out)
		}
	}
}
