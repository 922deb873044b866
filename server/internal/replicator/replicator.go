// Package replicator connects the event loop to replication.Node. The Node is a state machine that emits actions.
// This package gives it time and commands, and executes the actions. The server keeps the connections.
package replicator

import (
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/beats"
	"github.com/vedette-ha/vedette/server/internal/gate"
	"github.com/vedette-ha/vedette/server/internal/loading"
	"github.com/vedette-ha/vedette/server/internal/masterlink"
	"github.com/vedette-ha/vedette/server/internal/noloss"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/node"
)

// Host is what a [Driver] needs from the server: the actions that involve sessions.
type Host interface {
	OpenMaster(*replication.MasterConn)
	CloseMaster()
	SendAck([]byte)
	CloseReplica(*replication.Replica)
	// WakeReplicas has the replication stream sent at the end of the event-loop iteration.
	WakeReplicas()
	// SocketOf returns the file descriptor of a replica's connection.
	SocketOf(*replication.Replica) int
	RoleChanged(master bool)
	// FailoverEnded releases the clients that FAILOVER has held, whether it succeeded or not.
	FailoverEnded()
	// Deposed disconnects the clients of a master that has lost its no-loss term.
	Deposed()
}

// Parts are the components that a [Driver] connects.
type Parts struct {
	Node       *replication.Node
	Link       *masterlink.Link
	Gate       *gate.Gate
	NoLossMode *noloss.Mode
	Pauses     *pauses.Set
	Vitals     *beats.Vitals
	Cluster    *node.Node // nil outside cluster mode
}

// Driver runs a server's replication. It belongs to the event loop.
type Driver struct {
	Parts
	host Host
	cfg  *config.Config
	log  *zerolog.Logger
	loop *loop.Loop

	woken     atomic.Bool // snapshot data is ready to send to replicas
	resumable bool        // the replication ID and offset were loaded with the dataset, which allows a partial resync
	paused    bool        // the server does not read from its master
	diverged  bool        // a replicated command failed in this event-loop iteration
}

// tickInterval is how often replication.Node checks its timeouts.
const tickInterval = 100 * time.Millisecond

// New returns a driver. Call [Driver.Start] once the dataset is loaded.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, parts Parts) *Driver {
	return &Driver{Parts: parts, host: host, cfg: cfg, log: log, loop: l}
}

// RestoreHistory restores the replication ID and offset from the loaded data, so that both masters and replicas
// can partially resync after a restart. It reports whether this server continues that history as its master.
func (d *Driver) RestoreHistory(l *loading.Result, fromAOF bool) (asMaster bool) {
	id, offset := replication.ReplID(l.At.ID), replication.Offset(l.At.Offset)
	stream, recorded := d.Node.Stream(), l.Trail.Dataset
	d.NoLossMode.Loaded(id, offset, fromAOF && recorded.Known())
	asMaster = d.cfg.ReplicaOf.IsZero()
	switch {
	case id == "" || offset < 0 || asMaster && l.Expired > len(l.Dels):
		if recorded.Known() {
			stream.RestoreAtLeast(recorded, l.Trail.Extra)
		}
		return false
	case recorded.Chain.ID() == l.At.ID && recorded.Offset == l.At.Offset:
		stream.RestoreDataset(recorded, asMaster)
		stream.RestoreBacklog(l.Backlog)
	default:
		stream.Restore(id, offset, asMaster)
	}
	// A restarted master whose role is unconfirmed also needs the stream's selected database: it may be
	// demoted and resync from this position.
	d.Link.RestoreDB(l.At.DB, l.StreamDB)
	stream.RestoreDB(l.At.DB)
	if !asMaster {
		stream.SetDB(l.At.DB)
		d.resumable = true
	}
	return asMaster
}

// Start restores the state in the marker files, and connects to the configured master, if any.
func (d *Driver) Start() {
	d.loop.Every(func() time.Duration { return tickInterval }, d.tick)
	d.NoLossMode.Restore()
	d.Gate.Resume()
	if wait := d.Gate.CloseAtStart(); wait > 0 {
		d.loop.After(wait, d.tick)
	}
	if m := d.cfg.ReplicaOf; !m.IsZero() {
		d.Node.FollowAtStart(m.Host, m.Port, d.resumable, d.loop.Now())
	}
	d.Apply()
}

