package node

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
)

// This file tracks the supervising sentinels for INFO, and lets an operator end supervision.

// knownSentinel is the sender of a hello message. Any client that may publish can forge one, so it is
// informational only.
type knownSentinel struct {
	id, addr string
	// supervisor is the ID of the sentinel cluster that ran this node's failovers when the hello
	// message arrived.
	supervisor string
	at         time.Time
}

const (
	maxKnownSentinels = 16
	maxHelloBytes     = 1024
	helloFields       = 8 // ip,port,id,epoch,name,master-ip,master-port,master-epoch
)

// HearHello records the sender of a message on the sentinels' hello channel, if it is about a shard.
func (n *Node) HearHello(message []byte) {
	supervisor, _ := n.Authority()
	if supervisor == "" || len(message) > maxHelloBytes {
		return
	}
	f := strings.Split(string(message), ",")
	if len(f) != helloFields || !strings.Contains(f[4], "/") {
		return
	}
	s := knownSentinel{id: f[2], addr: net.JoinHostPort(f[0], f[1]), supervisor: supervisor, at: n.loop.Now()}
	if strings.ContainsFunc(s.addr, func(r rune) bool { return r <= ' ' || r > '~' || r == '=' }) {
		return
	}
	n.sentinels = slices.DeleteFunc(n.sentinels, func(old knownSentinel) bool {
		return old.id == s.id || old.addr == s.addr || old.supervisor != supervisor
	})
	if len(n.sentinels) == maxKnownSentinels {
		n.sentinels = slices.Delete(n.sentinels, 0, 1)
	}
	n.sentinels = append(n.sentinels, s)
}

// AppendSupervision appends to INFO cluster whether a majority of sentinels has confirmed this master recently, and
// when each sentinel was last heard.
func (n *Node) AppendSupervision(b []byte) []byte {
	supervisor, _ := n.Authority()
	if supervisor == "" {
		return b
	}
	b = info.Append(b, "cluster_confirmed", bit.Of(n.Myself().IsMaster() && n.HearsLog()))
	for i, s := range n.sentinels {
		if s.supervisor == supervisor {
			age := strconv.FormatInt(n.loop.Now().Sub(s.at).Milliseconds(), 10)
			b = info.Append(b, "cluster_sentinel"+strconv.Itoa(i), "addr="+s.addr+",last_hello_ms="+age)
		}
	}
	return b
}

// Supervised reports whether sentinels supervise this node.
func (n *Node) Supervised() bool {
	supervisor, _ := n.Authority()
	return supervisor != ""
}

// Released reports whether sentinels have supervised this node, and no longer do.
func (n *Node) Released() bool {
	_, change := n.Authority()
	return change > 0 && n.VotesDecide()
}

// CLUSTER FREE [FORCE sentinel-cluster-id]
//
// FORCE works even while sentinels are connected. It ends only the named sentinel cluster's
// supervision, because a new one may already supervise the other nodes.
func (n *Node) freeByOperator(ctx *command.Ctx) error {
	var err error
	switch _, change := n.Authority(); {
	case len(ctx.Args) == 4:
		err = n.Free(cluster.Order{Log: string(ctx.Args[3]), Change: change + change%2}, cluster.Last{Decided: true})
	case n.host.HearsSentinels():
		return resp.Errorf("ERR Sentinels are connected. Use SENTINEL REMOVE to end supervision")
	default:
		err = n.FreeByHand()
	}
	if err == nil {
		n.endNoLoss()
	}
	return n.replyToSentinel(ctx, err)
}

// endNoLoss turns off no-loss mode (synchronous replication). With the sentinels gone, that mode would
// block writes and role changes.
func (n *Node) endNoLoss() {
	if !n.repl.Keeping() {
		return
	}
	hadTerm := n.repl.Leads()
	_ = n.repl.NoLoss([][]byte{[]byte("OFF")}, n.loop.Now()) // NOLOSS OFF without arguments cannot fail
	n.host.Replicate()
	// Make the replication role match this node's role in the cluster again. In no-loss mode the
	// sentinels set it directly.
	switch me := n.Myself(); {
	case me.Master != nil:
		n.becomeReplicaOf(me.Master)
	case me.IsMaster() && !n.repl.IsMaster():
		n.becomeMaster()
	case me.IsMaster() && !hadTerm:
		// Refuse writes for now: this master restarted, perhaps with older data than its replicas.
		n.CloseGate()
	}
}
