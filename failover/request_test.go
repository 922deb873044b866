package failover

import (
	"strings"
	"testing"
	"time"
)

// A request that meets another proposal about the master is not told that a failover runs: it waits
// for its turn, but not for longer than its sender does.
func TestRequestWaitsForItsTurn(t *testing.T) {
	begin := func(t *testing.T) (b *bench, other Command) {
		b = newBench(t, nil)
		b.commit(formed("m", addr1, addr2))
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: []string{"s1", "s2", "s3"}})
		w := b.m.watch("m")
		*w.node(addr2) = *candidate(b.now, addr2, nil)
		setting := Set{Name: "m", Edits: []Edit{{"parallel-syncs", []string{"2"}}}}
		b.m.propose(w, setting)
		other = Command{ID: w.proposal.id, From: "s1", At: b.now, Body: setting}
		b.all = nil
		if b.step(FailoverRequest{At: b.now, Master: "m", Token: 7}); text[Answer](b.got) != "" {
			t.Fatalf("the request was answered %s", text[Answer](b.got))
		}
		return b, other
	}
	t.Run("the log decides", func(t *testing.T) {
		b, other := begin(t)
		b.step(Committed{At: b.now, Index: 2, Command: other})
		for _, a := range b.got {
			if p, ok := a.(Propose); ok {
				b.step(Committed{At: b.now, Index: 3, Command: p.Command})
			}
		}
		if got := text[Answer](b.all); got != "{7 }" || b.m.watch("m").claim() == nil {
			t.Errorf("the request was answered %q", got)
		}
	})
	t.Run("its own proposal fails", func(t *testing.T) {
		b, other := begin(t)
		b.step(Committed{At: b.now, Index: 2, Command: other})
		b.step(ProposalFailed{At: b.now, ID: b.m.watch("m").proposal.id})
		if got := text[Answer](b.all); got != "{7 "+NotAgreed+"}" {
			t.Errorf("the request was answered %q", got)
		}
	})
	t.Run("the log does not decide", func(t *testing.T) {
		b, other := begin(t)
		for end := b.now.Add(TurnLimit); b.now.Before(end); {
			b.now = b.now.Add(lateSlack / 2)
			b.step(Tick{At: b.now})
		}
		if got := text[Answer](b.all); !strings.HasPrefix(got, "{7 NOQUORUM") {
			t.Errorf("the request was answered %q", got)
		}
		if b.step(Committed{At: b.now, Index: 2, Command: other}); text[Propose](b.got) != "" {
			t.Errorf("after its refusal the request led to %s", text[Propose](b.got))
		}
	})
}

// Sentinels whose leader was held up elect one anew. A request of that moment waits for the outcome,
// but not for longer than its sender does.
func TestRequestWaitsForAnElection(t *testing.T) {
	voters := []string{"s1", "s2", "s3"}
	elect := func(t *testing.T, takes time.Duration) *bench {
		b := newBench(t, nil)
		b.commit(formed("m", addr1, addr2))
		b.step(Quorum{At: b.now, Formed: true, Voters: voters})
		b.all = nil
		b.step(FailoverRequest{At: b.now, Master: "m", Token: 7})
		for end := b.now.Add(takes); b.now.Before(end); {
			b.now = b.now.Add(lateSlack / 2)
			b.step(Tick{At: b.now})
		}
		*b.m.watch("m").node(addr2) = *candidate(b.now, addr2, nil)
		b.step(Quorum{At: b.now, Formed: true, Leader: "s2", Voters: voters})
		for _, a := range b.got {
			if p, ok := a.(Propose); ok {
				b.step(Committed{At: b.now, Index: 2, Command: p.Command})
			}
		}
		return b
	}
	if b := elect(t, TurnLimit*3/4); text[Answer](b.all) != "{7 }" || b.m.watch("m").claim() == nil {
		t.Errorf("after a short election the request was answered %q", text[Answer](b.all))
	}
	if b := elect(t, TurnLimit); text[Answer](b.all) != "{7 "+noQuorum+"}" || b.m.watch("m").claim() != nil {
		t.Errorf("after a long election the request was answered %q", text[Answer](b.all))
	}
}
