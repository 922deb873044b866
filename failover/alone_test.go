package failover

import "testing"

// s1 may go on alone unless the sentinels that it does not hear could be half of all.
func TestTakeoverRisk(t *testing.T) {
	for name, c := range map[string]struct {
		voters, joining, ended []string
		risk                   bool
	}{
		"two of three are silent":        {voters: []string{"s1", "s2", "s3"}, risk: true},
		"one of them has ended":          {voters: []string{"s1", "s2", "s3"}, ended: []string{"s3"}},
		"one of two is silent":           {voters: []string{"s1", "s2"}, risk: true},
		"two of four are silent":         {voters: []string{"s1", "s2", "s3", "s4"}, ended: []string{"s2"}, risk: true},
		"a third was about to vote":      {voters: []string{"s1", "s2"}, joining: []string{"s3"}, risk: true},
		"both have ended":                {voters: []string{"s1", "s2"}, joining: []string{"s3"}, ended: []string{"s2", "s3"}},
		"the only voter is silent":       {voters: []string{"s2"}, joining: []string{"s1"}, risk: true},
		"one that ended never had a say": {voters: []string{"s1", "s2", "s3"}, joining: []string{"s4"}, ended: []string{"s4"}, risk: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, nil)
			b.commit(formed("m", addr1, addr2))
			b.step(Quorum{At: b.now, Formed: true, Voters: c.voters, Joining: c.joining})
			for _, id := range c.ended {
				b.step(Peer{At: b.now, ID: id, Addr: addr3})
				b.step(LinkDown{At: b.now, Node: Node{Sentinel: id}, Fault: FaultRefused})
			}
			if got := b.m.TakeoverRisk(); (got != "") != c.risk {
				t.Errorf("TakeoverRisk = %q", got)
			}
		})
	}
}
