package fairshare

import (
	"cmp"
	"net/netip"
	"slices"
)

// Client identifies the connections of one application on one host.
type Client struct {
	Host       netip.Addr
	User, Name string
}

// Usage is how much of a shared limit one connection uses. C is the type of a connection.
type Usage[C any] struct {
	Conn C
	Client
	Amount int64

	rank int64
}

// Rank sorts connections into the order in which they bear the limit. Each is the largest one of the heaviest client
// on the heaviest host, once those before it are gone. Many small connections therefore do not hide a client.
func Rank[C any](all []Usage[C]) {
	slices.SortStableFunc(all, func(a, b Usage[C]) int { return cmp.Compare(b.Amount, a.Amount) })
	interleave(all, func(u *Usage[C]) Client { return u.Client })
	interleave(all, func(u *Usage[C]) netip.Addr { return u.Host })
}

// interleave sorts by what remains of each connection's group when its turn comes. It keeps the order within groups.
func interleave[C any, G comparable](all []Usage[C], groupOf func(*Usage[C]) G) {
	remaining := map[G]int64{}
	for i := range slices.Backward(all) {
		group := groupOf(&all[i])
		remaining[group] += all[i].Amount
		all[i].rank = remaining[group]
	}
	slices.SortStableFunc(all, func(a, b Usage[C]) int { return cmp.Compare(b.rank, a.rank) })
}

// TotalOf returns the number of host's connections in all, and what they use together.
func TotalOf[C any](all []Usage[C], host netip.Addr) (connections int, amount int64) {
	for i := range all {
		if all[i].Host == host {
			connections++
			amount += all[i].Amount
		}
	}
	return connections, amount
}
