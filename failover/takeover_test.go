package failover

import "testing"

// Sentinel s1 may safely continue without its peers (TAKEOVER) unless the unreachable sentinels could
// be half of the cluster.
func TestTakeoverRisk(t *testing.T) {
	for name, c := range map[string]struct {
		voters, joining, ended []string
		risk                   bool
	}{
		"two of three unreachable":   {voters: []string{"s1", "s2", "s3"}, risk: true},
		"one of three stopped":       {voters: []string{"s1", "s2", "s3"}, ended: []string{"s3"}},
		"one of two unreachable":     {voters: []string{"s1", "s2"}, risk: true},
		"two of four unreachable":    {voters: []string{"s1", "s2", "s3", "s4"}, ended: []string{"s2"}, risk: true},
		"joining member unreachable": {voters: []string{"s1", "s2"}, joining: []string{"s3"}, risk: true},
		"both peers stopped":         {voters: []string{"s1", "s2"}, joining: []string{"s3"}, ended: []string{"s2", "s3"}},
		"only voter unreachable":     {voters: []string{"s2"}, joining: []string{"s1"}, risk: true},
		"only a non-voter stopped":   {voters: []string{"s1", "s2", "s3"}, joining: []string{"s4"}, ended: []string{"s4"}, risk: true},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.commit(formCommand("m", addr1, addr2))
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
