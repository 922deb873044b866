package schedule

// DNSOutage accompanies other faults in mode Proxy, in the worlds whose hosts have names: see Fault.DNS.
const DNSOutage Kind = "dns-outage"

// A DNSFault is what the name servers do during an outage.
type DNSFault string

// The kinds of DNS outages.
const (
	DNSFails DNSFault = "fails"
	DNSHangs DNSFault = "hangs"
)

// withDNSOutages names the hosts of three seeds in eight, none of which has [OlderNodes], and adds an outage to
// two faults in three. A sentinel that restarts needs DNS, and an early fault cannot wait for caches to expire.
func (p Plan) withDNSOutages(filter Filter) Plan {
	if p.Named = (p.Seed%4 == 2 || p.Seed%8 == 5) && filter.allows(DNSOutage, Master); !p.Named {
		return p
	}
	faults := p.Rounds[0].Faults
	for i, f := range faults {
		if !f.Early && (f.Targets[0].IsServer() || f.Kind == Link) {
			faults[i].DNS = []DNSFault{DNSHangs, DNSFails, ""}[i%3]
		}
	}
	return p
}
