package clients

import (
	"math"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/server/config"
)

const (
	// Clients are allowed maxmemory/allowanceDivisor, and at least minAllowance bytes, however large the dataset is.
	allowanceDivisor, minAllowance = 4, 16 << 20
	// machineDivisor gives the part of the machine's memory that stands in for maxmemory if that is not set.
	machineDivisor = 2
)

// Budget is the memory that clients may use with fair-client-limits, in bytes. The zero value means no limit.
type Budget struct {
	// Allowance does not depend on the dataset.
	Allowance int64
	// Limit also includes what the dataset leaves of maxmemory.
	Limit int64
	// MaxMessage is the size of the largest reply or request. It suffices to read the whole dataset.
	MaxMessage int64
}

// NewBudget returns the budget beside a dataset of the given size. machine is the memory of the host or cgroup, or 0.
func NewBudget(cfg *config.Config, dataset, machine int64) (b Budget) {
	total := int64(min(cfg.MaxMemory, math.MaxInt64/4))
	if total == 0 {
		total = machine / machineDivisor
	}
	switch chosen := configuredLimit(cfg); {
	case !cfg.FairClientLimits, total == 0 && chosen == 0:
		return Budget{}
	case chosen != 0:
		b.Allowance = min(chosen, math.MaxInt64/4)
		b.Limit = b.Allowance
	default:
		b.Allowance = max(total/allowanceDivisor, minAllowance)
		b.Limit = max(b.Allowance, total-dataset)
	}
	b.MaxMessage = max(b.Limit, dataset+dataset/2)
	return b
}

// Pressure returns the usage above which clients get backpressure.
func (b Budget) Pressure() int64 { return b.Allowance / 2 }

// Holder is a session whose memory counts toward a [Budget].
type Holder interface {
	// InTransit reports whether most of its memory is requests and replies that are making progress, and so will be
	// freed. message is the size of the one that is being transferred, which backpressure cannot reduce.
	InTransit() (moving bool, message int64)
	// Evict closes the session.
	Evict()
}

// Reclaim evicts sessions, in the order of [fairshare.Rank], until used is within the limit. It spares those in
// transit, unless they exceed the limit by more than the allowance or one message.
func Reclaim[C Holder](b Budget, ranked []fairshare.Usage[C], used func() int64) {
	var spared []C
	var sparedBytes int64
	margin := b.Allowance
	for _, u := range ranked {
		moving, message := u.Conn.InTransit()
		if moving && message <= 2*b.MaxMessage { // a buffer may be twice the size of its contents
			margin = max(margin, message)
		}
		switch {
		case used()-sparedBytes <= b.Limit:
			spared = append(spared, u.Conn)
		case moving:
			spared = append(spared, u.Conn)
			sparedBytes += u.Amount
		default:
			u.Conn.Evict()
		}
	}
	for _, c := range spared {
		if used() <= b.Limit+margin {
			return
		}
		c.Evict()
	}
}
