package diagnosis

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SlotCount is the number of slots of every Redis Cluster.
const SlotCount = 16384

// Cluster is what is known of a Redis Cluster at one moment. It has no sentinels: its nodes watch
// each other.
type Cluster struct {
	At    time.Time
	Via   string // host:port of the node whose view it is
	Up    bool   // that node serves its slots
	Nodes []ClusterNode
}

// ClusterNode is a node as another one, or itself, lists it in CLUSTER NODES.
type ClusterNode struct {
	ID     string
	Addr   string   // host:port for clients
	Bus    string   // port for other nodes
	Name   string   // cluster-announce-hostname, or empty
	Flags  []string // "myself", "master", "slave", "fail?", "fail", "handshake", "noaddr", "nofailover"
	Master string   // id of the node that it follows; "" for masters
	Epoch  int64    // the version of its claim to its slots
	Linked bool     // the node that lists it is connected to it, or is itself
	Slots  []SlotRange
	Open   []OpenSlot // those that are being moved; only the node itself tells

	Asked   bool // a tool asked it, too
	Refusal string
	Info    Info // if it answered
	Down    bool // it says that it serves nothing
	// Differs names the slots for which this node names another owner than Via does: "5 slots".
	Differs int

	Definitions Definitions // if it replied
}

// SlotRange is a run of slots with one owner.
type SlotRange struct{ First, Last int }

func (r SlotRange) String() string {
	if r.First == r.Last {
		return strconv.Itoa(r.First)
	}
	return fmt.Sprintf("%d-%d", r.First, r.Last)
}

// OpenSlot is a slot that is being moved.
type OpenSlot struct {
	Slot  int
	Leave bool   // it migrates from the node; else the node imports it
	Other string // id of the other side
}

// Is reports whether a node has a flag.
func (n *ClusterNode) Is(flag string) bool { return slices.Contains(n.Flags, flag) }

// Count is the number of its slots.
func (n *ClusterNode) Count() (count int) {
	for _, r := range n.Slots {
		count += r.Last - r.First + 1
	}
	return count
}

// Node returns the node with an id, or nil.
func (c *Cluster) Node(id string) *ClusterNode {
	for i := range c.Nodes {
		if c.Nodes[i].ID == id {
			return &c.Nodes[i]
		}
	}
	return nil
}

// Replicas are the nodes that follow a master.
func (c *Cluster) Replicas(master string) (list []*ClusterNode) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Master == master && master != "" {
			list = append(list, n)
		}
	}
	return list
}

// The fields of a line of CLUSTER NODES.
const (
	nodeID = iota
	nodeAddress
	nodeFlags
	nodeMaster
	nodePing
	nodePong
	nodeEpoch
	nodeLink
	nodeSlots // and all that follow
)

// ReadNodes reads the answer to CLUSTER NODES of the node at via. It ignores lines that it does not know,
// which other versions may have.
func ReadNodes(text, via string) (nodes []ClusterNode) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < nodeSlots || f[0] == "vars" {
			continue
		}
		n := ClusterNode{ID: f[nodeID], Flags: strings.Split(f[nodeFlags], ","), Linked: f[nodeLink] == "connected"}
		n.place(f[nodeAddress], via)
		n.Epoch, _ = strconv.ParseInt(f[nodeEpoch], 10, 64)
		if f[nodeMaster] != "-" {
			n.Master = f[nodeMaster]
		}
		for _, word := range f[nodeSlots:] {
			n.slots(word)
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// place reads IP:PORT@BUSPORT,HOSTNAME,name=value. A node that has met no other does not know its own
// address: then it is via.
func (n *ClusterNode) place(text, via string) {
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

// slots reads "5", "7-9", "[93->-ID]" or "[77-<-ID]".
func (n *ClusterNode) slots(word string) {
	if open, ok := strings.CutPrefix(word, "["); ok {
		open = strings.TrimSuffix(open, "]")
		number, rest, _ := strings.Cut(open, "-")
		slot, err := strconv.Atoi(number)
		if err == nil && len(rest) > 2 {
			n.Open = append(n.Open, OpenSlot{Slot: slot, Leave: rest[0] == '>', Other: rest[2:]})
		}
		return
	}
	first, last, run := strings.Cut(word, "-")
	if !run {
		last = first
	}
	a, err1 := strconv.Atoi(first)
	b, err2 := strconv.Atoi(last)
	if err1 == nil && err2 == nil && 0 <= a && a <= b && b < SlotCount {
		n.Slots = append(n.Slots, SlotRange{a, b})
	}
}

// Owners says for each slot which node has it; "" for none.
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

// Believe reads a node's own answer to CLUSTER NODES: which slots it moves, and for how many it names other
// owners than these.
func (n *ClusterNode) Believe(text string, owners *[SlotCount]string) {
	nodes := ReadNodes(text, n.Addr)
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
