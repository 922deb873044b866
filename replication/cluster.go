package replication

import (
	"errors"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// In cluster mode a master is a node ID, and its address may pass to another node: one of another shard, or a new
// one on a wiped directory. A replica checks the ID before it synchronizes. It also refuses a master that has
// restarted with older data, for as long as that master's startup gate is closed or it has accepted no write.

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

// RecordLineage makes the offset count every write, and the server's files record the lineage.
func (n *Node) RecordLineage() {
	n.guard.inShard = true
	n.stream.Activate()
}

// ConfirmMaster opens the startup gate permanently.
func (n *Node) ConfirmMaster() { n.confirmRole() }

// ConfirmProvisionally opens the startup gate although a replica is missing. Until the first write, that replica can
// still return with newer data and replace this master.
func (n *Node) ConfirmProvisionally() {
	n.confirmRole()
	n.guard.provisional, n.guard.writtenAtStart = true, n.stream.Dataset().Written
}

// RefusesMaster reports whether this replica keeps its data because its master lacks some of them.
func (n *Node) RefusesMaster() bool {
	a := n.link.attempt
	return n.link.refused && (a == nil || !a.verified.Load())
}

// restartedStale reports whether a master that has accepted no write since its restart has older data than a replica.
func restartedStale(master, replica lineage.Dataset) bool {
	relation := lineage.Compare(master, replica)
	if relation == lineage.Diverged { // the tail of an AOF counts as a branch of its own: see Stream.RestoreAtLeast
		return len(master.Chain) > 1 && master.Chain[1].ID == replica.Chain.ID() && master.Written < replica.Written
	}
	return relation == lineage.Behind
}

// verifyNode returns an error if the server at the master's address is not our master, or is stale.
func (h *handshake) verifyNode() error {
	if h.opt.MasterNode == nil {
		return nil
	}
	reply, err := h.askNode()
	if err != nil {
		return err
	}
	words := strings.Split(reply, " ")
	id, flags := words[0], words[1:]
	// In no-loss mode a replica may be pointed to its master's successor before the bus announces that node.
	successor := h.meets != nil && h.master.Chain.Has(h.own.Chain.ID())
	if want := h.opt.MasterNode(); id != "" && id != want && !successor {
		h.logf(Warning, "MASTER %s is cluster node %.40s instead of %q. Keeping the data", h.addr, id, want)
		return errWrongNode
	}
	if !slices.Contains(flags, flagGated) {
		return nil
	}
	if err := h.askLineage(); err != nil { // again: it may have been loading the first time
		return err
	}
	master := h.master
	master.Empty = slices.Contains(flags, flagEmpty)
	if restartedStale(master, h.own) {
		h.logf(Warning, "MASTER %s has restarted without writes that this replica has. Keeping the data for a failover", h.addr)
		return errMasterLacksData
	}
	return nil
}

// askNode returns the master's node ID and flags, empty if its ACL denies that. REPLCONF comes first because every
// replication user may send it; Redis and older versions know only CLUSTER MYID.
func (h *handshake) askNode() (string, error) {
	s, err := h.request("REPLCONF", "cluster-node", "?")
	if id, ok := strings.CutPrefix(s, "+"); ok || err != nil {
		return id, err
	}
	if !strings.HasPrefix(s, "-LOADING") {
		s, err = h.request("CLUSTER", "MYID")
	}
	switch {
	case strings.HasPrefix(s, "$"):
		return h.reply()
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
	return h.reply()
}
