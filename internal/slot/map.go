package slot

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// MapField is the field of SENTINEL MASTER in which a shard reports the [Map] of its cluster.
const MapField = "slot-map"

// Map lists the shards of a supervised Redis Cluster, as committed in the sentinels' Raft log. Its text is
// "epoch number=ranges ...", such as "7 1=0-99,200 2=100-199 3=".
type Map struct {
	Epoch  uint64  // the latest that the sentinels have assigned to any shard
	Shards []Shard // sorted by number
}

// Shard is an entry of a [Map].
type Shard struct {
	Number int // counted from 1
	Slots  []Range
}

// Range is an inclusive range of slots.
type Range struct{ First, Last int }

func (r Range) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// ShardName returns the name under which the sentinels monitor a shard.
func ShardName(cluster string, number int) string { return cluster + "/" + strconv.Itoa(number) }

// ParseMap parses the value of [MapField].
func ParseMap(text string) (m *Map, err error) {
	epoch, shards, _ := strings.Cut(text, " ")
	m = new(Map)
	if m.Epoch, err = strconv.ParseUint(epoch, 10, 64); err != nil {
		return nil, fmt.Errorf("%.40q is not a slot map", text)
	}
	for entry := range strings.FieldsSeq(shards) {
		var s Shard
		number, slots, _ := strings.Cut(entry, "=")
		if s.Number, err = strconv.Atoi(number); err != nil || s.Number < 1 || m.Shard(s.Number) != nil {
			return nil, fmt.Errorf("%.40q is not a valid shard number", number)
		}
		if s.Slots, err = parseRanges(slots); err != nil {
			return nil, err
		}
		m.Shards = append(m.Shards, s)
	}
	slices.SortFunc(m.Shards, func(a, b Shard) int { return a.Number - b.Number })
	return m, nil
}

// Shard returns the shard with that number, or nil.
func (m *Map) Shard(number int) *Shard {
	if i := slices.IndexFunc(m.Shards, func(s Shard) bool { return s.Number == number }); i >= 0 {
		return &m.Shards[i]
	}
	return nil
}

// Owner returns the number of the shard that owns a slot, or 0.
func (m *Map) Owner(slot int) int {
	for _, s := range m.Shards {
		if slices.ContainsFunc(s.Slots, func(r Range) bool { return r.First <= slot && slot <= r.Last }) {
			return s.Number
		}
	}
	return 0
}

// NewerThan reports whether m was committed after old, which may be nil. Only the removal of an empty shard
// keeps the epoch.
func (m *Map) NewerThan(old *Map) bool {
	return old == nil || m.Epoch > old.Epoch || m.Epoch == old.Epoch && len(m.Shards) < len(old.Shards)
}

// Equal reports whether two maps have the same epoch and shards.
func (m *Map) Equal(o *Map) bool {
	return m.Epoch == o.Epoch && slices.EqualFunc(m.Shards, o.Shards, func(a, b Shard) bool { return a.Number == b.Number && slices.Equal(a.Slots, b.Slots) })
}
