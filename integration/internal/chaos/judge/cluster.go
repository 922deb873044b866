package judge

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
)

// The names of violations that only clusters have.
const (
	LostKey         = "lost-key"
	UnexplainedLoss = "unexplained-loss"
	DuplicateKey    = "duplicate-key"
	MisplacedKey    = "misplaced-key"
)

const (
	// replicationTime is how long an undisturbed shard may take to replicate and persist a write.
	replicationTime = 2 * time.Second
	// rejoinTime is how long after an outage a shard may take to settle its roles and resynchronize.
	rejoinTime = 5 * time.Second
)

// A Shard is the state of a shard after recovery.
type Shard struct {
	Servers     []string
	Slots, Keys Set // as held by the shard's master
}

// Slot returns the hash slot of a key.
func Slot(key int) int { return int(slot.Of([]byte(strconv.Itoa(key)))) }

// CheckCluster returns the violations of a cluster's round, at most one for each invariant.
// r.Final is the union of the shards' keys; without recovery the shards are ignored.
func (r *Round) CheckCluster(shards []Shard) []Violation {
	if r.Final == nil {
		shards = nil
	}
	return slices.DeleteFunc([]Violation{
		{LostKey, r.lostIf(func(w Write) bool { return w.Inherited })},
		{LostWrite, r.lostIf(func(w Write) bool { return !w.Inherited && r.NoLoss })},
		{UnexplainedLoss, r.lostIf(func(w Write) bool { return !w.Inherited && !r.NoLoss && !r.shardDisturbed(shards, w) })},
		{DuplicateKey, duplicateKey(shards)},
		{MisplacedKey, misplacedKey(shards)},
		{NoRecovery, r.noRecovery()},
	}, func(v Violation) bool { return v.Detail == "" })
}

func (r *Round) lostIf(mustSurvive func(Write) bool) string {
	lost := slices.DeleteFunc(r.Lost(), func(w Write) bool { return !mustSurvive(w) })
	if len(lost) == 0 {
		return ""
	}
	return fmt.Sprintf("%s, in slot %d", describe(lost), Slot(lost[0].Key))
}

// shardDisturbed reports whether an outage in the shard that acknowledged w may have kept it from
// being replicated. After a long outage, TCP's retransmission backoff can last as long again.
func (r *Round) shardDisturbed(shards []Shard, w Write) bool {
	i := slices.IndexFunc(shards, func(s Shard) bool { return slices.Contains(s.Servers, w.Server) })
	return i >= 0 && slices.ContainsFunc(r.Outages, func(o Outage) bool {
		settled := o.To.Add(max(rejoinTime, o.To.Sub(o.From)))
		return slices.Contains(shards[i].Servers, o.Node) && o.From.Before(w.Sent.Add(replicationTime)) && settled.After(w.Sent)
	})
}

func duplicateKey(shards []Shard) string {
	for i, a := range shards {
		for _, b := range shards[:i] {
			if keys := slices.DeleteFunc(a.Keys.All(), func(key int) bool { return !b.Keys.Has(key) }); len(keys) > 0 {
				return fmt.Sprintf("%d keys are on both %v and %v, first key %d in slot %d", len(keys), b.Servers, a.Servers, keys[0], Slot(keys[0]))
			}
		}
	}
	return ""
}

func misplacedKey(shards []Shard) string {
	for _, s := range shards {
		if keys := slices.DeleteFunc(s.Keys.All(), func(key int) bool { return s.Slots.Has(Slot(key)) }); len(keys) > 0 {
			return fmt.Sprintf("%v have %d keys of other shards' slots, first key %d in slot %d", s.Servers, len(keys), keys[0], Slot(keys[0]))
		}
	}
	return ""
}
