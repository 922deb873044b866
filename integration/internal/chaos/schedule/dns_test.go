package schedule

import "testing"

func TestDNSOutagesAccompanyEveryFaultOfTheMaster(t *testing.T) {
	seen := map[Kind]map[DNSFault]bool{Kill: {}, Term: {}, Pause: {}, Partition: {}, Planned: {}, Forget: {}, Link: {}}
	for seed := range uint64(64) {
		p := Generate(seed, Proxy, Filter{})
		for _, f := range p.Rounds[0].Faults {
			if f.DNS != "" && (!p.Named || OlderNodes(seed) != nil) {
				t.Errorf("seed %d: %v", seed, f)
			}
			if seen[f.Kind] != nil {
				seen[f.Kind][f.DNS] = true
			}
		}
	}
	for kind, outages := range seen {
		if !outages[DNSFails] || !outages[DNSHangs] {
			t.Errorf("%s meets only %v", kind, outages)
		}
	}
}
