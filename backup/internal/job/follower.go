package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/backup/internal/stream"
)

const (
	// A cycle reads the stream for cyclePeriod or up to cycleBytes, checks the master, and spools what it
	// has read. The recovery point is one cycle plus one upload.
	cyclePeriod = time.Second
	cycleBytes  = 4 << 20
	readBuffer  = 256 << 10

	maxClockSkew   = 2 * time.Second
	reconnectDelay = 50 * time.Millisecond
	// stallTimeout is how long a connection may deliver nothing although the master has written more.
	stallTimeout = 5 * time.Second
	// replicaWait is how long to wait for a replica after a failover, before reading from a master that
	// will list this process as a replica.
	replicaWait = 10 * time.Second
)

var (
	errMasterChanged = errors.New("the master or its replication ID has changed")
	// A node without slots may be reset or join another cluster at any time, so it is not recorded.
	errNoSlots = errors.New("the shard has no slots")
)

// follower records the replication stream of one shard into a spool. Except for the fields below mu, it
// belongs to the goroutine that calls run.
type follower struct {
	source *source.Source
	spool  *archive.Spool
	log    zerolog.Logger
	added  chan struct{} // signals that the spool has grown; capacity 1, never closed
	// storedUntil is the end of the last stored segment. It belongs to the goroutine that stores the spool.
	storedUntil time.Time

	tips          []tip     // what has been spooled, newest first
	lastTime      time.Time // of the last record
	unreadable    bool      // the stream cannot be read from the newest tip on, and no new one has been spooled
	lag           lagMeter
	checker       *stream.Checker // nil before the first connection
	loggedBarrier time.Time
	sawReplica    time.Time // when the master last had an online replica

	// layout is the master's at the last observation, if that succeeded. The master has had it since
	// before the offset layoutSince.
	layout      *source.Layout
	layoutSince int64

	mu        sync.Mutex // guards the fields below
	shard     source.Shard
	unlisted  bool                    // the cluster's slot map lacks the shard
	interrupt context.CancelCauseFunc // ends the current connection; may be nil
	recording string                  // the replication ID being recorded, or ""
	failure   error                   // why it is not recording
}

// setShard tells f which server is the master now.
func (f *follower) setShard(s source.Shard) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.Master != f.shard.Master && f.interrupt != nil {
		f.interrupt(errMasterChanged)
	}
	f.shard, f.unlisted = s, false
}

// unlist keeps f from reconnecting until the next call of setShard.
func (f *follower) unlist() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unlisted = true
}

// hasSlots reports whether master owns slots, by its own account and by the cluster's. It is true outside
// Redis Cluster.
func (f *follower) hasSlots(master *source.State) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.source.Cluster || master.Layout.Slots != "" && !f.unlisted
}

// status returns the shard, and either the replication ID that is being recorded or the last failure.
func (f *follower) status() (shard source.Shard, recording string, failure error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.shard, f.recording, f.failure
}

// run records until ctx is done.
func (f *follower) run(ctx context.Context) {
	defer func() { f.checker.Close() }()
	for failingSince := time.Now(); ; {
		connCtx, cancel := context.WithCancelCause(ctx)
		f.mu.Lock()
		master := f.shard.Master
		f.interrupt = cancel
		f.mu.Unlock()

		err := f.follow(connCtx, master)
		if ctx.Err() != nil {
			cancel(nil)
			return
		}
		f.mu.Lock()
		repeated := f.failure != nil && f.failure.Error() == err.Error()
		if f.recording != "" {
			failingSince = time.Now()
		}
		f.recording, f.failure = "", err
		f.mu.Unlock()
		if !repeated {
			f.log.Warn().Err(err).Msg("Not receiving the replication stream")
		}
		// Reconnect quickly at first, because the backlog may hold only moments of writes.
		source.Sleep(connCtx, min(max(reconnectDelay, time.Since(failingSince)/20), cyclePeriod))
		cancel(nil)
	}
}

// connection is one connection to a server that sends the stream.
type connection struct {
	*source.Stream
	*stream.Recorder
	resumption
	server *source.State
	// visible is set if the server is a master that lists this connection as a replica.
	visible  bool
	progress time.Time // when it last delivered data, or was up to date
	buf      []byte
}

