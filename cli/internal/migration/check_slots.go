package migration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// This file finds the commands that a sharded target would refuse.

// KeyFinder finds the keys among the arguments of commands.
type KeyFinder struct{ table *frontend.Table[struct{}] }

// NewKeyFinder returns a KeyFinder for Vedette's commands.
func NewKeyFinder() *KeyFinder {
	var rows []frontend.Row[struct{}]
	for _, d := range frontend.RoleServer.Docs() {
		rows = append(rows, frontend.Row[struct{}]{Name: d.Name})
	}
	return &KeyFinder{frontend.NewTable(frontend.RoleServer, rows)}
}

// Keys returns the arguments that have a hash slot. An unknown or malformed command has none.
func (k *KeyFinder) Keys(args [][]byte) [][]byte {
	c, err := k.table.Find(args)
	if err != nil {
		return nil
	}
	return c.InSlots(nil, args)
}

// CrossSlot reports whether keys belong to more than one hash slot.
func CrossSlot(keys [][]byte) bool {
	return len(keys) > 1 && slices.ContainsFunc(keys[1:], func(key []byte) bool { return slot.Of(key) != slot.Of(keys[0]) })
}

// checkMultiKeyCommands names the commands in the statistics that can cross slots or databases.
func (c *checker) checkMultiKeyCommands(ctx context.Context) error {
	v, err := c.do(ctx, "INFO", "commandstats")
	var names []string
	table := NewKeyFinder().table
	for _, f := range info.Parse(v.Text()) {
		name, _ := f.Command()
		switch cmd := table.Named([]byte(name)); {
		case cmd == nil || info.Int(info.Pairs(f.Value)["calls"], 0) == 0:
		case name == "move" || name == "swapdb":
			c.add(Warning, "commands", name, "it has been called, and a sharded target has only database 0")
		case cmd.Slots.Search || cmd.Slots.First != cmd.Slots.Last:
			names = append(names, name)
		}
	}
	if slices.Sort(names); len(names) > 0 {
		c.add(Warning, "commands", strings.Join(names, ", "), "these have been called, and fail on a sharded target unless their keys share a hash slot")
	}
	return err
}

// MONITOR slows a server down, so the sample ends at the first of these limits.
const (
	sampleTime     = 2 * time.Second
	maxSampleBytes = 4 << 20
)

// sampleCommands watches the server's clients for commands that do cross slots or databases.
func (c *checker) sampleCommands(ctx context.Context) error {
	s, err := connect(ctx, c.Endpoint)
	if err != nil {
		return err
	}
	defer s.conn.Close()
	if _, err := s.do(ctx, "MONITOR"); err != nil {
		return err
	}
	end := time.Now().Add(sampleTime)
	sampling, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	sample := newSlotSample()
	for size := 0; size < maxSampleBytes; {
		v, err := s.conn.Receive(sampling)
		if !time.Now().Before(end) {
			break
		} else if err != nil {
			return fmt.Errorf("%s: MONITOR: %w", c.Addr, err)
		}
		size += len(v.Str)
		sample.add(v.Text())
	}
	for _, name := range slices.Sorted(maps.Keys(sample.refused)) {
		c.add(Blocker, "commands", name, "%s", sample.refused[name])
	}
	return nil
}

// slotSample analyzes the output of MONITOR.
type slotSample struct {
	finder  *KeyFinder
	multi   map[string][][]byte // by client in a transaction: its first key, if any
	refused map[string]string   // an example for each command
}

func newSlotSample() *slotSample {
	return &slotSample{NewKeyFinder(), map[string][][]byte{}, map[string]string{}}
}

// add takes a line such as: 1.5 [0 10.0.0.1:4000] "GET" "k"
func (s *slotSample) add(line string) {
	origin, command, _ := strings.Cut(line, "] ")
	_, origin, _ = strings.Cut(origin, "[")
	db, client, _ := strings.Cut(origin, " ")
	words, _ := conf.SplitArgs(command)
	if len(words) == 0 {
		return
	}
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	name, keys := strings.ToLower(words[0]), s.finder.Keys(args)
	switch first, inMulti := s.multi[client]; {
	case name == "multi":
		s.multi[client] = nil
	case name == "exec" || name == "discard":
		delete(s.multi, client)
	case len(keys) == 0:
	case db != "0":
		s.refused["select "+db] = "a client uses this database, and a sharded target has only database 0"
	case inMulti && !CrossSlot(keys):
		name, keys = "multi", slices.Concat(first, keys)
		s.multi[client] = keys[:1]
	}
	if i := slices.IndexFunc(keys, func(key []byte) bool { return slot.Of(key) != slot.Of(keys[0]) }); i > 0 {
		s.refused[name] = fmt.Sprintf("seen with keys of different slots, %.64q and %.64q: give them a common hash tag, or split the command", keys[0], keys[i])
	}
}
