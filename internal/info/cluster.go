package info

import (
	"strings"
	"time"
)

// ShardStanding is the state of a node in a Redis Cluster that sentinels supervise.
type ShardStanding struct {
	ID       string    // cluster node ID
	Log      string    // ID of the supervising sentinel cluster; empty if the nodes elect their masters
	Change   uint64    // sequence number of the latest start or end of supervision
	Epoch    uint64    // the latest config epoch of its shard that the node knows
	HasEpoch bool      // INFO includes Epoch, so supervision is in effect rather than pending
	Alone    bool      // the node knows no other node and owns no slots
	Wish     *SlotWish // the master's pending request for a slot transfer or new epoch, or nil
	// Question is a token that a sentinel must echo when it promotes the node, so that the node can
	// reject a delayed command. It is 0 if the node requires no token.
	Question    uint64
	NamedOrders bool // the node accepts the NODE option in role assignments
	Forgotten   bool `json:",omitempty"` // the node is a replica that its master does not know
}

// SlotWish is a master's request to commit a slot transfer, or a new epoch, to the Raft log.
type SlotWish struct {
	Epoch uint64 // config epoch of the requesting master
	To    string // node ID of the target; empty to request only a new epoch
	Addr  Addr   // address of the target
	Led   uint64 // config epoch of the target; 0 if it may be a new shard
	Slots string // slot ranges such as 0-99,200; empty before the transfer
}

// Supervision is a cluster node's view of the sentinels that supervise it.
type Supervision struct {
	Known     bool // false for an unsupervised node, and for older versions
	Confirmed bool // a majority of sentinels has recently confirmed the node as master
	Sentinels []Supervisor
}

// Supervisor is a sentinel that has published a hello message on a node.
type Supervisor struct {
	Addr string
	Age  time.Duration // time since its last hello message
}

// HelloTimeout is how long a sentinel may publish no hello message before it counts as unresponsive:
// five hello intervals.
const HelloTimeout = 10 * time.Second

// Silent reports whether the sentinel has stopped publishing hello messages.
func (s Supervisor) Silent() bool { return s.Age >= HelloTimeout }

func (p *serverParser) cluster(f Field) {
	switch value := f.Value; f.Name {
	case "cluster_enabled":
		p.Cluster = value == "1"
	case "cluster_held_slots":
		p.HeldSlots = count(value)
	case "cluster_node":
		p.Shard.ID = validID(value)
	case "cluster_sentinels":
		p.Shard.Log, p.Supervised = value, true
	case "cluster_named_orders":
		p.Shard.NamedOrders = value == "1"
	case "cluster_alone":
		p.Shard.Alone = value == "1"
	case "cluster_forgotten":
		p.Shard.Forgotten = value == "1"
	case "cluster_change":
		p.Shard.Change = uint64(count(value))
	case "cluster_epoch":
		p.Shard.Epoch, p.Shard.HasEpoch = uint64(count(value)), true
	case "cluster_question":
		p.Shard.Question = uint64(count(value))
	case "cluster_wish":
		p.Shard.Wish = parseSlotRequest(value)
	case "cluster_confirmed":
		p.Supervision.Known, p.Supervision.Confirmed = true, value == "1"
	default:
		if f.Numbered("cluster_sentinel") {
			pairs := Pairs(value)
			age := time.Duration(count(pairs["last_hello_ms"])) * time.Millisecond
			p.Supervision.Sentinels = append(p.Supervision.Sentinels, Supervisor{pairs["addr"], age})
		}
	}
}

// parseSlotRequest parses "epoch [id host port epoch [slots]]". It returns nil if that is invalid.
func parseSlotRequest(value string) *SlotWish {
	f := strings.Fields(value)
	if len(f) != 1 && len(f) != 5 && len(f) != 6 {
		return nil
	}
	w := &SlotWish{Epoch: uint64(count(f[0]))}
	if len(f) == 1 {
		return w
	}
	port, err := ParsePort(f[3])
	if err != nil || !IsToken(f[2]) {
		return nil
	}
	w.To, w.Addr, w.Led = f[1], Addr{Host: f[2], Port: port}, uint64(count(f[4]))
	if len(f) == 6 {
		w.Slots = f[5]
	}
	return w
}