// follow records from one connection until it fails.
func (f *follower) follow(ctx context.Context, addr string) error {
	c, err := f.connect(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	event := f.log.Info()
	if c.gap != "" && len(f.tips) > 0 {
		event = f.log.Warn().Str("gap", c.gap)
	}
	event.Str("server", c.server.Addr).Str("replid", c.chain.ID()).Int64("offset", c.offset).Msg("Recording the replication stream")
	if skew := c.server.ClockSkew.Abs(); skew > maxClockSkew {
		f.log.Warn().Int64("ms", skew.Milliseconds()).Msg("The server's clock differs from this host's, by which writes are dated")
	}
	// The first cycle is short, so that the store soon knows where the recording starts.
	for period := reconnectDelay; ; period = cyclePeriod {
		err := c.read(time.Now().Add(period))
		asked := time.Now()
		var master *source.State
		// Check the slots even if the connection has ended, so that the last records are restorable.
		if err == nil || f.source.Cluster && !errors.Is(err, errMasterChanged) {
			master, _ = f.source.ObserveMaster(context.WithoutCancel(ctx), addr)
		}
		if err == nil {
			err = f.check(ctx, c, master, asked)
		}
		if spoolErr := f.spoolRecords(c, master); spoolErr != nil {
			return spoolErr
		}
		if errors.Is(err, stream.ErrUnreadable) {
			f.unreadable = true
		}
		if master != nil && master.ReplID == c.chain.ID() {
			f.lag.observe(asked, master.MasterOffset)
		}
		if err != nil {
			return err
		}
	}
}

// connect chooses a server and an offset, and requests the stream.
func (f *follower) connect(ctx context.Context, addr string) (*connection, error) {
	if f.spool.Full() {
		return nil, archive.ErrSpoolFull
	}
	if f.checker == nil {
		checker, err := stream.NewChecker()
		if err != nil {
			return nil, err
		}
		f.checker = checker
	}
	asked := time.Now()
	master, err := f.source.ObserveMaster(ctx, addr)
	if err == nil && !master.HasBacklog() {
		f.source.StartBacklog(ctx, addr)
		master, err = f.source.ObserveMaster(ctx, addr)
	}
	if err == nil {
		err = f.source.CheckConfirmed(ctx, master)
	}
	if err != nil {
		return nil, err
	}
	if f.observeLayout(master); !f.hasSlots(master) {
		return nil, errNoSlots
	}
	c := &connection{progress: time.Now(), buf: make([]byte, readBuffer)}
	if c.server, err = f.chooseServer(ctx, master); err != nil {
		return nil, err
	}
	o := offer{master.History(), c.server.BacklogStart(), c.server.BacklogBytes, master.Restored}
	o.Offset = c.server.MasterOffset
	c.resumption = resumeFrom(f.tips, o)
	if f.unreadable {
		c.resumption = o.startAnew(gapUnreadable)
	}
	c.visible = c.server.IsMaster() && !c.server.HasObservers()
	if c.Stream, err = f.source.Stream(ctx, c.server.Addr, master.ReplID, c.offset); err != nil {
		return nil, err
	}
	f.lag.restart(asked, master.MasterOffset)
	c.Recorder = stream.NewRecorder(c.offset, f.lastTime.Add(catalog.Resolution))
	c.Checker = f.checker
	f.checker.Reset()
	return c, nil
}

// chooseServer returns the server to read from. Redis, Valkey and older Vedette masters count every
// reader as a replica, so their stream is read from a replica.
func (f *follower) chooseServer(ctx context.Context, master *source.State) (*source.State, error) {
	if master.HasObservers() || !master.IsMaster() {
		return master, nil
	}
	if r := f.source.InSyncReplica(ctx, master, func(*source.State) bool { return true }); r != nil {
		f.sawReplica = time.Now()
		return r, nil
	}
	switch {
	case master.GoodReplicas >= 0:
		return nil, fmt.Errorf("%s has no replica in sync, and would count this process for min-replicas-to-write", master.Addr)
	case time.Since(f.sawReplica) < replicaWait:
		return nil, fmt.Errorf("%s has no replica in sync yet", master.Addr)
	}
	return master, nil
}

// read adds to the records until the deadline, or until there are enough.
func (c *connection) read(deadline time.Time) error {
	for c.Pending() < cycleBytes && time.Now().Before(deadline) {
		n, readErr := c.ReadUntil(c.buf, deadline)
		if n > 0 {
			c.progress = time.Now()
			if err := c.Add(c.buf[:n], c.progress); err != nil {
				return err
			}
		}
		if readErr != nil {
			return readErr
		}
	}
	return nil
}

// check compares the connection with master, which was queried at the time asked and is nil if it did
// not reply. It returns an error if another connection would be better.
func (f *follower) check(ctx context.Context, c *connection, master *source.State, asked time.Time) error {
	if master != nil {
		if err := f.source.CheckConfirmed(ctx, master); err != nil {
			return err
		}
	}
	switch {
	case master == nil:
		c.progress = asked
	case !f.hasSlots(master):
		return errNoSlots
	case master.ReplID != c.chain.ID():
		return errMasterChanged
	case c.Covers(master.MasterOffset):
		c.progress = asked
		c.Mark(asked)
	case asked.Sub(c.progress) > stallTimeout:
		return fmt.Errorf("%s has stopped sending the stream", c.server.Addr)
	}
	if master != nil && len(master.OnlineReplicas()) > 0 && !c.visible {
		f.sawReplica = asked
	}
	if !c.visible {
		return c.Acknowledge(c.Offset())
	}
	if master != nil {
		if better, err := f.chooseServer(ctx, master); err != nil {
			return err
		} else if better != master {
			return fmt.Errorf("switching to the replica %s", better.Addr)
		}
	}
	return c.Acknowledge(0) // never satisfies WAIT
}

// observeLayout records the layout of master, which is nil if it did not reply.
func (f *follower) observeLayout(master *source.State) {
	switch {
	case master == nil:
		f.layout = nil
	case f.layout == nil || *f.layout != master.Layout:
		f.layout, f.layoutSince = &master.Layout, master.MasterOffset
	}
}

// spoolRecords passes the connection's records to the spool. master was observed after they arrived.
func (f *follower) spoolRecords(c *connection, master *source.State) error {
	before := f.layout
	f.observeLayout(master)
	part, records := c.Cut(nil)
	if part == nil {
		return nil
	}
	part.Lineage, part.Gap, part.Behind = c.chain, c.gap, f.lag.behind(part)
	if part.Gap != "" {
		part.StartKeys = c.server.Keys
	}
	if master != nil && master.ReplID == c.chain.ID() {
		part.Keys = new(master.Keys)
	}
	if len(part.Barriers) > 0 && time.Since(f.loggedBarrier) >= time.Minute {
		f.loggedBarrier = time.Now()
		f.log.Error().Str("at", catalog.FormatTime(part.Barriers[0].From)).
			Msg(part.Barriers[0].Reason() + ": later times are not restorable until the next backup")
	}
	if f.source.Cluster {
		// The records are a restore point if the master owned the same slots before and after them, and
		// they follow the keys that were migrated to those slots.
		part.Migrating = f.layout == nil || f.layout != before || f.layout.Open || f.layout.Slots == "" || part.Start < f.layoutSince
		shard, _, _ := f.status()
		if part.Nodes = shard.Nodes; !part.Migrating {
			part.Ownership = f.layout.Ownership
		}
	}
	newest, last := tip{part.Dataset(), c.start}, part.To
	if err := f.spool.Add(part, records); err != nil {
		return err
	}
	f.tips = slices.DeleteFunc(f.tips, func(t tip) bool { return t.Chain.ID() == newest.Chain.ID() && t.start == newest.start })
	f.tips = slices.Insert(f.tips[:min(len(f.tips), maxTips-1)], 0, newest)
	f.lastTime, c.gap = last, ""
	f.unreadable = false
	f.mu.Lock()
	f.recording, f.failure = c.chain.ID(), nil
	f.mu.Unlock()
	select {
	case f.added <- struct{}{}:
	default:
	}
	return nil
}
