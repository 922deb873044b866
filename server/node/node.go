package node

import (
	"context"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// Node is this server as a node of a cluster. Package cluster decides; here is what carries it out.
type Node struct {
	*cluster.State // nil before [Node.Open]

	host  Host
	cfg   *config.Config
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space
	repl  *replication.Node

	file nodesFile
	bus  bus
	// held are the slots that were served here when somebody looked last.
	held buswire.Slots
	// outdated are the slots whose keys are being deleted, and untold those of them that replicas
	// do not know of; see deleteSlots.
	outdated, untold []int
	wasStaged        map[int]bool // the previous state of untold slots; see undoUntold
	moves            moves
	// exported are the slots whose handover our master has begun, until it deletes their keys.
	exported buswire.Slots
	// imported are the slots that our master has taken recently; see settleImports.
	imported   buswire.Slots
	importedAt time.Time
	// migrating holds the target's ID for each MIGRATING slot, as the replication stream has it.
	migrating map[int]string
	// gateSince is when the timeout of the startup gate began.
	gateSince time.Time
	demotion  *followOrder // see retryDemotion
	// sentinels are those that have published a hello here, the most recent last.
	sentinels []heardSentinel
	// takeovers counts how often this server, a replica, became the master of its shard.
	takeovers int
	// rolePending is set while replication lags behind the role in State; see deferRole.
	rolePending bool
	former      formerSlots
	resave      resave
}

// tick is how often the state of the cluster is looked at.
const tick = 100 * time.Millisecond

// New makes the node of a server. Only its commands may be used before [Node.Open]; they refuse
// everybody unless cluster-enabled says yes.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space, repl *replication.Node) *Node {
	return &Node{host: host, cfg: cfg, log: log, loop: l, space: space, repl: repl, migrating: map[int]string{}, wasStaged: map[int]bool{}}
}

// newID returns the name of a node or of a move.
func newID() string { return string(replication.NewReplID()) }

// Open reads nodes.conf, or begins a new one.
func (n *Node) Open() error {
	n.bus.dials, n.bus.in = make(map[*cluster.Link]context.CancelFunc), make([]byte, busWrite)
	conf, err := n.clusterConfig()
	if err != nil {
		return err
	}
	opt := cluster.Options{
		NewID:       newID,
		MasterStale: n.repl.RefusesMaster,
		HasKeys:     func(slot int) bool { return n.slotLen(slot) > 0 },
		Offset:      n.usableOffset,
		Silence:     func() time.Duration { return n.repl.MasterSilence(n.loop.Now()) },
	}
	if err := n.openFile(conf, opt); err != nil {
		return err
	}
	if m := n.Myself().Master; m != nil && m.IP != "" {
		n.cfg.ReplicaOf = n.masterAddr(m) // the server follows it as if the configuration said so
	}
	n.releaseSlots()
	return nil
}

// usableOffset is the replication offset for the bus. It is 0 during a full synchronization, which hides a replica
// from CLUSTER SLOTS.
func (n *Node) usableOffset() int64 {
	if n.repl.Loads() || n.repl.LinkState() == replication.LinkTransfer {
		return 0
	}
	return int64(n.repl.Stream().Offset())
}

// Start begins what only makes sense with the data set there.
func (n *Node) Start() error {
	if err := n.adoptData(); err != nil {
		return err
	}
	n.bus.serving = true
	n.loop.Every(func() time.Duration { return tick }, func() {
		n.Tick(n.now())
		n.retryDemotion()
		n.step()
		n.heedLog()
		n.callSentinels()
		n.listPredecessors()
		n.recordLineage()
		n.updateGate()
		n.replicateAllMigrating()
		n.settleImports()
	})
	return nil
}

// EndTurn does what has become due in a turn of the loop, and writes to the other nodes.
func (n *Node) EndTurn() {
	n.applyPendingRole()
	n.expireRedirects()
	n.step()
	n.flushLinks()
}

// now is the time of this turn.
func (n *Node) now() time.Time { return time.UnixMilli(n.loop.TurnWall) }

// step brings the state up to date after a change, and does what it asks for.
func (n *Node) step() {
	n.Turn(n.now())
	for actions := n.Take(); len(actions) > 0; actions = n.Take() {
		for _, a := range actions {
			n.do(a)
		}
	}
}

func (n *Node) do(a cluster.Action) {
	switch a := a.(type) {
	case cluster.Send:
		n.send(a)
	case cluster.Dial:
		n.dial(a)
	case cluster.HangUp:
		n.hangUp(a.Link)
	case cluster.Deliver:
		n.host.Publish(a.Channel, a.Message, a.Sharded)
	case cluster.Save:
		n.file.save(a.Text)
		n.releaseSlots()
	case cluster.Note:
		n.file.note(a.Text)
	case cluster.Follow:
		n.follow(a.Master)
	case cluster.Lead:
		n.lead()
	case cluster.PauseWrites:
		n.pauseWrites(a.Until)
	case cluster.ResumeWrites:
		n.resumeWrites()
	case cluster.DeleteKeys:
		n.deleteSlots(a.Slots)
	case cluster.Log:
		if a.Warning {
			n.log.Warn().Msg(a.Text)
		} else {
			n.log.Info().Msg(a.Text)
		}
	case cluster.Changed:
		state := "fail"
		if a.Up {
			state = "ok"
		}
		n.log.Warn().Msg("Cluster state changed: " + state)
	}
}

// releaseSlots notices which slots are not served here any more. Who listens to their channels
// or watches their keys would not hear of what happens to them elsewhere.
func (n *Node) releaseSlots() {
	left := n.held.Without(n.Held())
	if n.bus.serving && len(n.Held().Without(&n.held)) > 0 {
		n.resave.gained = true
	}
	n.held = *n.Held()
	if len(left) > 0 {
		n.resave.lostAt = n.loop.Now()
		n.host.Left(func(name string) bool {
			_, found := slices.BinarySearch(left, slot.Of([]byte(name)))
			return found
		})
	}
}
