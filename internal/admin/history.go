package admin

import (
	"context"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// History returns the failover records of a master, or of all masters if name is empty, newest first.
// Only Vedette sentinels keep a history.
func (d *Deployment) History(ctx context.Context, name string, count int) ([]Failover, error) {
	list, _, err := d.CheckedHistory(ctx, name, count)
	return list, err
}

// CheckedHistory is like History. If no sentinel that follows the Raft log can be asked, stale explains why
// the records may be out of date.
func (d *Deployment) CheckedHistory(ctx context.Context, name string, count int) (list []Failover, stale string, err error) {
	args := []any{"SENTINEL", "HISTORY"}
	if name != "" {
		args = append(args, name)
	}
	args = append(args, "COUNT", count)
	seeds, err := d.trustedSeeds(ctx)
	if err != nil {
		return nil, "", err
	}
	raft, _ := d.firstResponse(ctx, seeds, "SENTINEL", "RAFT-STATUS")
	if stale = whyStale(raft); stale != "" {
		if v, ok := d.askCurrentMember(ctx, raft, args); ok {
			return d.markOverRedis(ctx, seeds, records(v, sentinelAddrs(raft))), "", nil
		}
	}
	v, err := d.firstResponse(ctx, seeds, args...)
	if err != nil && strings.Contains(err.Error(), "No such master") {
		return nil, "", d.unknownMaster(ctx, name)
	}
	if err != nil {
		return nil, "", err
	}
	return d.markOverRedis(ctx, seeds, records(v, sentinelAddrs(raft))), stale, nil
}

// markOverRedis sets OverRedis in the records with lost writes, and returns list.
func (d *Deployment) markOverRedis(ctx context.Context, seeds []string, list []Failover) []Failover {
	overRedis := map[string]bool{}
	for i := range list {
		r := &list[i]
		if r.Lost <= 0 {
			continue
		}
		if _, asked := overRedis[r.Master]; !asked {
			reply, _ := d.firstResponse(ctx, seeds, "SENTINEL", "FACTS", r.Master) // without it, the advice is merely less specific
			facts := factsOf(reply, r.Master)
			overRedis[r.Master] = facts != nil && facts.OverRedis
		}
		r.OverRedis = overRedis[r.Master]
	}
	return list
}

// whyStale returns why the sentinel with this reply to SENTINEL RAFT-STATUS may have missed Raft entries, or "".
func whyStale(raft resp.Value) string {
	if text(raft, "state") != "no-quorum" {
		return ""
	}
	subject := "the sentinel " + addrOrID(sentinelAddrs(raft), text(raft, "myid"))
	switch text(raft, "store") {
	case "stalled":
		return "the disk of " + subject + " is stalled"
	case "failing":
		return subject + " cannot write to its disk"
	}
	return subject + " cannot reach a majority of the sentinels"
}

// askCurrentMember sends a command to the other members that a reply to SENTINEL RAFT-STATUS lists. It returns the
// reply of one that follows the Raft log of the same cluster.
func (d *Deployment) askCurrentMember(ctx context.Context, raft resp.Value, command []any) (resp.Value, bool) {
	members, _ := raft.Lookup("members")
	replies := make([][]resp.Value, len(members.Array))
	forEachParallel(members.Array, func(i int, m resp.Value) {
		if text(m, "id") != text(raft, "myid") {
			replies[i], _ = d.queryBriefly(ctx, text(m, "addr"), []any{"SENTINEL", "RAFT-STATUS"}, command)
		}
	})
	for _, r := range replies {
		if len(r) == 2 && r[1].Err() == nil && text(r[0], "cluster") == text(raft, "cluster") && text(r[0], "leader") != "" && text(r[0], "state") == "" {
			return r[1], true
		}
	}
	return resp.Value{}, false
}
