package beats

import (
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/internal/diskwait"
)

// State is the part of a heartbeat that the event loop computes, and that rarely changes.
type State struct {
	Replica, Loading bool
	WriteFault       info.WriteFault
	Silent           bool               // CLIENT PAUSE … SILENT imitates a frozen process
	Protected        bool               // protected-mode refuses remote clients
	Restart          info.RestartEffect // empty if the server cannot restart itself
	StopGrace        time.Duration      // how long a request may delay a shutdown
}

// Waits describes the replies that are held at the end of an event-loop iteration.
type Waits struct {
	Since         time.Duration // when the oldest was held, which identifies it
	Disk, Replica bool          // what it waits for
}

// Vitals is what the event loop publishes for heartbeats. Only the event loop may call the methods that
// change it, and any goroutine may call the others.
type Vitals struct {
	RunID string
	Now   func() time.Duration // server uptime
	Disk  *diskwait.Tracker
	// Master fills in what a replica knows about its master.
	Master func(*info.Beat)
	// Request returns the request that is blocking the event loop, or the zero value.
	Request func() info.RunningRequest

	busySince             atomic.Int64 // start of the current iteration plus 1; 0 while the loop sleeps
	command               atomic.Pointer[string]
	offset                atomic.Int64
	state                 atomic.Pointer[State]
	replicas              atomic.Pointer[Replicas]
	heldDisk, heldReplica atomic.Int64
	announced             announcement

	// Owned by the event loop.
	waits      Waits
	waited     time.Duration // how long the oldest held reply has waited
	observedAt time.Duration
}

// BeginIteration records that the event loop has woken up.
func (v *Vitals) BeginIteration(now time.Duration) { v.busySince.Store(int64(now) + 1) }

// Sleep records that the event loop is about to wait for events.
func (v *Vitals) Sleep() { v.busySince.Store(0) }

// SetCommand records the name of the command that starts. It is nil once the iteration's commands have run.
func (v *Vitals) SetCommand(name *string) {
	if v.command.Load() != name { // a load is much cheaper than a store
		v.command.Store(name)
	}
}

// Replicas holds the fields of [info.Beat] that describe the replication links.
type Replicas struct {
	Awaits, Syncs info.Acks
	LinkStall     time.Duration
}

// SetReplicas publishes r.
func (v *Vitals) SetReplicas(r Replicas) { v.replicas.Store(&r) }

// maxWaitStep is the most that one iteration adds to a reply's wait. After a longer one, what the reply
// waits for may have happened without the event loop's knowledge.
const maxWaitStep = heartbeat.Interval * 3 / 2

// EndIteration publishes the result of an iteration.
func (v *Vitals) EndIteration(now time.Duration, state State, offset int64, w Waits) {
	v.SetCommand(nil)
	v.announced.endIteration(now)
	v.SetState(state, offset)
	if v.waited += min(now-v.observedAt, maxWaitStep); w != v.waits {
		v.waited = 0
	}
	v.waits, v.observedAt = w, now
	var disk, replica time.Duration
	if w.Disk {
		disk = v.waited
	}
	if w.Replica {
		replica = v.waited
	}
	storeIfChanged(&v.heldDisk, int64(disk))
	storeIfChanged(&v.heldReplica, int64(replica))
}

// SetState publishes the state and the replication offset. It must precede the release of replies in the middle of an
// iteration, so that the offset covers every acknowledged write.
func (v *Vitals) SetState(state State, offset int64) {
	if old := v.state.Load(); old == nil || *old != state {
		v.state.Store(new(state))
	}
	storeIfChanged(&v.offset, offset)
}

func storeIfChanged(a *atomic.Int64, n int64) {
	if a.Load() != n {
		a.Store(n)
	}
}

// State returns the state after the last iteration.
func (v *Vitals) State() State {
	if s := v.state.Load(); s != nil {
		return *s
	}
	return State{Loading: true, Protected: true}
}

// Busy returns the age of the current iteration, or 0.
func (v *Vitals) Busy() time.Duration {
	since := v.busySince.Load()
	if since == 0 {
		return 0
	}
	return v.Now() - time.Duration(since-1)
}

// Beat returns a heartbeat for this instant.
func (v *Vitals) Beat() info.Beat {
	s := v.State()
	b := info.Beat{RunID: v.RunID, Replica: s.Replica, Loading: s.Loading, WriteFault: s.WriteFault,
		Offset: v.offset.Load(), Busy: v.Busy(), ReplicaWait: time.Duration(v.heldReplica.Load())}
	if name := v.command.Load(); name != nil && b.Busy > 0 {
		b.Command = *name
	}
	if b.Busy >= heartbeat.Interval {
		b.Request = v.Request()
	}
	if b.MayPause = v.announced.current(); b.Command != "" && b.Busy >= heartbeat.Interval {
		b.MayPause = max(b.MayPause, b.Busy) // copying what a command has built takes no longer than building it
	}
	if r := v.replicas.Load(); r != nil {
		b.Awaits, b.Syncs, b.LinkStall = r.Awaits, r.Syncs, r.LinkStall
	}
	awaited, overdue := v.Disk.Overdue(v.Now())
	if b.DiskWait = awaited; awaited == 0 {
		// Replies can wait for operations that started in the background, as with appendfsync everysec.
		b.DiskWait = min(time.Duration(v.heldDisk.Load()), overdue)
	}
	if overdue >= info.DiskHungAfter {
		if b.WriteFault == info.WriteOK {
			b.WriteFault = info.WriteDiskHung
		}
		if b.Command == "" { // the event loop is probably writing a state file or the log file
			b.DiskWait = max(b.DiskWait, min(b.Busy, overdue))
		}
	}
	if s.Replica {
		v.Master(&b)
	}
	return b
}
