package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/slot"
)

// startDurableMasters starts three masters without replicas that lose no writes when killed. It avoids
// appendfsync everysec, which delays writing acknowledged commands to the AOF while the disk is busy.
func startDurableMasters(t *testing.T) *loopback.Cluster {
	t.Helper()
	return harness.StartClusterOf(t, 3, slices.Repeat([]string{harness.Vedette}, 3), "--appendonly", "yes", "--appendfsync", "no", "--enable-debug-command", "yes")
}

// migrateSlots starts an atomic migration of slots [0, slots) between two nodes.
func migrateSlots(c *loopback.Cluster, from, to, slots int) error {
	id, err := c.ID(context.Background(), to)
	if err == nil {
		_, err = harness.QueryAddr(c.Nodes[from].Addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", strconv.Itoa(slots-1), "NODE", id)
	}
	return err
}

// checkLastMigration returns an error unless the node's most recent slot migration succeeded.
func checkLastMigration(addr string) error {
	all, err := harness.QueryAddr(addr, "CLUSTER", "GETSLOTMIGRATIONS")
	if err != nil || len(all.Elems) == 0 {
		return errors.Join(err, fmt.Errorf("%s lists %d migrations", addr, len(all.Elems)))
	}
	if m := harness.Pairs(all.Elems[0]); m["state"] != "success" {
		return fmt.Errorf("%s: %s", m["state"], m["message"])
	}
	return nil
}

// tagsIn returns n hash tags whose slots are in [first, end).
func tagsIn(first, end, n int) (tags []string) {
	for i := 0; len(tags) < n; i++ {
		if s := slot.Of([]byte(strconv.Itoa(i))); first <= s && s < end {
			tags = append(tags, strconv.Itoa(i))
		}
	}
	return tags
}

// An atomic slot migration transfers values of every type unchanged, and leaves keys in other slots
// alone.
func TestAtomicSlotMigration(t *testing.T) {
	harness.Parallel(t)
	c := startDurableMasters(t)
	source, target := c.Nodes[0].Addr(), c.Nodes[1].Addr()
	do := func(args ...string) {
		t.Helper()
		if _, err := harness.QueryAddr(source, args...); err != nil {
			t.Fatal(err)
		}
	}
	const slots = 1000
	for _, tag := range tagsIn(0, slots, 20) {
		key := func(name string) string { return "{" + tag + "}" + name }
		do("SET", key("string"), strings.Repeat("x", 1000))
		do("SET", key("expires"), "v", "PXAT", "4102444800000")
		for i := range 10 {
			args := make([]string, 200)
			for k := range args {
				args[k] = fmt.Sprint(i, " ", k)
			}
			do(append([]string{"RPUSH", key("list")}, args...)...)
			do(append([]string{"SADD", key("set")}, args...)...)
			do(append([]string{"HSET", key("hash")}, args...)...)
		}
		do("ZADD", key("zset"), "1", "a", "2.5", "b", "-inf", "c")
		do("XADD", key("stream"), "5-1", "field", "value")
		do("XGROUP", "CREATE", key("stream"), "group", "0")
		do("JSON.SET", key("json"), "$", `{"a":[1,2,{"b":null}]}`)
	}
	digest := func(addr string) string {
		r, err := harness.QueryAddr(addr, "DEBUG", "DIGEST")
		if err != nil {
			t.Fatal(err)
		}
		return r.Text
	}
	want, keys := digest(source), len(harness.KeysOf(t, source))
	do("SET", tagsIn(slots, 2*slots, 1)[0], "stays")
	harness.Eventually(t, func() error { // retry in case a node stalls
		_ = migrateSlots(c, 0, 1, slots) // fails if a migration is running or has succeeded
		return checkLastMigration(source)
	})
	if got := digest(target); got != want {
		t.Errorf("digest mismatch on the target, which has %d of %d keys", len(harness.KeysOf(t, target)), keys)
	}
	if left := len(harness.KeysOf(t, source)); left != 1 {
		t.Errorf("the source shows %d keys, want 1", left)
	}
}

// The migration connection may send MODULE APPLY to update custom-type values, even when clients may
// not use MODULE. Other MODULE subcommands, and keys in other slots, are rejected.
func TestMigrationAppliesCustomTypeChanges(t *testing.T) {
	harness.Parallel(t)
	c := startDurableMasters(t)
	from, err := c.ID(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	source, err := link.Dial(t.Context(), "tcp", c.Nodes[1].Addr(), link.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	keys := []string{tagsIn(0, 1, 1)[0], tagsIn(1, 2, 1)[0]}
	for _, step := range []struct{ line, refused string }{
		{"MODULE APPLY " + keys[0] + " counters1 1 1 f d 0", "MODULE command not allowed"},
		{"CLUSTER RECEIVESLOTS BEGIN move " + from + " 0", ""},
		{"MODULE APPLY " + keys[0] + " counters1 1 1 f d 0", ""},
		{"MODULE APPLY " + keys[1] + " counters1 1 1 f d 0", "Slot 1 is not part of this migration"},
		{"MODULE UNLOAD x", "MODULE command not allowed"},
	} {
		var args []any
		for w := range strings.FieldsSeq(step.line) {
			args = append(args, w)
		}
		v, err := source.Do(t.Context(), args...)
		if err == nil {
			err = v.Err()
		}
		if (err != nil) != (step.refused != "") || err != nil && !strings.Contains(err.Error(), step.refused) {
			t.Errorf("%s: %v, want %q", step.line, err, step.refused)
		}
	}
}

// migrationWriter writes keys to the migrating slots and records the acknowledged ones.
type migrationWriter struct {
	maxKeys int        // keys per writer before it wraps around; 0 means no limit
	mu      sync.Mutex // guards acked
	acked   []string
}

func (w *migrationWriter) run(ctx context.Context, name string, tags, nodes []string) {
	c := shards.NewClient(nodes, link.Options{})
	defer c.Close()
	for i := 0; ctx.Err() == nil; i++ {
		n := i
		if w.maxKeys > 0 {
			n %= w.maxKeys
		}
		key := fmt.Sprintf("{%s}%s:%d", tags[n%len(tags)], name, n)
		try, cancel := context.WithTimeout(ctx, harness.WaitTimeout)
		if _, _, err := c.Do(try, key, "SET", key, "v"); err == nil {
			w.mu.Lock()
			w.acked = append(w.acked, key)
			w.mu.Unlock()
		}
		cancel()
	}
}

func (w *migrationWriter) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// ownerOf waits until all nodes agree on the owner of tag's slot, and returns its index (0 or 1).
func ownerOf(t *testing.T, c *loopback.Cluster, tag string) (owner int) {
	t.Helper()
	number := slot.Of([]byte(tag))
	harness.Eventually(t, func() error {
		var ids []string
		for _, p := range c.Nodes {
			r, err := harness.QueryAddr(p.Addr(), "CLUSTER", "NODES")
			if err != nil {
				return err
			}
			for _, n := range diagnosis.ParseNodes(r.Text, p.Addr()) {
				for _, run := range n.Slots {
					if run.First <= number && number <= run.Last {
						ids = append(ids, n.ID)
					}
				}
			}
		}
		if len(slices.Compact(ids)) != 1 {
			return fmt.Errorf("slot %d has the owners %v", number, ids)
		}
		for owner = range 2 {
			if id, err := c.ID(t.Context(), owner); err != nil || id == ids[0] {
				return err
			}
		}
		return fmt.Errorf("slot %d has unexpected owner %s", number, ids[0])
	})
	return owner
}
