package shards

import (
	"cmp"
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/info"
)

// Remove takes a node, named by its address or node ID, out of its cluster: the others forget it and, if it is up,
// it is reset. via is another node, and may be empty if the node is up and named by its address. If the node has
// slots, drain must migrate them. removed is false if the node was not a member.
func (a *Admin) Remove(ctx context.Context, via, node string, drain func(addr, id string) error) (removed bool, err error) {
	t, m, err := a.locate(ctx, via, node)
	if err != nil || m == nil {
		return false, err
	}
	if err := cmp.Or(t.checkReachable(), t.checkRemovable(m)); err != nil {
		return false, err
	}
	if open := t.openSlotsOf(m); m.up() && len(open) > 0 {
		if err := a.CloseSlots(ctx, m.endpoint, open); err != nil {
			return false, err
		}
	}
	if m.up() && m.isMaster() {
		if err := drain(m.endpoint, m.ID); err != nil {
			return false, err
		}
	}
	if a.DryRun {
		return true, nil
	}
	if m.isMaster() && m.supervised() {
		if err := a.awaitReceipts(ctx, m); err != nil {
			return false, err
		}
	}
	return true, a.removeMember(ctx, t[0].endpoint, m.ID, IsNodeID(node))
}

// awaitReceipts keeps an emptied master for as long as a proxy may hold a write that it has sent there. Only that
// shard can tell whether the write was executed.
func (a *Admin) awaitReceipts(ctx context.Context, m *member) error {
	if v, err := a.do(ctx, m, "INFO", "replication"); err != nil || !strings.Contains(v.Text(), "\nproxy_sessions:") {
		return err
	}
	wait := cmp.Or(a.HoldTimeout, DefaultHoldTimeout)
	a.report("Waiting %v, so that proxies can resolve their last writes on the emptied shard.", wait)
	return sleep(ctx, wait)
}

// locate surveys the cluster, and finds a node in it. m is nil if the node is not a member.
func (a *Admin) locate(ctx context.Context, via, node string) (t topology, m *member, err error) {
	if via == "" {
		if t, err = a.survey(ctx, node); err != nil && !isPermanent(err) {
			err = fmt.Errorf("%w. If the node is dead, name a live one with --via", err)
		}
		if err != nil || t[0].alone() && len(t[0].Slots) == 0 {
			return nil, nil, err
		}
		return t, t[0], nil
	}
	if t, err = a.survey(ctx, via); err != nil {
		return nil, nil, err
	}
	if m, err = a.find(ctx, t, node); m != nil || err != nil || IsNodeID(node) {
		return t, m, err
	}
	// An interrupted run may have made the others forget the node, which still knows them.
	if own, err := a.survey(ctx, node); err == nil && own.byID(t[0].ID) != nil {
		return own, own[0], nil
	}
	if lost := t.filter((*member).lostAddress); len(lost) > 0 {
		return nil, nil, fmt.Errorf("no node has the address %s. If you mean a node that has lost its address, specify its ID: %v", node, lost)
	}
	return t, nil, nil
}

// checkRemovable returns an error if removing m could lose data, or stop writes.
func (t topology) checkRemovable(m *member) error {
	if !m.up() {
		if slots := t.strandedSlots(m); len(slots) > 0 {
			return permanentf("%v is down and still owns %d slots. %s", m, len(slots), t.recoveryAdvice(m))
		}
		if len(t.openSlotsOf(m)) > 0 {
			return permanentf("%v is down and may have keys of an unfinished slot migration. Run vedette cluster fix %s first", m, t[0].endpoint)
		}
		return nil
	}
	master := t.byID(m.Master)
	switch {
	case m.isMaster():
		return nil
	case master == nil:
		if m.hasKeys() && slices.ContainsFunc(t.claims(), func(owners topology) bool { return len(owners) == 0 }) {
			return permanentf("%v has no master, and its keys may be the last copy of slots that no live master owns", m)
		}
	case !master.up():
		if len(t.strandedSlots(master)) > 0 {
			return permanentf("the master of %v is down, so this replica may have the last copy of its data. %s", m, t.recoveryAdvice(master))
		}
	case len(master.Slots) == 0:
	case !m.linkUp() && m.hasKeys() && !m.Info.Syncing && m.offset() > master.offset():
		return fmt.Errorf("%v is disconnected from its master %v and has a higher replication offset, so it may have the last copy of some writes", m, master)
	default:
		return checkInSyncSet(master, m)
	}
	return nil
}

