package monitor

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

const maxPeers = 1024 // limit on sentinels discovered through hello messages

// Monitor tracks the data servers and the peers of one sentinel.
type Monitor struct {
	clock *clock.Clock
	names *Hostnames
	host  Host
	raft  RaftStatus

	watches  []*Watch // sorted by name
	schedule schedule // the same, ordered by next deadline
	Peers    []*Peer  // sorted by ID
}

// Host is the state machine, as the monitor sees it. Nothing in it changes a server or the replicated state.
type Host interface {
	// State returns the replicated state in effect.
	State() *state.Agreed

	// Connect opens the links to a node. s is nil for a sentinel.
	Connect(id Node, addr info.Addr, redial time.Duration, s *state.Settings)
	Disconnect(Node)
	Reconnect(Node)
	// In the following methods, command is the name after rename-command.
	Ping(id Node, command string, patience time.Duration)
	AskInfo(id Node, command string)
	AskReplicationInfo(id Node, command string)
	SayHello(id Node, command string, about *state.Master)

	// Report tells a peer, or all peers if to is empty, whether this sentinel considers a master down.
	Report(to string, about *state.Master, down bool)
	AskMasterDown(to string, about *state.Master)

	Publish(level Level, event, payload, master string)
	// ConfigChanged requests a rewrite of sentinel.conf.
	ConfigChanged()
}

// RaftStatus is this sentinel's view of the Raft cluster. It may be stale.
type RaftStatus struct {
	ID          string // of this sentinel
	IsLeader    bool
	Leader      string    // empty if unknown
	LeaderSince time.Time // when Leader last changed
	Voters      []string
	// PreInherit is set if a member's version ignores the commands that restore a lost Raft log.
	PreInherit bool
	// PreDetection is set if a member's version lacks fast-detection.
	PreDetection bool
}

// New returns the monitor of the sentinel with the given ID, without replica sets or peers.
func New(id string, c *clock.Clock, names *Hostnames, host Host) *Monitor {
	return &Monitor{clock: c, names: names, host: host, raft: RaftStatus{ID: id}}
}

// Add schedules a new replica set. The caller then calls [Watch.Start].
func (mon *Monitor) Add(master *state.Master) *Watch {
	w := &Watch{ReplicaSet: &ReplicaSet{mon: mon, Name: master.Name, Agreed: master.Clone()}, next: mon.clock.Now()}
	w.LastResort = mon.host.State().LastResort(w.Name)
	i, _ := mon.watchIndex(w.Name)
	mon.watches = slices.Insert(mon.watches, i, w)
	mon.schedule.add(w)
	return w
}

// Remove disconnects a replica set and stops scheduling it.
func (mon *Monitor) Remove(w *Watch) {
	for _, n := range w.Servers {
		mon.names.removeServer(n.ID.Addr, w.ReplicaSet)
		mon.host.Disconnect(n.ID)
	}
	i, _ := mon.watchIndex(w.Name)
	mon.watches = slices.Delete(mon.watches, i, i+1)
	mon.schedule.remove(w)
}

func (mon *Monitor) watchIndex(name string) (int, bool) {
	return slices.BinarySearchFunc(mon.watches, name, func(w *Watch, name string) int { return strings.Compare(w.Name, name) })
}

// Deadline returns when the next peer or replica set is due.
func (mon *Monitor) Deadline() time.Time {
	next := mon.schedule.earliest(mon.clock.Deadline())
	for _, p := range mon.Peers {
		next = clock.Earlier(next, p.next)
	}
	return next
}

// DueWatches returns the replica sets whose deadline has passed, sorted by name.
func (mon *Monitor) DueWatches() []*Watch { return mon.schedule.due(mon.clock.Now()) }

// CountReachable counts the data nodes that are connected and not SDOWN.
func (mon *Monitor) CountReachable() (nodes int) {
	for _, w := range mon.watches {
		for _, n := range w.Servers {
			if !n.Probe && n.Up && !n.SDown.Down {
				nodes++
			}
		}
	}
	return nodes
}
