package node

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Serves is the routing fast path. It reports whether all keys of a command are in one slot that this
// node serves. If it returns false, [Node.Refusal] decides.
func (n *Node) Serves(cmd *command.Command, args [][]byte) bool {
	w := &cmd.Slots
	if w.First == 0 {
		return !w.Search
	}
	last := w.LastIn(args)
	if last < w.First {
		return true
	}
	number := slot.Of(args[w.First])
	for i := w.First + w.Step; i <= last; i += w.Step {
		if slot.Of(args[i]) != number {
			return false
		}
	}
	return n.Route(number)&cluster.Serve != 0
}

// A redirection is a routing error, such as MOVED, ASK, TRYAGAIN or CLUSTERDOWN. Unlike other errors,
// it replaces the entire EXEC reply.
type redirection struct {
	reply  *resp.Error
	reason redirectReason
}

type redirectReason int

const (
	// slotElsewhere means that the slot is on another node, unassigned or partly migrated.
	slotElsewhere redirectReason = iota
	crossSlot
	clusterDown
	clusterReadOnly
)

func (r redirection) Error() string { return r.reply.Error() }
func (r redirection) Unwrap() error { return r.reply }

// IsRedirection reports whether err is a cluster routing error.
func IsRedirection(err error) bool { return errors.As(err, new(redirection)) }

// Routing errors. Except for errOutdated, the texts match Redis.
var (
	errUnserved  = redirection{resp.Errorf("CLUSTERDOWN Hash slot not served"), slotElsewhere}
	errCrossSlot = redirection{resp.Errorf("CROSSSLOT Keys in request don't hash to the same slot"), crossSlot}
	errDown      = redirection{resp.Errorf("CLUSTERDOWN The cluster is down"), clusterDown}
	errDownRead  = redirection{resp.Errorf("CLUSTERDOWN The cluster is down and only accepts read commands"), clusterReadOnly}
	errOutdated  = redirection{resp.Errorf("TRYAGAIN Stale keys of this slot are still being deleted"), slotElsewhere}
	errTryAgain  = redirection{resp.Errorf("TRYAGAIN Multiple keys request during rehashing of slot"), slotElsewhere}
)

// Request describes a command or a whole transaction for slot routing.
type Request struct {
	Words    [][]byte // keys or shard channels
	Channels bool     // Words holds shard channels
	Migrates bool     // the command is MIGRATE
	Writes   bool
	Asks     bool // preceded by ASKING, or the command implies it
}

// isCrossSlot reports whether the keys hash to more than one slot.
func (q *Request) isCrossSlot() bool {
	first := slot.Of(q.Words[0])
	return slices.ContainsFunc(q.Words[1:], func(key []byte) bool { return slot.Of(key) != first })
}

// Refusal is the routing slow path, used when Serves returns false. It returns the redirect or error
// for q, or nil if q may execute locally.
func (n *Node) Refusal(c Client, q *Request) error {
	if len(q.Words) == 0 {
		return nil
	}
	if r := c.InCluster().Receives; r != nil {
		return r.checkRequest(q)
	}
	number := slot.Of(q.Words[0])
	owner := n.Owner(number)
	switch {
	case owner == nil:
		return n.unassignedSlotError(c, number)
	case q.isCrossSlot():
		return errCrossSlot
	}
	if err := n.checkClusterDown(q); err != nil {
		return err
	}
	if !q.Channels && (n.Outdated(number) || n.space.DB(0).IsOutdated(number)) && n.Held().Has(number) {
		return errOutdated
	}
	if !q.Channels && n.Holds(number) {
		if n.migration.pauseExpired {
			return errPauseExpired
		}
		return ErrHeld
	}
	to, from := n.Migrating(number), n.Importing(number)
	if (to != nil || from != nil) && !q.Channels {
		if q.Migrates {
			return nil
		}
		existing, several := q.countExisting(n.space.DB(0))
		switch {
		case to != nil && existing == len(q.Words), from != nil && q.Asks && (!several || existing == len(q.Words)):
			return nil
		case to != nil && existing == 0:
			return n.redirectTo(c, "ASK", number, to)
		case to != nil, from != nil && q.Asks:
			return errTryAgain
		}
	}
	me := n.Myself()
	if owner == me || owner == me.Master && !q.Writes && (c.InCluster().ReadsReplica || q.Channels) {
		return nil
	}
	return n.redirectTo(c, "MOVED", number, owner)
}

// checkClusterDown returns CLUSTERDOWN if the cluster is down and the configuration does not allow q in
// that state.
func (n *Node) checkClusterDown(q *Request) error {
	cfg := n.cfg
	switch {
	case n.Up(), q.Channels && cfg.ClusterShardPubsubDown:
		return nil
	case q.Channels || !cfg.ClusterReadsWhenDown:
		return errDown
	case q.Writes:
		return errDownRead
	}
	return nil
}

// countExisting returns how many of the keys exist in db, and whether q names more than one distinct
// key.
func (q *Request) countExisting(db *keyspace.DB) (existing int, several bool) {
	for _, key := range q.Words {
		if _, ok := db.Peek(key); ok {
			existing++
		}
		several = several || string(key) != string(q.Words[0])
	}
	return existing, several
}

// redirectTo returns a MOVED or ASK error that points to the given node.
func (n *Node) redirectTo(c Client, kind string, number int, to *cluster.Node) error {
	host, port := n.endpointOf(c, to)
	return redirection{resp.NewError(fmt.Sprintf("%s %d %s:%d", kind, number, host, port)), slotElsewhere}
}

// endpointOf returns the address to advertise to client c for a node. It honors
// cluster-preferred-endpoint-type, and uses the TLS port if c uses TLS.
func (n *Node) endpointOf(c Client, to *cluster.Node) (host string, port int) {
	switch n.cfg.ClusterEndpointType {
	case config.EndpointIP:
		host = to.IP
	case config.EndpointHostname:
		if host = to.Hostname; host == "" {
			host = "?"
		}
	}
	if port = to.Port; n.otherPort(c) && to.OtherPort != 0 {
		port = to.OtherPort
	}
	return host, port
}

// InScript converts a routing error to the error that a script receives. It returns nil for any other
// error.
func InScript(refusal error) error {
	var r redirection
	switch {
	case !errors.As(refusal, &r):
		return nil
	case r.reason == clusterReadOnly:
		return resp.Errorf("ERR Script attempted to execute a write command while the cluster is down and readonly")
	case r.reason == clusterDown:
		return resp.Errorf("ERR Script attempted to execute a command while the cluster is down")
	}
	return resp.Errorf("ERR Script attempted to access a non local key in a cluster node")
}

// RefusalOfWait returns the error with which to unblock a client whose slot is no longer served here,
// or nil if it may stay blocked.
func (n *Node) RefusalOfWait(c Client, q *Request) error {
	if len(q.Words) == 0 {
		return nil
	}
	number := slot.Of(q.Words[0])
	if n.Importing(number) != nil {
		return nil
	}
	if err := n.checkClusterDown(q); err != nil {
		return err
	}
	switch owner := n.Owner(number); owner {
	case nil:
		return errUnserved
	case n.Myself():
		return nil
	default:
		return n.redirectTo(c, "MOVED", number, owner)
	}
}
