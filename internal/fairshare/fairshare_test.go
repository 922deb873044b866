package fairshare

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

func host(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

// pool admits connections as a server does.
type pool struct {
	Hosts
	free int
}

func (p *pool) connect(h netip.Addr) bool {
	if p.Exceeds(h, p.free) {
		return false
	}
	if p.free == 0 {
		donor, ok := p.Donor(h)
		if !ok {
			return false
		}
		p.Remove(donor)
		p.free++
	}
	p.Add(h)
	p.free--
	return true
}

func (p *pool) connectMany(h netip.Addr, n int) (admitted int) {
	for admitted < n && p.connect(h) {
		admitted++
	}
	return admitted
}

func TestHostsThatLeakInTurn(t *testing.T) {
	p := pool{free: 10_000}
	for i, c := range []struct{ wants, gets int }{{20_000, 9001}, {200, 200}, {20_000, 3267}, {200, 200}} {
		if got := p.connectMany(host(i), c.wants); got != c.gets {
			t.Errorf("host %d got %d connections, want %d", i, got, c.gets)
		}
	}
}

// Whatever the hosts have done, no host is refused far from the limit, or while another has over twice as many.
func TestOnlyHeavyHostsAreRefused(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limit, hosts := 1+rng.IntN(300), 1+rng.IntN(12)
		p := pool{free: limit}
		for range 3 * limit {
			h := host(min(rng.IntN(hosts), rng.IntN(hosts)))
			_, most := p.Top()
			if rng.IntN(5) == 0 && p.counts[h] > 0 {
				p.Remove(h)
				p.free++
			} else if !p.connect(h) && (10*p.free >= limit || most >= 2*(p.counts[h]+1)) {
				t.Fatalf("seed %d: %s is refused with %d of %d free: %v", seed, h, p.free, limit, p.counts)
			}
		}
	}
}

func TestCulprit(t *testing.T) {
	for name, c := range map[string]struct {
		connections []int
		want        bool
	}{
		"far from the limit":    {[]int{80}, false},
		"at its share":          {[]int{91}, true},
		"most of a full server": {[]int{70, 30}, true},
		"equal hosts":           {[]int{34, 33, 33}, false},
	} {
		p := pool{free: 100}
		for i, n := range c.connections {
			p.connectMany(host(i), n)
		}
		if h, _, found := p.Culprit(100, p.free); found != c.want || (found && h != host(0)) {
			t.Errorf("%s: %s, %t", name, h, found)
		}
	}
}

func TestHostOf(t *testing.T) {
	for addr, want := range map[string]netip.Addr{"10.0.0.1:5": host(1), "[::ffff:10.0.0.1]:6": host(1), "/run/vedette.sock": {}} {
		if got := HostOf(addr); got != want {
			t.Errorf("%s: %s", addr, got)
		}
	}
}

func TestRank(t *testing.T) {
	leaky, neighbor, other := Client{host(1), "default", "leaky"}, Client{host(1), "default", "web"}, Client{host(2), "default", "web"}
	all := []Usage[string]{
		{Conn: "other", Client: other, Amount: 12},
		{Conn: "neighbor", Client: neighbor, Amount: 11},
		{Conn: "c", Client: leaky, Amount: 5},
		{Conn: "a", Client: leaky, Amount: 9},
		{Conn: "b", Client: leaky, Amount: 8},
	}
	Rank(all)
	var got []string
	for _, u := range all {
		got = append(got, u.Conn)
	}
	if want := []string{"a", "b", "neighbor", "other", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if connections, amount := TotalOf(all, host(1)); connections != 4 || amount != 33 {
		t.Errorf("the host has %d in %d connections", amount, connections)
	}
}
