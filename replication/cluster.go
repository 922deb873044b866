package replication

import (
	"errors"
	"strings"
)

// In cluster mode a master is a node ID, and its address may pass to another node: one of another shard, or a new
// one on a wiped directory. A replica checks the ID before it synchronizes.

var errWrongNode = errors.New("another cluster node has the master's address")

// verifyNode returns an error if the server at the master's address is not our master.
func (h *handshake) verifyNode() error {
	if h.opt.MasterNode == nil {
		return nil
	}
	id, err := h.askNode()
	if err != nil {
		return err
	}
	// In no-loss mode a replica may be pointed to its master's successor before the bus announces that node.
	successor := h.meets != nil && h.master.Chain.Has(h.own.Chain.ID())
	if want := h.opt.MasterNode(); id != "" && id != want && !successor {
		h.logf(Warning, "MASTER %s is cluster node %.40s instead of %q. Keeping the data", h.addr, id, want)
		return errWrongNode
	}
	return nil
}

// askNode returns the master's node ID, empty if its ACL denies that. REPLCONF comes first because every
// replication user may send it; Redis and older versions know only CLUSTER MYID.
func (h *handshake) askNode() (string, error) {
	s, err := h.request("REPLCONF", "cluster-node", "?")
	if id, ok := strings.CutPrefix(s, "+"); ok || err != nil {
		return id, err
	}
	switch s, err = h.request("CLUSTER", "MYID"); {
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
