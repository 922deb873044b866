package shell

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Measure is what [Session.Biggest] compares keys by.
type Measure int

// The measures.
const (
	ByElements Measure = iota
	ByMemory
	ByUse // how often a key is used: with an LFU maxmemory-policy
)

// species are the keys of one type that a walk has seen.
type species struct {
	name, unit string
	command    string // how many elements one has
	count, sum int64
	most       int64
	biggest    string
}

func allSpecies() []*species {
	return []*species{
		{name: "list", unit: "items", command: "LLEN"}, {name: "hash", unit: "fields", command: "HLEN"},
		{name: "string", unit: "bytes", command: "STRLEN"}, {name: "stream", unit: "entries", command: "XLEN"},
		{name: "set", unit: "members", command: "SCARD"}, {name: "zset", unit: "members", command: "ZCARD"},
	}
}

// pauseEvery is after how many calls of SCAN a census rests.
const pauseEvery = 100

// census walks through the keys and tells what is bigger than all before.
type census struct {
	s       *Session
	by      Measure
	samples int // of MEMORY USAGE; -1: as the server likes
	kinds   []*species
	total   int64 // keys in the database, as it was at the start
	sampled int64
	length  int64 // of all names
	hottest []hot
}

type hot struct {
	key  string
	uses int64
}

// Biggest finds the largest keys of each type, or those that are used most. samples is for
// [ByMemory]: how many elements of a key are looked at, or -1.
func (s *Session) Biggest(ctx context.Context, by Measure, samples int, q Search) error {
	c := &census{s: s, by: by, samples: samples, kinds: allSpecies()}
	what := "biggest keys"
	if by == ByUse {
		what = "hot keys"
	}
	fmt.Fprintf(s.Out, "\n# Scanning the entire keyspace to find %s as well as\n"+
		"# average sizes per key type.  You can use -i 0.1 to sleep 0.1 sec\n"+
		"# per 100 SCAN commands (not usually needed).\n\n", what)
	size, err := s.ask(ctx, "DBSIZE")
	if err != nil {
		return err
	}
	c.total, _ = size.Int64()
	pause, calls := q.Pause, 0
	err = s.walk(ctx, q, func(keys []string) error {
		if calls++; calls%pauseEvery == 0 {
			if err := rest(ctx, pause); err != nil {
				return err
			}
		}
		return c.see(ctx, keys)
	})
	if err != nil {
		return err
	}
	c.summary()
	return nil
}

func (c *census) see(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	share := 100 * float64(c.sampled) / float64(max(1, c.total))
	if c.by == ByUse {
		return c.uses(ctx, keys, share)
	}
	types, err := c.about(ctx, keys, func(key string, _ int) []string { return []string{"TYPE", key} })
	if err != nil {
		return err
	}
	sizes, err := c.about(ctx, keys, func(key string, i int) []string { return c.sizeOf(key, types[i].Text()) })
	if err != nil {
		return err
	}
	for i, key := range keys {
		k := c.kind(types[i].Text())
		size, counted := sizes[i].Int64()
		if k == nil || !counted { // it is gone, or has become something else
			continue
		}
		c.sampled++
		c.length += int64(len(key))
		k.count, k.sum = k.count+1, k.sum+size
		if size > k.most || k.count == 1 {
			k.most, k.biggest = size, key
			fmt.Fprintf(c.s.Out, "[%05.2f%%] Biggest %-6s found so far '%s' with %d %s\n", share, k.name, conf.Quote(key), size, c.unit(k))
		}
	}
	return nil
}

// about asks the same of several keys.
func (c *census) about(ctx context.Context, keys []string, question func(key string, i int) []string) ([]resp.Value, error) {
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = question(key, i)
	}
	return c.s.askAll(ctx, commands)
}

func (c *census) sizeOf(key, kind string) []string {
	k := c.kind(kind)
	switch {
	case k == nil:
		return []string{"TYPE", key} // which is no number
	case c.by == ByMemory && c.samples >= 0:
		return []string{"MEMORY", "USAGE", key, "SAMPLES", strconv.Itoa(c.samples)}
	case c.by == ByMemory:
		return []string{"MEMORY", "USAGE", key}
	}
	return []string{k.command, key}
}

// kind is nil for a key that is gone.
func (c *census) kind(name string) *species {
	i := slices.IndexFunc(c.kinds, func(k *species) bool { return k.name == resp.Printable(name) })
	switch {
	case i >= 0:
		return c.kinds[i]
	case name == "none" || c.by != ByMemory:
		return nil
	}
	k := &species{name: resp.Printable(name)} // of a module
	c.kinds = append(c.kinds, k)
	return k
}

func (c *census) unit(k *species) string {
	if c.by == ByMemory {
		return "bytes"
	}
	return k.unit
}

// hottestMost is how many of the most used keys are remembered.
const hottestMost = 16

func (c *census) uses(ctx context.Context, keys []string, share float64) error {
	replies, err := c.about(ctx, keys, func(key string, _ int) []string { return []string{"OBJECT", "FREQ", key} })
	if err != nil {
		return err
	}
	for i, key := range keys {
		if err := replies[i].Err(); err != nil {
			return err
		}
		uses, ok := replies[i].Int64()
		if !ok { // it is gone
			continue
		}
		c.sampled++
		at, _ := slices.BinarySearchFunc(c.hottest, uses, func(h hot, uses int64) int { return int(uses - h.uses) })
		if uses == 0 || at >= hottestMost {
			continue
		}
		c.hottest = slices.Insert(c.hottest, at, hot{key, uses})
		c.hottest = c.hottest[:min(len(c.hottest), hottestMost)]
		fmt.Fprintf(c.s.Out, "[%05.2f%%] Hot key '%s' found so far with counter %d\n", share, conf.Quote(key), uses)
	}
	return nil
}

func (c *census) summary() {
	out := c.s.Out
	fmt.Fprintf(out, "\n-------- summary -------\n\nSampled %d keys in the keyspace!\n", c.sampled)
	if c.by == ByUse {
		for _, h := range c.hottest {
			fmt.Fprintf(out, "hot key found with counter: %d\tkeyname: %s\n", h.uses, conf.Quote(h.key))
		}
		return
	}
	all := float64(max(1, c.sampled))
	fmt.Fprintf(out, "Total key length in bytes is %d (avg len %.2f)\n\n", c.length, float64(c.length)/all)
	for _, k := range c.kinds {
		if k.count > 0 {
			fmt.Fprintf(out, "Biggest %6s found '%s' has %d %s\n", k.name, conf.Quote(k.biggest), k.most, c.unit(k))
		}
	}
	fmt.Fprintln(out)
	for _, k := range c.kinds {
		fmt.Fprintf(out, "%d %ss with %d %s (%05.2f%% of keys, avg size %.2f)\n", k.count, k.name, k.sum, c.unit(k),
			100*float64(k.count)/all, float64(k.sum)/float64(max(1, k.count)))
	}
}
