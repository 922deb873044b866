// Package facade describes the Redis Cluster that a proxy presents: one master for each shard, whose port and node
// ID never change. It performs no I/O.
package facade

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Entry is the number of the port that applications are configured with. It belongs to no shard.
const Entry = 0

// Cluster is the presented cluster at one time. It is immutable.
type Cluster struct {
	Name                 string
	EntryPort, FirstPort int
	TLS                  bool
	// Map has only shards that own slots, and whose ports are listening.
	Map slot.Map
}

// Port returns the port of a shard, or of [Entry].
func (c *Cluster) Port(number int) int {
	if number == Entry {
		return c.EntryPort
	}
	return c.FirstPort + number - 1
}

// id returns a node ID that is the same in every proxy. It also serves as the shard's ID.
func (c *Cluster) id(number int) string {
	return fmt.Sprintf("%x", sha1.Sum([]byte(slot.ShardName(c.Name, number))))
}

// View is a cluster as one client sees it.
type View struct {
	*Cluster
	Host string // of all ports
	Own  int    // the number of the client's port
	// Upstream is the shard that runs the port's commands without keys. It differs from Own if the port borrows it.
	Upstream int
	RESP3    bool
}

// myself returns the number of the node that the client's port stands for. A port that borrows a shard passes for
// that shard, like a load balancer in front of a cluster. As a master of its own, it would report the shard's keys
// and events a second time.
func (v View) myself() int {
	if v.Map.Shard(v.Upstream) != nil {
		return v.Upstream
	}
	return v.Own
}

// Moved returns the redirection to the owner of a slot.
func (v View) Moved(number int) []byte {
	owner := v.Map.Owner(number)
	if owner == 0 {
		return []byte("-CLUSTERDOWN The proxy has no port for the shard of this slot\r\n")
	}
	return fmt.Appendf(nil, "-MOVED %d %s:%d\r\n", number, v.Host, v.Port(owner))
}

// Rewrite returns what replaces a node's reply to a CLUSTER command, or nil if the reply stands. The node has
// checked the syntax and the permissions.
func (v View) Rewrite(args [][]byte, reply resp.Value) []byte {
	w := &resp.Writer{RESP3: v.RESP3}
	switch name := strings.ToUpper(string(args[1])); {
	case name == "REPLICAS" || name == "SLAVES":
		if reply.Err() != nil && !strings.HasPrefix(reply.Text(), "ERR Unknown node") {
			break
		}
		if slices.ContainsFunc(v.nodes(), func(s slot.Shard) bool { return v.id(s.Number) == string(args[2]) }) {
			w.Array(0)
		} else {
			w.Error("ERR Unknown node " + string(args[2]))
		}
	case reply.Err() != nil:
	case name == "SLOTS":
		// A node that imitates Redis 6 omits the metadata, which old clients cannot parse.
		v.writeSlots(w, len(reply.Array) == 0 || len(reply.Array[0].Array) < 3 || len(reply.Array[0].Array[2].Array) > 3)
	case name == "SHARDS":
		v.writeShards(w)
	case name == "NODES":
		w.Verbatim("txt", v.nodeLines())
	case name == "MYID" || name == "MYSHARDID":
		w.BulkString(v.id(v.myself()))
	}
	return w.Buf
}

// nodes returns the shards, and the client's own port if it stands for none: clients expect a node with the flag myself.
func (v View) nodes() []slot.Shard {
	if v.Map.Shard(v.myself()) != nil {
		return v.Map.Shards
	}
	return append(slices.Clone(v.Map.Shards), slot.Shard{Number: v.Own})
}

func (v View) nodeLines() string {
	var b strings.Builder
	for _, s := range v.nodes() {
		flags := "master"
		if s.Number == v.myself() {
			flags = "myself,master"
		}
		fmt.Fprintf(&b, "%s %s:%d@0 %s - 0 0 %d connected", v.id(s.Number), v.Host, v.Port(s.Number), flags, s.Number)
		for _, r := range s.Slots {
			b.WriteString(" " + r.String())
		}
		b.WriteString("\n")
	}
	return b.String()
}

// writeSlots also lists each master as its own replica. phpredis 5.3 crashes if a master without one redirects it
// to a new node.
func (v View) writeSlots(w *resp.Writer, metadata bool) {
	type entry struct {
		slot.Range
		owner int
	}
	var entries []entry
	for _, s := range v.Map.Shards {
		for _, r := range s.Slots {
			entries = append(entries, entry{r, s.Number})
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return a.First - b.First })
	w.Array(len(entries))
	for _, e := range entries {
		w.Array(4)
		write(w, e.First, e.Last)
		for range 2 {
			w.Array(3 + bit.Of(metadata))
			if write(w, v.Host, v.Port(e.owner), v.id(e.owner)); metadata {
				w.Map(0)
			}
		}
	}
}

func (v View) writeShards(w *resp.Writer) {
	w.Array(len(v.Map.Shards))
	for _, s := range v.Map.Shards {
		w.Map(2)
		w.BulkString("slots")
		w.Array(2 * len(s.Slots))
		for _, r := range s.Slots {
			write(w, r.First, r.Last)
		}
		w.BulkString("nodes")
		w.Array(1)
		node := []any{"id", v.id(s.Number), "port", v.Port(s.Number)}
		if v.TLS {
			node = append(node, "tls-port", v.Port(s.Number))
		}
		node = append(node, "ip", v.Host, "endpoint", v.Host, "role", "master", "replication-offset", 0, "health", "online")
		w.Map(len(node) / 2)
		write(w, node...)
	}
}

func write(w *resp.Writer, values ...any) {
	for _, v := range values {
		switch v := v.(type) {
		case int:
			w.Int(int64(v))
		case string:
			w.BulkString(v)
		}
	}
}