// recoveryAdvice says how the slots of a dead master can be served again.
func (t topology) recoveryAdvice(dead *member) string {
	replicas := t.liveReplicasOf(dead)
	switch {
	case len(replicas) > 0 && t.supervised():
		return "Restart it, or wait until the sentinels promote a replica: SENTINEL WHY says what prevents that"
	case len(replicas) > 0 && !slices.ContainsFunc(replicas, (*member).hasKeys):
		return fmt.Sprintf("Restart it. Its replicas have no keys: CLUSTER FAILOVER TAKEOVER at %v would discard the shard's data", replicas[0])
	case len(replicas) > 0:
		best := slices.MaxFunc(replicas, func(a, b *member) int { return cmp.Compare(a.offset(), b.offset()) })
		return fmt.Sprintf("Restart it, or wait for the failover. If no replica is elected, send CLUSTER FAILOVER TAKEOVER to %v", best)
	case t.supervised():
		return "Restart it or one of its replicas. If their data is permanently lost, " + endSupervision +
			", and run vedette cluster fix --accept-data-loss " + t[0].endpoint
	}
	return "Restart it or one of its replicas. If their data is permanently lost, run vedette cluster fix --accept-data-loss " + t[0].endpoint
}

const endSupervision = "end the supervision with SENTINEL REMOVE (vedette cluster free if the sentinels are lost)"

// inSyncSet returns the addresses in the in-sync set of a master in no-loss mode, including its own.
func (m *member) inSyncSet() (addrs []string) {
	for _, c := range m.Info.NoLoss.Set {
		addrs = append(addrs, c.Addr.String())
	}
	return addrs
}

// checkInSyncSet returns an error if a master in no-loss mode depends on this replica.
func checkInSyncSet(master, replica *member) error {
	set, minCopies := master.inSyncSet(), master.Info.NoLoss.MinCopies
	if len(set) <= minCopies && slices.Contains(set, replica.Addr) {
		return permanentf("%v would refuse all writes without %v: no-loss mode needs %d in-sync servers. Use vedette cluster replace, "+
			"or add a replica first: vedette cluster add --replica --replica-of %[1]v %[1]v NEW-HOST:PORT", master, replica, minCopies)
	}
	return nil
}

// openSlotsOf returns the slots that are migrating from or to m.
func (t topology) openSlotsOf(m *member) (slots []int) {
	for _, peer := range t.live() {
		for _, o := range peer.Open {
			if peer == m || o.Other == m.ID {
				slots = append(slots, o.Slot)
			}
		}
	}
	return slots
}

