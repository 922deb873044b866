package cluster

import (
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// This file provides the data for CLUSTER INFO, CLUSTER SHARDS and CLUSTER LINKS.

// Info returns the text of CLUSTER INFO.
func (s *State) Info() string {
	var suspect, failed int
	size := 0
	for _, n := range s.nodes {
		switch {
		case n.slots == 0:
			continue
		case n.Flags&Failed != 0:
			failed += n.slots
		case n.Flags&Suspect != 0:
			suspect += n.slots
		}
		size++
	}
	state := "fail"
	if s.health.up {
		state = "ok"
	}
	var b strings.Builder
	line := func(name string, value any) { fmt.Fprintf(&b, "%s:%v\r\n", name, value) }
	line("cluster_state", state)
	line("cluster_slots_assigned", s.slots.assigned)
	line("cluster_slots_ok", s.slots.assigned-suspect-failed)
	line("cluster_slots_pfail", suspect)
	line("cluster_slots_fail", failed)
	line("cluster_known_nodes", len(s.nodes))
	line("cluster_size", size)
	line("cluster_current_epoch", s.currentEpoch)
	line("cluster_my_epoch", s.self.shardMaster().ConfigEpoch)
	for _, direction := range []struct {
		name  string
		count *[wire.Types]int64
	}{{"sent", &s.stats.Sent}, {"received", &s.stats.Received}} {
		var total int64
		for t, n := range direction.count {
			if total += n; n > 0 {
				line(fmt.Sprintf("cluster_stats_messages_%s_%s", wire.Type(t), direction.name), n)
			}
		}
		line("cluster_stats_messages_"+direction.name, total)
	}
	line("total_cluster_links_buffer_limit_exceeded", s.overruns)
	return b.String()
}

// Shard is a master and its replicas.
type Shard struct {
	Slots []Range
	Nodes []*Node // the master first
}

// Shards returns all shards, sorted by master ID.
func (s *State) Shards() (shards []Shard) {
	ranges := s.rangesByOwner()
	for _, n := range s.nodes {
		if n.Master == nil && n.Flags&Handshake == 0 {
			shards = append(shards, Shard{Slots: ranges[n], Nodes: append([]*Node{n}, s.Replicas(n)...)})
		}
	}
	return shards
}

// Health returns n's health field for CLUSTER SHARDS: online, fail or loading.
func (s *State) Health(n *Node) string {
	switch {
	case n.Flags&(Failed|Suspect) != 0:
		return "fail"
	case n.Flags&Replica != 0 && s.OffsetOf(n) == 0:
		return "loading"
	}
	return "online"
}

// OffsetOf returns the last known replication offset of n.
func (s *State) OffsetOf(n *Node) int64 {
	if n == s.self {
		return s.opt.Offset()
	}
	return n.Offset
}

// Links returns the open cluster bus links.
func (s *State) Links() (links []*Link) {
	for _, n := range s.nodes {
		for _, l := range []*Link{n.outbound, n.inbound} {
			if l != nil && l.open {
				links = append(links, l)
			}
		}
	}
	return links
}
