package diagnosis

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// SlotCount is the number of hash slots in a Redis Cluster.
const SlotCount = 16384

// Cluster is a snapshot of a Redis Cluster, built from the replies of its nodes rather than of
// sentinels.
type Cluster struct {
	At  time.Time
	Via string // host:port of the node that supplied the topology
	// the node that supplied the topology reports cluster_state:ok
	Up    bool
	Nodes []ClusterNode
}

// ClusterNode is one entry of CLUSTER NODES, plus the results of querying that node directly.
type ClusterNode struct {
	ID     string
	Addr   string   // host:port for clients
	Bus    string   // cluster bus port
	Name   string   // cluster-announce-hostname, or empty
	Flags  []string // "myself", "master", "slave", "fail?", "fail", "handshake", "noaddr", "nofailover"
	Master string   // node ID of its master; empty for a master
	Epoch  int64    // config epoch
	Linked bool     // the link state is "connected"
	Slots  []SlotRange
	Open   []OpenSlot // migrating or importing; only reported by the node itself

	Asked   bool // a tool queried this node directly
	Refusal string
	Info    Info // zero unless the node replied
	Down    bool // the node reports cluster_state:fail
	// InMinority is set if the node reports that it cannot reach a majority of the masters.
	InMinority bool
	// Differs is the number of slots whose owner this node and Cluster.Via disagree on.
	Differs int

	Definitions Definitions // nil unless the node replied
}

// SlotRange is an inclusive range of slots.
type SlotRange struct{ First, Last int }

func (r SlotRange) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// OpenSlot is a slot in the migrating or importing state.
type OpenSlot struct {
	Slot  int
	Leave bool   // true if migrating, false if importing
	Other string // ID of the other node in the migration
}

// Is reports whether a node has a flag.
func (n *ClusterNode) Is(flag string) bool { return slices.Contains(n.Flags, flag) }

// Diverged reports whether the node is a replica that failed to apply, or skipped, a replicated write.
func (n *ClusterNode) Diverged() bool { return n.Master != "" && topology.FailedWrites(&n.Info) > 0 }

// Count returns the number of slots that the node owns.
func (n *ClusterNode) Count() (count int) {
	for _, r := range n.Slots {
		count += r.Last - r.First + 1
	}
	return count
}

// Node returns the node with the given ID, or nil.
func (c *Cluster) Node(id string) *ClusterNode {
	for i := range c.Nodes {
		if c.Nodes[i].ID == id {
			return &c.Nodes[i]
		}
	}
	return nil
}

// Replicas returns the replicas of the master with the given ID.
func (c *Cluster) Replicas(master string) (list []*ClusterNode) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Master == master && master != "" {
			list = append(list, n)
		}
	}
	return list
}

// Field indexes in a CLUSTER NODES line.
const (
	nodeID = iota
	nodeAddress
	nodeFlags
	nodeMaster
	nodePing
	nodePong
	nodeEpoch
	nodeLink
	nodeSlots // first of any number of slot fields
)

// ParseNodes parses the CLUSTER NODES reply of the node at via. It skips unrecognized lines, which
// other versions may emit.
func ParseNodes(text, via string) (nodes []ClusterNode) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < nodeSlots || f[0] == "vars" {
			continue
		}
		n := ClusterNode{ID: f[nodeID], Flags: strings.Split(f[nodeFlags], ","), Linked: f[nodeLink] == "connected"}
		n.parseAddress(f[nodeAddress], via)
		n.Epoch, _ = strconv.ParseInt(f[nodeEpoch], 10, 64)
		if f[nodeMaster] != "-" {
			n.Master = f[nodeMaster]
		}
		for _, field := range f[nodeSlots:] {
			n.parseSlots(field)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// parseAddress parses IP:PORT@BUSPORT,HOSTNAME,name=value. A node without peers does not know its own
// IP address, so the host of via is used instead.
func (n *ClusterNode) parseAddress(text, via string) {
	addr, more, _ := strings.Cut(text, ",")
	n.Name, _, _ = strings.Cut(more, ",")
	if strings.Contains(n.Name, "=") {
		n.Name = ""
	}
	addr, n.Bus, _ = strings.Cut(addr, "@")
	i := strings.LastIndexByte(addr, ':')
	if i < 0 {
		n.Addr = addr
		return
	}
	host, port := strings.Trim(addr[:i], "[]"), addr[i+1:]
	if host == "" && n.Is("myself") {
		host, _, _ = net.SplitHostPort(via)
	}
	n.Addr = net.JoinHostPort(host, port)
}

// parseSlots parses one slot field: "5", "7-9", "[93->-ID]" or "[77-<-ID]".
func (n *ClusterNode) parseSlots(field string) {
	if open, ok := strings.CutPrefix(field, "["); ok {
		open = strings.TrimSuffix(open, "]")
		number, rest, _ := strings.Cut(open, "-")
		slot, err := strconv.Atoi(number)
		if err == nil && len(rest) > 2 {
			n.Open = append(n.Open, OpenSlot{Slot: slot, Leave: rest[0] == '>', Other: rest[2:]})
		}
		return
	}
	first, last, isRange := strings.Cut(field, "-")
	if !isRange {
		last = first
	}
	a, err1 := strconv.Atoi(first)
	b, err2 := strconv.Atoi(last)
	if err1 == nil && err2 == nil && 0 <= a && a <= b && b < SlotCount {
		n.Slots = append(n.Slots, SlotRange{a, b})
	}
}

// Owners returns the node ID of each slot's owner, or "" for an unassigned slot.
func Owners(nodes []ClusterNode) (owners [SlotCount]string) {
	for i := range nodes {
		for _, r := range nodes[i].Slots {
			for s := r.First; s <= r.Last; s++ {
				owners[s] = nodes[i].ID
			}
		}
	}
	return owners
}

// InMinority reports whether the node whose CLUSTER NODES reply is nodes cannot reach a majority of the
// slot-owning masters.
func InMinority(nodes []ClusterNode) bool {
	all, alive := countMasters(nodes)
	return all > 0 && alive <= all/2
}

// MajorityPeer returns the address of a node that reaches a majority of the masters although Via does not,
// or "".
func (c *Cluster) MajorityPeer() string {
	if !slices.ContainsFunc(c.Nodes, func(n ClusterNode) bool { return n.Is("myself") && n.InMinority }) {
		return ""
	}
	for i := range c.Nodes {
		// A node that was reset lists no owners, and so differs on every slot.
		if n := &c.Nodes[i]; n.Asked && n.Refusal == "" && !n.InMinority && n.Differs < SlotCount {
			return n.Addr
		}
	}
	return ""
}

// Believe parses the node's own CLUSTER NODES reply. It records the node's open slots and counts
// the slots on which the reply disagrees with owners.
func (n *ClusterNode) Believe(text string, owners *[SlotCount]string) {
	nodes := ParseNodes(text, n.Addr)
	n.InMinority = InMinority(nodes)
	for i := range nodes {
		if nodes[i].Is("myself") {
			n.Open = nodes[i].Open
		}
	}
	for s, id := range Owners(nodes) {
		if id != owners[s] {
			n.Differs++
		}
	}
}
