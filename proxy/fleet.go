package proxy

import (
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// budgetedProxies is how many proxies may poll and probe at the full rate. A larger fleet shares their total rate.
const budgetedProxies = 8

// fleet is the number of proxies that a sentinel last reported. It is safe for concurrent use.
type fleet struct{ size atomic.Int64 }

// stretch returns this proxy's interval for periodic work, which is between base and limit.
func (f *fleet) stretch(base, limit time.Duration) time.Duration {
	const maxSize = 1 << 16 // against an overflow
	return max(base, min(limit, base*time.Duration(min(f.size.Load(), maxSize))/budgetedProxies))
}

// drawsTurn reports whether this proxy may do now what all proxies want to do at the same time. On average, it lets
// budgetedProxies of them.
func (f *fleet) drawsTurn() bool {
	size := f.size.Load()
	return size <= budgetedProxies || rand.Int64N(size) < budgetedProxies
}
