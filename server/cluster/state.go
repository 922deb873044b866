package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// State is what one server knows of its cluster; see the package comment.
type State struct {
	opt  Options
	conf Config
	now  time.Time // of the last call that told it

	self  *Node
	nodes []*Node // with self, in the order of their ids
	slots slots

	currentEpoch  uint64
	lastVoteEpoch uint64
	forgotten     map[string]time.Time // until when gossip must not bring a node back

	standing standing
	election election
	handover handover
	leaving  leaving
	saving   saving
	pings    pings
	inbound  []*Link
	stats    Stats
	overruns int // links that had too much to write
	dice     uint64

	authority authority

	addressChecked bool // see learnAddress

	actions []Action
}

// Options are what a State needs from outside.
type Options struct {
	NewID  func() string // 40 random digits, hexadecimal and lower case
	Offset func() int64  // our replication offset

	// HasKeys reports whether this server has keys of a slot; nil: it has none.
	HasKeys func(slot int) bool

	// MasterStale reports whether our master has restarted with older data than ours; nil: never.
	MasterStale func() bool

	// Silence is how long we have not heard our master: by that a replica judges whether its
	// data are too old to lead.
	Silence func() time.Duration
}

// Config is what the user set. An accepted change is in force with the next tick.
type Config struct {
	Announce         Address // of this server, as the others should see it
	HumanName        string  // cluster-announce-human-nodename
	NodeTimeout      time.Duration
	PingInterval     time.Duration // 0: the package decides
	FullCoverage     bool          // cluster-require-full-coverage
	NoFailover       bool          // cluster-replica-no-failover
	ValidityFactor   int           // cluster-replica-validity-factor; 0: no data are too old
	ReplPingPeriod   time.Duration // repl-ping-replica-period
	ReplicaMigration bool          // cluster-allow-replica-migration
	MigrationBarrier int           // cluster-migration-barrier
	SyncMoves        bool          // a slot that was moved here is on disk before the answer, as each write is
}

// New returns a node that is alone, with a new id and without slots.
func New(conf Config, opt Options) *State {
	s := newState(conf, opt)
	s.self = &Node{ID: opt.NewID(), Shard: opt.NewID(), Flags: Myself | Master}
	s.nodes = []*Node{s.self}
	s.saving.due = true
	s.Configure(conf)
	return s
}

func newState(conf Config, opt Options) *State {
	s := &State{opt: opt, conf: conf, forgotten: map[string]time.Time{}}
	s.slots.init()
	return s
}

// Configure replaces the configuration.
func (s *State) Configure(c Config) {
	announce := c.Announce
	if announce.IP == "" {
		announce.IP = s.self.IP // as others see it: see learnAddress
	}
	flags := s.self.Flags &^ NoFailover
	if c.NoFailover {
		flags |= NoFailover
	}
	if announce != s.self.Address || flags != s.self.Flags {
		s.self.Address, s.self.Flags = announce, flags
		s.saving.due = true
	}
	s.conf, s.self.HumanName = c, c.HumanName
	s.standing.due = true
}

// Myself is this server.
func (s *State) Myself() *Node { return s.self }

// Nodes are all that are known, this server included, in the order of their ids. The slice
// belongs to the State.
func (s *State) Nodes() []*Node { return s.nodes }

// Node returns the one with this id, nil if there is none.
func (s *State) Node(id string) *Node {
	if i, ok := s.find(id); ok {
		return s.nodes[i]
	}
	return nil
}

func (s *State) find(id string) (int, bool) {
	return slices.BinarySearchFunc(s.nodes, id, func(n *Node, id string) int { return strings.Compare(n.ID, id) })
}

// add makes a node known. False: there are too many.
func (s *State) add(n *Node) bool {
	if len(s.nodes) >= MaxNodes {
		return false
	}
	i, _ := s.find(n.ID)
	s.nodes = slices.Insert(s.nodes, i, n)
	n.createdAt = s.now
	s.saving.due = true
	return true
}

// remove forgets a node: its slots have no owner then, and its replicas no master.
func (s *State) remove(n *Node) {
	s.slots.release(n)
	s.slots.replace(n, nil)
	for _, other := range s.nodes {
		if other.Master == n {
			other.Master = nil
		}
		other.reports = slices.DeleteFunc(other.reports, func(r report) bool { return r.by == n })
	}
	if i, ok := s.find(n.ID); ok {
		s.nodes = slices.Delete(s.nodes, i, i+1)
	}
	if s.handover.replica == n {
		s.endHandover()
	}
	s.hangUp(n.to)
	s.hangUp(n.from)
	s.routeAll()
	s.saving.due, s.standing.due = true, true
}

// Replicas are those of the master n, in the order of their ids.
func (s *State) Replicas(n *Node) (replicas []*Node) {
	for _, r := range s.nodes {
		if r.Master == n && r.Flags&Replica != 0 {
			replicas = append(replicas, r)
		}
	}
	return replicas
}

// Tick does what is due with time: to be called about ten times a second.
func (s *State) Tick(now time.Time) {
	s.now = now
	s.tickLinks()
	s.tickFailures()
	s.tickHandover()
	s.followHigher()
	if s.VotesDecide() {
		s.migrate()
	}
	s.forgetExpired()
	s.standing.due = true
	s.Turn(now)
}

// Turn must be called once in each turn of the loop, after packets and commands were
// executed. It costs nothing when there is nothing to do.
func (s *State) Turn(now time.Time) {
	s.now = now
	if s.standing.due {
		s.standing.due = false
		s.judge()
	}
	if !s.self.IsMaster() && s.VotesDecide() {
		s.stand()
	}
	if s.saving.due {
		s.activate()
		s.save()
	}
	if len(s.saving.taken)+len(s.saving.opened) > 0 && !s.saving.busy {
		s.note()
	}
}

// roll returns a number below n: nobody can be hurt who foresees it.
func (s *State) roll(n int) int {
	if s.dice == 0 {
		s.dice = 1
		for _, c := range []byte(s.self.ID) {
			s.dice = s.dice*31 + uint64(c)
		}
	}
	s.dice = s.dice*6364136223846793005 + 1442695040888963407
	return int(s.dice >> 33 % uint64(n))
}

func (s *State) logf(format string, args ...any) { s.do(Log{Text: fmt.Sprintf(format, args...)}) }
func (s *State) warnf(format string, args ...any) {
	s.do(Log{Warning: true, Text: fmt.Sprintf(format, args...)})
}
