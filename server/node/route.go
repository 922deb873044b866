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

// Serves reports whether a command may run here as far as slots go. It is all that the usual
// command has to do with the cluster; false only means that [Node.Refusal] must have a look.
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

// A redirection is why a command cannot run on this node, or not now. Unlike other errors it
// is all that EXEC answers.
type redirection struct {
	reply  *resp.Error
	reason redirectReason
}

type redirectReason int

const (
	slotElsewhere redirectReason = iota // or nowhere, or not whole
	slotsDiffer
	clusterDown
	clusterReadOnly
)

func (r redirection) Error() string { return r.reply.Error() }
func (r redirection) Unwrap() error { return r.reply }

// IsRedirection reports whether an error is one.
func IsRedirection(err error) bool { return errors.As(err, new(redirection)) }

// The texts are Redis's.
var (
	errUnserved  = redirection{resp.Errorf("CLUSTERDOWN Hash slot not served"), slotElsewhere}
	errCrossSlot = redirection{resp.Errorf("CROSSSLOT Keys in request don't hash to the same slot"), slotsDiffer}
	errDown      = redirection{resp.Errorf("CLUSTERDOWN The cluster is down"), clusterDown}
	errDownRead  = redirection{resp.Errorf("CLUSTERDOWN The cluster is down and only accepts read commands"), clusterReadOnly}
	errOutdated  = redirection{resp.Errorf("TRYAGAIN Old keys of this slot are still being deleted"), slotElsewhere}
	errTryAgain  = redirection{resp.Errorf("TRYAGAIN Multiple keys request during rehashing of slot"), slotElsewhere}
)

// Request is what a command, or all of a transaction, has to do with slots.
type Request struct {
	Words    [][]byte // keys, or channels
	Channels bool     // they are channels
	Migrates bool     // it is MIGRATE
	Writes   bool
	Asks     bool // ASKING was sent before, or is part of the command
}

// differs reports whether the words are in several slots.
func (q *Request) differs() bool {
	first := slot.Of(q.Words[0])
	return slices.ContainsFunc(q.Words[1:], func(word []byte) bool { return slot.Of(word) != first })
}

// Refusal is why a command may not run that Serves has left to it; nil if it may.
func (n *Node) Refusal(c Client, q *Request) error {
	if len(q.Words) == 0 {
		return nil
	}
	if r := c.InCluster().Receives; r != nil {
		return r.refusal(q)
	}
	number := slot.Of(q.Words[0])
	owner := n.Owner(number)
	switch {
	case owner == nil:
		return n.refusalWithoutOwner(c, number)
	case q.differs():
		return errCrossSlot
	}
	if err := n.refusalWhileDown(q); err != nil {
		return err
	}
	if !q.Channels && (n.Outdated(number) || n.space.DB(0).IsOutdated(number)) && n.Held().Has(number) {
		return errOutdated
	}
	if !q.Channels && n.Holds(number) {
		if n.moves.late {
			return errSlotLate
		}
		return ErrHeld
	}
	to, from := n.Migrating(number), n.Importing(number)
	if (to != nil || from != nil) && !q.Channels {
		if q.Migrates {
			return nil
		}
		here, several := q.stored(n.space.DB(0))
		switch {
		case to != nil && here == len(q.Words), from != nil && q.Asks && (!several || here == len(q.Words)):
			return nil
		case to != nil && here == 0:
			return n.sendTo(c, "ASK", number, to)
		case to != nil, from != nil && q.Asks:
			return errTryAgain
		}
	}
	me := n.Myself()
	if owner == me || owner == me.Master && !q.Writes && (c.InCluster().ReadsReplica || q.Channels) {
		return nil
	}
	return n.sendTo(c, "MOVED", number, owner)
}

// refusalWhileDown is why nothing is answered, or only reads are, while slots are missing.
func (n *Node) refusalWhileDown(q *Request) error {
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

// stored is how many of the keys are here, and whether there is more than one of them.
func (q *Request) stored(db *keyspace.DB) (here int, several bool) {
	for _, key := range q.Words {
		if _, there := db.Peek(key); there {
			here++
		}
		several = several || string(key) != string(q.Words[0])
	}
	return here, several
}

// sendTo is the error that sends a client to another node.
func (n *Node) sendTo(c Client, word string, number int, to *cluster.Node) error {
	host, port := n.endpointOf(c, to)
	return redirection{resp.NewError(fmt.Sprintf("%s %d %s:%d", word, number, host, port)), slotElsewhere}
}

// endpointOf is where a client finds a node: as cluster-preferred-endpoint-type says, and with
// TLS if that is how the client came.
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

// InScript is what a script is told for the refusal of one of its commands; nil if that is no
// redirection.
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

// RefusalOfWait is why a client must stop waiting for keys: their slot has left. nil if it may go on.
func (n *Node) RefusalOfWait(c Client, q *Request) error {
	if len(q.Words) == 0 {
		return nil
	}
	number := slot.Of(q.Words[0])
	if n.Importing(number) != nil {
		return nil
	}
	if err := n.refusalWhileDown(q); err != nil {
		return err
	}
	switch owner := n.Owner(number); owner {
	case nil:
		return errUnserved
	case n.Myself():
		return nil
	default:
		return n.sendTo(c, "MOVED", number, owner)
	}
}
