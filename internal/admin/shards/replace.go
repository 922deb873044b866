package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/client"
)

// Replacement holds the parameters of [Admin.Replace].
type Replacement struct {
	Old string // address or node ID
	New string // address
	Via string // any live node; needed if Old is dead or a node ID
	// Master is the node that was promoted in place of Old, if Old is a dead master. The cluster may no
	// longer record that.
	Master string

	// Sentinels lists the addresses of the supervising sentinels. If it is empty, the addresses that
	// the nodes report are used without a password, because any client that may publish can forge them.
	Sentinels       []string
	SentinelOptions client.Options

	SkipMemoryCheck bool
}

const (
	// failoverRetry is the interval between failover requests. It exceeds the coordinated failover
	// timeout of nodes and sentinels.
	failoverRetry = 12 * time.Second
	// failoverTimeout allows three attempts. Each pauses the shard's writes.
	failoverTimeout = 3*failoverRetry - time.Second
)

// Replace makes the new node a replica in the old node's shard, promotes it by a coordinated failover if the old
// node is the master, and removes the old node. replaced is false if an earlier run has done all that.
func (a *Admin) Replace(ctx context.Context, r Replacement) (replaced bool, err error) {
	t, old, err := a.locateOld(ctx, &r)
	if err != nil {
		return false, err
	}
	next, err := a.inspectNew(ctx, t, r.New)
	switch {
	case err != nil:
		return false, err
	case old == nil && t.byID(next.ID) == nil:
		return false, fmt.Errorf("%s is not a member of the cluster", r.Old)
	case old == nil:
		return false, nil
	case old.ID == next.ID:
		return false, fmt.Errorf("%s and %s are the same node", r.Old, r.New)
	}
	if t, err = a.awaitPromotion(ctx, t, old); err != nil {
		return false, err
	}
	if old = t.byID(old.ID); old == nil {
		return false, fmt.Errorf("%s has left the cluster meanwhile", r.Old)
	}
	master, err := a.shardMaster(ctx, &r, t, old, next)
	if err != nil {
		return false, err
	}
	if err := a.checkReplacement(ctx, &r, t, old, next, master); err != nil || a.DryRun {
		return err == nil, err
	}
	if err := a.join(ctx, t.entryFor(next), next); err != nil {
		return false, err
	}
	source := old
	if !old.up() {
		source = cmp.Or(master, t[0])
	}
	if err := a.provision(ctx, source, next, master == nil); err != nil {
		return false, err
	}
	if master != nil {
		if err := a.takeOver(ctx, &r, t, old, next, master); err != nil {
			return false, err
		}
	}
	a.report("Removing %v.", old)
	via := next.endpoint
	if old.up() {
		// Read the cluster through the old node, since the other nodes may have forgotten it already.
		via = old.endpoint
	}
	return true, a.removeMember(ctx, via, old.ID, IsNodeID(r.Old))
}

// locateOld is like locate, but can enter the cluster through the new node, since an earlier run may
// have removed the old one.
func (a *Admin) locateOld(ctx context.Context, r *Replacement) (t topology, old *member, err error) {
	via := r.Via
	if m, err := inspect(ctx, r.New, a.ClientOptions()); via == "" && err == nil && !m.alone() {
		via = r.New
	}
	if via == "" && IsNodeID(r.Old) {
		return nil, nil, errors.New("name a live node of the cluster with --via")
	}
	if t, old, err = a.locate(ctx, via, r.Old); err != nil || old != nil {
		return t, old, err
	}
	if t == nil {
		return nil, nil, fmt.Errorf("%s is not a member of a cluster. If it was reset or wiped, name a live node with --via", r.Old)
	}
	if IsNodeID(r.Old) {
		return t, nil, nil
	}
	if m, err := inspect(ctx, r.Old, a.ClientOptions()); err == nil && (!m.alone() || len(m.Slots) > 0) {
		return nil, nil, fmt.Errorf("%s and %s belong to different clusters", r.Old, via)
	}
	return t, nil, nil
}

// awaitPromotion waits for the automatic failover of a dead master, be it the old node or its master.
func (a *Admin) awaitPromotion(ctx context.Context, t topology, old *member) (topology, error) {
	via, stale := t[0].endpoint, false
	err := a.awaitGossip(ctx, func() error {
		if stale {
			fresh, err := a.survey(ctx, via)
			if err != nil {
				return err
			}
			t = fresh
		}
		stale = true
		if err := t.checkReachable(); err != nil {
			return err
		}
		for _, id := range []string{old.ID, old.Master} {
			m := t.byID(id)
			if m == nil || m.up() || len(t.strandedSlots(m)) == 0 {
				continue
			}
			err := fmt.Errorf("%v is down and still owns slots. %s", m, t.recoveryAdvice(m))
			if len(t.liveReplicasOf(m)) == 0 {
				return permanentError{err}
			}
			return err
		}
		return nil
	})
	return t, err
}

