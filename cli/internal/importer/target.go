package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/slot"
)

// target is a connection to a master of the target, which has one for each shard with slots.
type target struct {
	shard
	set    string // its name in the sentinels
	marker string // its import marker
}

// targets are in the order of their shards' numbers.
type targets []*target

func (all targets) sharded() bool { return all[0].slots != nil }

func (all targets) shards() (list shards) {
	for _, t := range all {
		list = append(list, t.shard)
	}
	return list
}

// each calls f for all masters concurrently, and returns the first one's error.
func (all targets) each(f func(i int, t *target) error) error {
	return all.shards().each(func(i int, _ shard) error { return f(i, all[i]) })
}

// layout is the target's part of [checkpoint.layout].
func (all targets) layout() string {
	if !all.sharded() {
		return ""
	}
	return ">" + all.shards().layout()
}

// servers returns the addresses of the masters and their replicas.
func (all targets) servers() (addrs []string) {
	for _, t := range all {
		addrs = append(append(addrs, slices.Sorted(maps.Keys(t.fields.replicas()))...), t.addr)
	}
	return addrs
}

// owner returns the index of the master that gets key.
func (all targets) owner(key []byte) int {
	if len(all) == 1 {
		return 0
	}
	n := slot.Of(key)
	return slices.IndexFunc(all, func(t *target) bool { return t.slots[n] })
}

func (t *target) isOpen() bool { return t.marker == "" }

// setMarker replaces the marker, and returns once the in-sync replicas have the change.
func (t *target) setMarker(next string) error {
	_, err := t.do("DATASET", "IMPORT", t.marker, next)
	if err == nil {
		t.marker = next
	}
	return err
}

// contents describes the data of the first master that has any, or returns "".
func (all targets) contents() (string, error) {
	for _, t := range all {
		if contents, err := contentsOf(t.conn); contents != "" || err != nil {
			return contents, err
		}
	}
	return "", nil
}

// shardsOf returns the names of a cluster's shards in the order of their numbers.
func shardsOf(cluster string, names []string) []string {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return clusterOf(name) != cluster })
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return names
}

// clusterOf returns name without the number of a shard.
func clusterOf(name string) string {
	if cluster, ok := strings.CutSuffix(strings.TrimRight(name, "0123456789"), "/"); ok {
		return cluster
	}
	return name
}

// Resolve sets st.Name. The record of a sharded target belongs to its first shard.
func (st *Store) Resolve(ctx context.Context) (err error) {
	st.Name, err = st.Target.MasterName(ctx)
	if several, ok := errors.AsType[admin.AmbiguousError](err); ok {
		if cluster := clusterOf(several.Names[0]); len(shardsOf(cluster, several.Names)) == len(several.Names) && !slices.Contains(several.Names, cluster) {
			st.Name, err = cluster, nil
		}
	}
	if err != nil {
		return err
	}
	v, _ := st.Target.Masters(ctx) // the next command reports the failure
	if names := shardsOf(st.Name, admin.NamesOf(v)); len(names) > 0 {
		st.Name = names[0]
	}
	return nil
}

// dialSet connects to the master of one replica set or shard of the target.
func (d *Driver) dialSet(ctx context.Context, name string) (*target, error) {
	addr, err := d.Target.MasterAddr(ctx, name)
	if err != nil {
		return nil, err
	}
	c, err := dial(ctx, addr, d.target)
	if err != nil {
		return nil, err
	}
	t := &target{shard: shard{conn: c}, set: name}
	v, err := c.do("DATASET", "IMPORT")
	if t.marker = v.Text(); err == nil {
		t.fields, err = c.info()
	}
	if err == nil && t.fields["cluster_enabled"] == "1" {
		var self node
		_, self, err = c.nodes()
		t.slots = cmp.Or(self.slots, new(slot.Set))
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return t, nil
}

// dialTarget connects to the target's first master, for what all shards share or only an unsharded target can do.
func (d *Driver) dialTarget(ctx context.Context) (*conn, error) {
	t, err := d.dialSet(ctx, d.Name)
	if err != nil {
		return nil, err
	}
	return t.conn, nil
}

// dialTargets connects to all masters of the target. Each slot has exactly one.
func (d *Driver) dialTargets(ctx context.Context) (targets, error) {
	first, err := d.dialSet(ctx, d.Name)
	if err != nil || first.slots == nil {
		return targets{first}, err
	}
	v, err := d.Target.Masters(ctx)
	if err != nil {
		return nil, err
	}
	all, names := targets{first}, shardsOf(clusterOf(d.Name), admin.NamesOf(v))
	if len(names) == 0 || names[0] != d.Name {
		return nil, refusef("%s is one shard of the target: pass --master %s", d.Name, clusterOf(d.Name))
	}
	for _, name := range names[1:] {
		t, err := d.dialSet(ctx, name)
		if err != nil {
			return nil, err
		} else if t.slots != nil && (slices.Contains(t.slots[:], true) || !t.isOpen()) {
			all = append(all, t)
		}
	}
	for n := range slot.Count {
		owners := 0
		for _, t := range all {
			if t.slots[n] {
				owners++
			}
		}
		if owners != 1 {
			return nil, fmt.Errorf("the target has %d masters for slot %d: see vedette status", owners, n)
		}
	}
	return all, nil
}