func (d *Driver) tick() {
	for _, r := range d.Node.Replicas() {
		if stats, ok := tcpStats(d.host.SocketOf(r)); ok {
			d.Node.SampleTCP(r, stats, d.loop.Now())
		}
	}
	d.NoLossMode.Refresh()
	d.Gate.UpdateMarker()
	d.Node.Tick(d.loop.Now())
	d.Vitals.SetReplicas(beats.Replicas{Awaits: d.Node.AwaitedAcks(), Syncs: d.Node.Syncs(),
		LinkStall: d.Node.SampleLinkStall(d.paused, d.loop.Now())})
	d.Apply()
}

// Step runs once per event-loop iteration. linkPaused is set while the server does not read from its master.
func (d *Driver) Step(linkPaused bool) {
	if d.woken.CompareAndSwap(true, false) {
		d.host.WakeReplicas()
	}
	d.paused = linkPaused
	d.Link.SendDueAck()
	d.Link.WatchMaster(linkPaused)
	d.Node.Turn(d.loop.Now())
	d.Apply()
}

// Wake signals that snapshot data is ready. It is safe for concurrent use. The event loop itself may call it, so
// it must not block on the loop's inbox.
func (d *Driver) Wake() {
	d.woken.Store(true)
	d.loop.Poller.Wake()
}

// RequestAcks asks the replicas for their offsets.
func (d *Driver) RequestAcks() {
	d.Node.RequestAcks()
	d.host.WakeReplicas()
}

// KeepAlive sends keepalives to the replicas and the master while a script keeps the timers from running.
func (d *Driver) KeepAlive() {
	if ack := d.Node.KeepAlive(d.loop.Now()); ack != nil {
		d.host.SendAck(ack)
	}
	d.host.WakeReplicas()
}

// NoteDivergence records that a command from the master has failed.
func (d *Driver) NoteDivergence() { d.diverged = true }

// ReportDivergence passes that on. It runs outside the master's commands, and before any ACK is sent.
func (d *Driver) ReportDivergence() {
	if d.diverged {
		d.diverged = false
		d.Node.Spoiled(d.loop.Now())
		d.Apply()
	}
}

// Apply executes the pending actions of replication.Node.
func (d *Driver) Apply() {
	for _, a := range d.Node.Take() {
		switch a := a.(type) {
		case replication.Connect:
			d.Link.Connect(a.Attempt)
		case replication.Cancel:
			d.Link.Cancel(a.Attempt)
		case replication.OpenMaster:
			d.host.OpenMaster(a.Link)
		case replication.SelectDB:
			d.Link.SelectDB(a.DB)
		case replication.CloseMaster:
			d.host.CloseMaster()
		case replication.SendAck:
			d.host.SendAck(a.Bytes)
		case replication.Load:
			d.Link.Load(a.Full)
		case replication.CloseReplica:
			d.host.CloseReplica(a.Replica)
		case replication.PauseWrites:
			d.Pauses.Writes(pauses.Failover)
		case replication.ResumeWrites:
			d.host.FailoverEnded()
		case replication.RoleChanged:
			d.updateReplicaOfConfig()
			d.host.RoleChanged(a.Master)
		case replication.TermChanged:
			d.NoLossMode.Refresh()
		case replication.GateChanged:
			d.Gate.Changed()
		case replication.Deposed:
			d.NoLossMode.Depose(d.host.Deposed)
		}
	}
	d.wakePending()
}

// wakePending wakes the replicas if any has unsent data.
func (d *Driver) wakePending() {
	for _, r := range d.Node.Consumers() {
		if len(r.Next()) > 0 {
			d.host.WakeReplicas()
			return
		}
	}
}

// CompleteSync advances a replica's state as soon as its snapshot is sent, because its ACK may arrive
// before the next Step. The resulting actions are deferred, since output is being flushed.
func (d *Driver) CompleteSync() {
	d.Node.Turn(d.loop.Now())
	d.loop.After(0, d.Apply)
}

// updateReplicaOfConfig stores the current master in the configuration, for CONFIG GET and CONFIG
// REWRITE.
func (d *Driver) updateReplicaOfConfig() {
	host, port := d.Node.Master()
	d.cfg.ReplicaOf = config.Endpoint{Host: host, Port: port}
}