// removeMember resets a member without slots and makes the other nodes forget it. A rerun must be able
// to find the node after either step. Its address works until the reset and its ID until it is
// forgotten, so resetFirst is set if it was named by ID.
func (a *Admin) removeMember(ctx context.Context, via, id string, resetFirst bool) error {
	var t topology
	var m *member
	if err := a.awaitGossip(ctx, func() (err error) {
		if t, err = a.survey(ctx, via); err != nil {
			return err
		}
		if m = t.byID(id); m == nil {
			return nil
		}
		if err := cmp.Or(t.checkReachable(), t.checkRemovable(m), t.checkSlotless(m)); err != nil {
			return err
		}
		// Delete the keys while m still has replicas: in no-loss mode, FLUSHALL needs their
		// acknowledgment.
		if err := a.deleteOutdatedKeys(ctx, m); err != nil {
			return err
		}
		return a.reassignReplicas(ctx, t, m)
	}); err != nil || m == nil {
		return err
	}
	steps := []func() error{func() error { return a.forget(ctx, t, m) }, func() error { return a.reset(ctx, m) }}
	if resetFirst {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	if !m.up() && t.supervised() {
		a.report("If %v was the master of a shard without slots, the sentinels list it until SENTINEL REMOVE with the shard's name.", m)
	}
	return nil
}

// checkSlotless returns an error while any node attributes a slot to m.
func (t topology) checkSlotless(m *member) error {
	for _, peer := range t {
		if n := peer.sees(m.ID); n != nil && len(n.Slots)+len(n.Open) > 0 {
			return fmt.Errorf("%v still lists slots for %v", peer, m)
		}
	}
	return nil
}

// deleteOutdatedKeys empties a master without slots. It deletes only keys left over from slots that
// migrated away, which the node already hides from clients.
func (a *Admin) deleteOutdatedKeys(ctx context.Context, m *member) error {
	if !m.up() || !m.isMaster() || !m.hasKeys() {
		return nil
	}
	if err := a.countForeignKeys(ctx, m); err != nil {
		return err
	}
	if len(m.keys) > 0 {
		return permanentf("%v has keys in %d slots that it does not own, and they may exist nowhere else. Run vedette cluster fix %[1]v", m, len(m.keys))
	}
	_, err := a.do(ctx, m, "FLUSHALL", "ASYNC")
	return err
}

// forget makes all live nodes forget m.
func (a *Admin) forget(ctx context.Context, t topology, m *member) error {
	for _, peer := range t.live() {
		if peer == m || peer.sees(m.ID) == nil {
			continue
		}
		if _, err := a.do(ctx, peer, "CLUSTER", "FORGET", m.ID); err != nil && !errorContains(err, "Unknown node") {
			return err
		}
	}
	return nil
}

// reset makes m forget its cluster, if it is up. A replica deletes its data.
func (a *Admin) reset(ctx context.Context, m *member) error {
	if !m.up() {
		return nil
	}
	return a.awaitSync(ctx, func(seen waits.Sample) error {
		_, err := a.do(ctx, m, "CLUSTER", "RESET", "HARD")
		if err != nil && !hasPrefix(err, "LOADING") {
			return permanentError{err}
		}
		if err != nil {
			v, _ := a.do(ctx, m, "INFO", "persistence") // a failure counts as no progress
			seen[m.Addr] = new(info.ParseServer(v.Text(), time.Time{})).Progress()
		}
		if err == nil && m.supervised() {
			a.disconnectSentinels(ctx, m)
		}
		return err
	})
}

// disconnectSentinels makes the sentinels reconnect to a node that was reset, and so notice that it has left. If that
// fails they notice with their next INFO, unless the node is stopped first.
func (a *Admin) disconnectSentinels(ctx context.Context, m *member) {
	v, _ := a.do(ctx, m, "CLIENT", "LIST")
	for line := range strings.Lines(v.Text()) {
		if id, ok := strings.CutPrefix(line, "id="); ok && strings.Contains(line, " name=sentinel-") {
			id, _, _ = strings.Cut(id, " ")
			_, _ = a.do(ctx, m, "CLIENT", "KILL", "ID", id)
		}
	}
}

// reassignReplicas takes one step towards moving the replicas of a leaving master to other masters. It
// returns nil only if nothing was left to do.
//
// A replica supervised by sentinels cannot change its shard, so it is reset and rejoins under a new ID.
// Until it replicates, it looks like any empty master, so a marker script is loaded into its Lua script
// cache for a rerun to recognize.
func (a *Admin) reassignReplicas(ctx context.Context, t topology, leaving *member) error {
	marker := "-- vedette cluster remove " + leaving.ID
	to := t.masterWithFewestReplicas()
	for _, m := range t {
		var err error
		switch isReplica := m.Master == leaving.ID; {
		case m == leaving:
			continue
		case isReplica && m.lostAddress():
			if !slices.ContainsFunc(t.live(), func(n *member) bool { return n.Addr == m.Addr }) && a.isMarked(ctx, m, marker) {
				return fmt.Errorf("%s has not rejoined the cluster", m.Addr)
			}
			err = a.forget(ctx, t, m)
		case !m.up():
			continue
		case !isReplica && (!m.isMaster() || len(m.Slots) > 0 || !a.isMarked(ctx, m, marker)):
			continue
		case to == nil:
			return permanentf("%v has replicas, and there is no other master with slots for them", leaving)
		case isReplica && m.supervisorID() != "":
			err = a.rejoin(ctx, m, to, marker)
		default:
			_, err = a.do(ctx, m, "CLUSTER", "REPLICATE", to.ID)
		}
		return cmp.Or(err, fmt.Errorf("%v is moving to another master", m))
	}
	return nil
}

func (a *Admin) isMarked(ctx context.Context, m *member, marker string) bool {
	if m.Is("noaddr") {
		return false
	}
	v, err := a.do(ctx, m, "SCRIPT", "EXISTS", fmt.Sprintf("%x", sha1.Sum([]byte(marker))))
	return err == nil && len(v.Array) == 1 && v.Array[0].Int == 1
}

// rejoin resets a replica, and waits until it is a member again. RESET and MEET are one transaction, so that no
// interruption leaves it outside the cluster.
func (a *Admin) rejoin(ctx context.Context, m, to *member, marker string) error {
	if _, err := a.do(ctx, m, "SCRIPT", "LOAD", marker); err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(to.Addr)
	if err := a.transaction(ctx, m, []any{"CLUSTER", "RESET", "HARD"}, []any{"CLUSTER", "MEET", to.Host(), port, to.Bus}); err != nil {
		return err
	}
	a.disconnectSentinels(ctx, m)
	again, err := inspect(ctx, m.endpoint, a.ClientOptions())
	if err != nil {
		return err
	}
	return a.join(ctx, to, again)
}
