package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// shardNames returns the shards of the selected cluster or, if no name is selected, of the only one. It returns nil
// for anything else, also after an error.
func shardNames(ctx context.Context, d *admin.Deployment) []string {
	masters, _ := d.Masters(ctx)
	return selectShards(admin.NamesOf(masters), d.Access().Master)
}

func selectShards(masters []string, selected string) (names []string) {
	if slices.Contains(masters, selected) {
		return nil
	}
	clusters := map[string]bool{}
	for _, name := range masters {
		cluster, number, _ := strings.Cut(name, "/")
		if _, err := strconv.Atoi(number); err == nil && cmp.Or(selected, cluster) == cluster {
			names, clusters[cluster] = append(names, name), true
		}
	}
	if len(clusters) > 1 {
		return nil
	}
	slices.Sort(names)
	return names
}

// shardMasters returns the master's address for each of [shardNames] that has one.
func shardMasters(ctx context.Context, a admin.Access) (addrs []string) {
	d := admin.Open(a)
	defer d.Close()
	for _, name := range shardNames(ctx, d) {
		if addr, err := d.MasterAddr(ctx, name); err == nil {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

func namesShardedSet(err error) bool {
	return errors.As(err, new(diagnosis.ShardedSetError))
}

// selectedHistory returns the newest records of the selected master, or of a cluster's current shards.
func selectedHistory(ctx context.Context, d *admin.Deployment, count int) (list []admin.Failover, stale string, err error) {
	if list, stale, err = d.CheckedHistory(ctx, d.Access().Master, count); !namesShardedSet(err) {
		return list, stale, err
	}
	list = []admin.Failover{}
	for _, name := range shardNames(ctx, d) {
		var records []admin.Failover
		if records, stale, err = d.CheckedHistory(ctx, name, count); err != nil {
			break
		}
		list = append(list, records...)
	}
	slices.SortFunc(list, func(a, b admin.Failover) int { return cmp.Compare(b.ID, a.ID) })
	return list[:min(count, len(list))], stale, err
}
