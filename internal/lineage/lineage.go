// Package lineage compares datasets by their replication history. It performs no I/O.
//
// A replication ID identifies one branch of history. A promotion or a master restart starts a new
// branch at the current offset, so offsets increase along a chain of branches. Two datasets hold the
// same writes up to the offset at which their chains diverge.
//
// Data servers and sentinels both use [Compare] to decide whether one dataset may replace another.
package lineage

import "slices"

// Branch is the part of a history that was written under one replication ID.
type Branch struct {
	ID    string `json:"id"`
	Start int64  `json:"start,omitempty"` // offset at which the branch forked from its parent
	Epoch uint64 `json:"epoch,omitempty"` // config-epoch in which the branch began; only sentinels know it
}

// Chain is a replication history: the current replication ID followed by its known predecessors, newest
// first. Chains are immutable.
type Chain []Branch

// MaxBranches is the number of replication IDs that a data server keeps in its history. It keeps
// [Dataset.String] within Redis's 1024-byte limit for an AOF annotation.
const MaxBranches = 15

// Root returns the chain of a replication ID whose ancestors are unknown.
func Root(id string) Chain { return Chain{{ID: id}} }

// ID returns the newest replication ID, empty for an empty chain.
func (c Chain) ID() string {
	if len(c) == 0 {
		return ""
	}
	return c[0].ID
}

// Has reports whether the replication ID id occurs in c.
func (c Chain) Has(id string) bool { return c.index(id) >= 0 }

func (c Chain) index(id string) int {
	return slices.IndexFunc(c, func(b Branch) bool { return b.ID == id })
}

// Fork returns c extended by the new replication ID id, which begins at offset start.
func (c Chain) Fork(id string, start int64) Chain {
	return slices.Concat(Chain{{ID: id, Start: start}}, c).Newest(MaxBranches)
}

// Newest returns c truncated to its n most recent replication IDs.
func (c Chain) Newest(n int) Chain { return c[:min(n, len(c))] }

// Graft completes c with the ancestors in known. Where both name the parent of a branch, known wins:
// a Redis replica reports the offset at which it learned of a branch, not where the branch began.
func (c Chain) Graft(known Chain) Chain {
	for i, b := range c {
		if k := known.index(b.ID); k >= 0 && (k < len(known)-1 || i == len(c)-1) {
			return slices.Concat(c[:i], known[k:])
		}
	}
	return c
}

// Dataset says which writes a server holds. The zero value is a dataset of unknown history.
type Dataset struct {
	Chain  Chain
	Offset int64 // replication offset
	// Written is the offset at the end of the last write. Only PING and Pub/Sub messages follow it, so
	// Written <= Offset. It equals Offset for a server that does not report it.
	Written int64
	// Empty is set if the dataset holds no data, so that an unrelated dataset can replace it without
	// loss.
	Empty bool
	// Skipped is set if a replicated command failed on this replica, first at offset SkippedAt. Compare
	// ignores both fields: they say how the replication stream was applied, not how much of it arrived.
	Skipped   bool
	SkippedAt int64
}

// Known reports whether the dataset has a replication history.
func (d Dataset) Known() bool { return len(d.Chain) > 0 }

// Relation is how one dataset relates to another.
type Relation int

// The relations of a dataset a to a dataset b.
const (
	Unknown   Relation = iota // one of them has no history
	Same                      // they hold the same writes
	Behind                    // b holds all writes of a, and more
	Ahead                     // a holds all writes of b, and more
	Diverged                  // they share a history, and each has writes that the other lacks
	Unrelated                 // both have keys, and no common history is known
)

func (r Relation) String() string {
	return [...]string{"unknown", "same", "behind", "ahead", "diverged", "unrelated"}[r]
}

// Compare returns the relation of a to b.
func Compare(a, b Dataset) Relation {
	if !a.Known() || !b.Known() {
		return Unknown
	}
	shared, related := Shared(a, b)
	aHasMore, bHasMore := a.Written > shared, b.Written > shared
	if !related {
		aHasMore, bHasMore = !a.Empty, !b.Empty
	}
	switch {
	case aHasMore && bHasMore && related:
		return Diverged
	case aHasMore && bHasMore:
		return Unrelated
	case aHasMore:
		return Ahead
	case bHasMore:
		return Behind
	}
	return Same
}

// Contains reports whether d is known to hold every write of other.
func (d Dataset) Contains(other Dataset) bool {
	r := Compare(d, other)
	return r == Same || r == Ahead
}

// UnknownAmount is the result of [Dataset.Lacks] when the missing writes cannot be counted.
const UnknownAmount = -1

// Lacks returns how many bytes of the replication stream d needs to hold every write of other.
func (d Dataset) Lacks(other Dataset) int64 {
	if d.Contains(other) {
		return 0
	}
	if shared, _ := Shared(d, other); d.Known() && other.Written > shared {
		return other.Written - shared
	}
	return UnknownAmount
}

// Shared returns the offset up to which a and b have the same replication stream, and false if their
// histories have no replication ID in common.
func Shared(a, b Dataset) (offset int64, related bool) {
	for i, branch := range a.Chain {
		if k := b.Chain.index(branch.ID); k >= 0 {
			return min(a.end(i), b.end(k)), true
		}
	}
	return 0, false
}

// end returns the offset up to which d contains the stream of its i-th branch.
func (d Dataset) end(i int) int64 {
	end := d.Offset
	for _, b := range d.Chain[:i] {
		end = min(end, b.Start)
	}
	return end
}

// Clip truncates d to the history that it shares with chain. It returns an empty dataset if they are
// unrelated.
func (d Dataset) Clip(chain Chain) Dataset {
	shared, related := Shared(d, Dataset{Chain: chain, Offset: d.Offset})
	if !related {
		return Dataset{Chain: d.Chain, Empty: true}
	}
	return Dataset{Chain: chain, Offset: shared, Written: min(d.Written, shared), Empty: d.Empty}
}
