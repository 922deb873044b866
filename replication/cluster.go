package replication

import (
	"errors"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// In cluster mode a master is identified by its node ID. Its address may be reused by a node of another
// shard, or by a new node with a wiped directory, so a replica checks the ID before it syncs. The
// replica also rejects a master that restarted with older data than the replica's, as long as that
// master still blocks writes or has accepted none.

var errWrongNode = errors.New("another cluster node has the master's address")

// Flags that follow the node ID in the reply to REPLCONF cluster-node.
const (
	flagGated = "gated"
	flagEmpty = "empty"
)

// DescribeNode returns the reply to REPLCONF cluster-node for a node with that ID and number of keys.
func (n *Node) DescribeNode(id string, keys int) string {
	if n.Gated() || n.guard.provisional && n.stream.Dataset().Written == n.guard.writtenAtStart {
		id += " " + flagGated
	}
	if keys == 0 {
		id += " " + flagEmpty
	}
	return id
}

// RecordLineage enables tracking of the dataset's replication history (lineage): every write advances
// the replication offset, and the persistence files record the history.
func (n *Node) RecordLineage() {
	n.guard.inShard = true
	n.stream.Activate()
}

// ConfirmMaster lets a restarted master accept writes and serve full syncs, by opening its startup gate
// permanently.
func (n *Node) ConfirmMaster() { n.confirmRole() }

// ConfirmProvisionally lets a restarted master accept writes although one of its replicas is missing.
// Until the first write, that replica can still return with newer data and replace this master.
func (n *Node) ConfirmProvisionally() {
	n.confirmRole()
	n.guard.provisional, n.guard.writtenAtStart = true, n.stream.Dataset().Written
}

// RefusesMaster reports whether this replica refuses to sync because its master lacks some of the
// replica's writes.
func (n *Node) RefusesMaster() bool {
	a := n.link.attempt
	return n.link.refused && (a == nil || !a.verified.Load())
}

// restartedStale reports whether a master that has accepted no write since its restart has older data than a replica.
func restartedStale(master, replica lineage.Dataset) bool {
	relation := lineage.Compare(master, replica)
	// The exact offsets of writes replayed from the end of an AOF are unknown. Those writes get their
	// own replication ID, which makes the dataset look diverged; see Stream.RestoreAtLeast.
	if relation == lineage.Diverged {
		return len(master.Chain) > 1 && master.Chain[1].ID == replica.Chain.ID() && master.Written < replica.Written
	}
	return relation == lineage.Behind
}

// verifyNode returns an error if the server at the master's address is not our master, or is stale.
func (h *handshake) verifyNode() error {
	if h.opt.MasterNode == nil {
		return nil
	}
	reply, err := h.queryNodeID()
	if err != nil {
		return err
	}
	fields := strings.Split(reply, " ")
	id, flags := fields[0], fields[1:]
	// In no-loss mode a replica may be pointed to a new master before the cluster bus announces it. So
	// accept an unexpected node ID if that node's history includes our replication ID.
	successor := h.noLossCommand != nil && h.master.Chain.Has(h.local.Chain.ID())
	if want := h.opt.MasterNode(); id != "" && id != want && !successor {
		h.logf(Warning, "MASTER %s is cluster node %.40s instead of %q. Keeping the data", h.addr, id, want)
		return errWrongNode
	}
	if !slices.Contains(flags, flagGated) {
		return nil
	}
	if err := h.queryLineage(); err != nil { // query again: the master may have been loading earlier
		return err
	}
	master := h.master
	master.Empty = slices.Contains(flags, flagEmpty)
	if restartedStale(master, h.local) {
		h.logf(Warning, "MASTER %s has restarted without writes that this replica has. Keeping the data for a failover", h.addr)
		return errMasterLacksData
	}
	return nil
}

// queryNodeID returns the master's node ID and flags, or "" if its ACL denies the query. It tries
// REPLCONF first, which every replication user may send. Redis and older Vedette versions support only
// CLUSTER MYID.
func (h *handshake) queryNodeID() (string, error) {
	s, err := h.request("REPLCONF", "cluster-node", "?")
	if id, ok := strings.CutPrefix(s, "+"); ok || err != nil {
		return id, err
	}
	if !strings.HasPrefix(s, "-LOADING") {
		s, err = h.request("CLUSTER", "MYID")
	}
	switch {
	case strings.HasPrefix(s, "$"):
		return h.readReply()
	case strings.HasPrefix(s, "-LOADING"), strings.HasPrefix(s, "-BUSY"):
		return "", errors.New(s[1:])
	}
	return "", err
}

// request sends a command and returns the first line of the reply.
func (h *handshake) request(args ...string) (string, error) {
	if err := h.send(args...); err != nil {
		return "", err
	}
	return h.readReply()
}