// shardMaster returns the live master of the old node's shard. It returns nil if the old node is a
// master without slots, in which case the new node becomes one too.
func (a *Admin) shardMaster(ctx context.Context, r *Replacement, t topology, old, next *member) (master *member, err error) {
	masters := t.liveMasters()
	switch {
	case old.up() && old.isMaster() && len(old.Slots) == 0:
	case old.up() && old.isMaster():
		master = old
	case masters.byID(old.Master) != nil:
		master = masters.byID(old.Master)
	case r.Master != "":
		return a.findMaster(ctx, t, r.Master)
	default:
		return cmp.Or(masters.byID(next.Master), a.successor(ctx, t, old), t.masterWithFewestReplicas()), nil
	}
	if r.Master != "" {
		return nil, fmt.Errorf("--master is only for a dead master that has been failed over; omit it, because the shard of %v is known", old)
	}
	return master, nil
}

// successor returns the master in whose shard CLUSTER SHARDS lists a dead node, as Redis 7.2 does, or nil.
func (a *Admin) successor(ctx context.Context, t topology, old *member) *member {
	masters := t.liveMasters()
	v, _ := a.do(ctx, t[0], "CLUSTER", "SHARDS")
	for _, shard := range v.Array {
		var ids []string
		for _, n := range field(shard, "nodes").Array {
			ids = append(ids, fieldText(n, "id"))
		}
		if same := masters.filter(func(m *member) bool { return len(m.Slots) > 0 && slices.Contains(ids, m.ID) }); len(same) > 0 && slices.Contains(ids, old.ID) {
			return same[0]
		}
	}
	return nil
}

// checkReplacement checks, before anything changes, for problems that would stop the replacement
// halfway.
func (a *Admin) checkReplacement(ctx context.Context, r *Replacement, t topology, old, next, master *member) error {
	if master == nil {
		if !next.isMaster() || len(next.Slots) > 0 {
			return fmt.Errorf("%s is already a replica or owns slots in the cluster", r.New)
		}
		a.report("%s joins as a master without slots.", r.New)
		return nil
	}
	if master.ID == next.ID {
		return nil // an earlier run has already promoted the new node
	}
	if err := checkReplicates(next, master); err != nil {
		return err
	}
	if !r.SkipMemoryCheck && next.isMaster() {
		source := readMemoryUsage(master.Addr, &master.Info)
		if err := readMemoryUsage(r.New, &next.Info).checkFits(source.sizeOf(source.keys)); err != nil {
			return err
		}
	}
	if master != old {
		a.report("%s becomes a replica of %v.", r.New, master)
		return nil
	}
	if len(t.openSlotsOf(old)) > 0 {
		return fmt.Errorf("%v has an unfinished slot migration. Run vedette cluster fix %[1]v first", old)
	}
	if t.supervised() {
		if !next.Info.Vedette {
			return fmt.Errorf("%s is not a Vedette server, so the sentinels would not promote it", r.New)
		}
		if _, _, err := a.findShard(ctx, r, old); err != nil {
			return err
		}
	}
	a.report("%s becomes a replica of %v, and then takes over as the master.", r.New, master)
	return nil
}

// takeOver syncs the new node and, if the old node is the master, fails over to the new node. The old
// node can then be removed.
func (a *Admin) takeOver(ctx context.Context, r *Replacement, t topology, old, next, master *member) error {
	via := next.endpoint
	if master.ID != next.ID {
		if err := a.replicate(ctx, via, next.ID, master); err != nil {
			return err
		}
	}
	required := []string{next.ID}
	for _, m := range t.liveReplicasOf(master) {
		if m != old && m.linkUp() {
			required = append(required, m.ID)
		}
	}
	if err := a.awaitShard(ctx, via, master.ID, required); err != nil {
		return err
	}
	if master != old {
		return nil
	}
	if err := a.failOver(ctx, r, old.ID, next); err != nil {
		return err
	}
	return a.awaitShard(ctx, via, next.ID, append(required, old.ID))
}

