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

// redialDelay returns the least time after a failed dial. A large fleet that retried at the usual rate would take
// the CPUs from the sentinels on its hosts. A new route ends the wait.
func (f *fleet) redialDelay() time.Duration {
	const perProxy, limit = 4 * time.Millisecond, 500 * time.Millisecond
	size := f.size.Load()
	if size <= budgetedProxies {
		return 0
	}
	return time.Duration(min(size, int64(limit/perProxy))) * perProxy
}

// relayDelay returns how long a search for a relay waits. After a crash, the failover then ends the searches of a large
// fleet before they cost each sentinel a TLS handshake for each proxy.
func (f *fleet) relayDelay() time.Duration {
	if f.size.Load() <= budgetedProxies {
		return 0
	}
	return 300 * time.Millisecond
}