// awaitShard waits until the replicas follow the master in the view of all nodes, have its data and, in no-loss
// mode, are in its in-sync set.
func (a *Admin) awaitShard(ctx context.Context, via, masterID string, replicas []string) error {
	return a.awaitSync(ctx, func(seen waits.Sample) error {
		t, err := a.survey(ctx, via)
		if err != nil {
			return err
		}
		live := t.live()
		master := live.byID(masterID)
		if master == nil || !master.isMaster() {
			return t.masterLost(masterID)
		}
		for _, id := range replicas {
			m := live.byID(id)
			if m == nil || m == master {
				continue
			}
			for _, peer := range live {
				if n := peer.sees(id); n != nil && n.Master != masterID {
					return fmt.Errorf("%v does not list %v as a replica of %v yet", peer, m, master)
				}
			}
			seen[m.Addr] = m.Info.Progress()
			if err := m.checkSynced(); err != nil {
				return err
			}
			if master.noLoss() && m.Info.Vedette && !slices.Contains(master.inSyncSet(), m.Addr) {
				return fmt.Errorf("%v is not in the in-sync set yet", m)
			}
		}
		return nil
	})
}

// masterLost returns the error for a node that should be the shard's master, but is not known to be. A failover
// disconnects clients, so one failed query is permanent only if the cluster reports a failure too.
func (t topology) masterLost(id string) error {
	if m := t.byID(id); m != nil && m.err != nil && !m.Is("fail") && !errors.Is(m.err, errDisplaced) {
		return m.err
	}
	return permanentf("the shard's master has changed or failed meanwhile. Run the command again")
}

// failOver promotes next by a coordinated failover, never a forced one: the old master pauses writes
// until next has caught up.
func (a *Admin) failOver(ctx context.Context, r *Replacement, oldID string, next *member) error {
	var due time.Time // time of the next failover request
	var refused error
	return retry(ctx, failoverTimeout, a.Progress, func() error {
		t, err := a.survey(ctx, next.endpoint)
		if err != nil {
			return err
		}
		m, old := t[0], t.live().byID(oldID)
		switch {
		case m.isMaster():
			return nil
		case old == nil || m.Master != oldID:
			return t.masterLost(oldID)
		case !time.Now().Before(due):
			due = time.Now().Add(failoverRetry)
			if refused = a.requestFailover(ctx, r, old, m); refused != nil {
				due = time.Now().Add(time.Second)
			}
		}
		return cmp.Or(refused, fmt.Errorf("%s has not been promoted yet", r.New))
	})
}

func (a *Admin) requestFailover(ctx context.Context, r *Replacement, old, m *member) error {
	if !old.supervised() {
		_, err := a.do(ctx, m, "CLUSTER", "FAILOVER")
		return err
	}
	next := old.sees(m.ID)
	if next == nil {
		return fmt.Errorf("%v does not know %s", old, r.New)
	}
	sentinel, name, err := a.findShard(ctx, r, old)
	if err != nil {
		return err
	}
	ip, port, _ := net.SplitHostPort(next.Addr)
	_, err = pipeline(ctx, sentinel, a.sentinelOptions(r), []any{"SENTINEL", "FAILOVER", name, "TO", ip, port, "COORDINATED"})
	if hasPrefix(err, "TOOSOON") {
		return permanentError{err}
	}
	return err
}

func (a *Admin) sentinelOptions(r *Replacement) client.Options {
	o := r.SentinelOptions
	if len(r.Sentinels) == 0 {
		o.Username, o.Password = "", ""
	}
	return WithTimeout(o, a.timeout())
}

// findShard returns a sentinel that has a quorum, and its name for the shard of master.
func (a *Admin) findShard(ctx context.Context, r *Replacement, master *member) (sentinel, name string, err error) {
	sentinels := slices.Clone(r.Sentinels)
	for _, s := range master.Info.Supervision.Sentinels {
		if len(r.Sentinels) == 0 && !s.Silent() {
			sentinels = append(sentinels, s.Addr)
		}
	}
	err = fmt.Errorf("%v has not heard from any sentinel", master)
	for _, addr := range sentinels {
		replies, failed := pipeline(ctx, addr, a.sentinelOptions(r), []any{"SENTINEL", "MASTERS"})
		if err = failed; err != nil {
			continue
		}
		err = fmt.Errorf("%s has no quorum, or no shard whose master is %v", addr, master)
		for _, shard := range replies[0].Array {
			if fieldText(shard, "runid") == master.Info.RunID && fieldText(shard, "no-quorum") == "" {
				return addr, fieldText(shard, "name"), nil
			}
		}
	}
	return "", "", fmt.Errorf("sentinels supervise this cluster, so the failover requires a sentinel: %w. Specify one with --sentinel", err)
}
