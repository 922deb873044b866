package diskroom

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Monitor] needs from the server.
type Host interface {
	// Supervised reports whether sentinels supervise the server. Others fill their disk as Redis does.
	Supervised() bool
	// DatasetMemory may take a while.
	DatasetMemory() int64
	// ApplyActions executes the pending actions of replication.Node.
	ApplyActions()
}

// Monitor applies the policy to a running server. It belongs to the event loop.
type Monitor struct {
	host Host
	cfg  *config.Config
	log  *zerolog.Logger
	loop *loop.Loop
	repl *replication.Node
	aof  *appendonly.File

	last       sample
	measuring  bool
	ballast    ballast      // belongs to the measurement while one runs
	wantsSpare bool         // a rewrite needs the ballast's space
	written    atomic.Int64 // bytes of the running rewrite's base file

	seen          appendonly.Usage // at the last evaluation
	seenAt        time.Duration
	disk          disk // likewise; zero unless the monitor is active
	startMemory   int64
	calibration   calibration
	nextRewrite   time.Duration // no early rewrite starts before
	capacity      int64         // free space and AOF before the last rewrite
	freedBy       time.Duration // until when that rewrite may still free space
	tight         bool
	room          info.Room
	rewriteFitted bool          // when room became RoomNone
	lackingSince  time.Duration // 0 while there is room
	waited        waits
	decidedAt     time.Duration
	verdict       Verdict
}

// sample is a measurement of the file system, with the state of the AOF just before it.
type sample struct {
	free, total int64 // total is 0 if the measurement has failed
	spare       int64 // held by the ballast for a rewrite
	at          time.Duration
	aof         appendonly.Usage
	written     int64
}

const (
	// A disk is measured once a second, and ten times as often near its limit.
	idleInterval, closeInterval = time.Second, 100 * time.Millisecond
	freeTimeout                 = 3 * time.Second
	// stepBytes is how much may be written between two evaluations, or two checks of a rewrite.
	stepBytes = 256 << 10
)

// New returns a monitor. It does nothing unless [Monitor.Step] is called.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node, aof *appendonly.File) *Monitor {
	m := &Monitor{host: host, cfg: cfg, log: log, loop: l, repl: repl, aof: aof}
	aof.GuardRewrites(m.guardRewrite)
	return m
}

// Room returns the state of this server's disk.
func (m *Monitor) Room() info.Room { return m.room }

// Verdict returns Accept on a replica.
func (m *Monitor) Verdict() Verdict { return m.verdict }

// Tight reports whether the AOF needs the space that a retained stream would take.
func (m *Monitor) Tight() bool { return m.tight }

// Close releases the ballast. It must be called after all server goroutines have stopped.
func (m *Monitor) Close() { m.ballast.release() }

// Step runs once per event-loop iteration, after the AOF has taken the iteration's writes.
func (m *Monitor) Step() {
	now, u := m.loop.TurnMono, m.aof.Usage()
	active := m.cfg.AppendOnly && m.aof.On() && m.host.Supervised()
	switch {
	case !active:
		m.last, m.disk = sample{}, disk{}
		m.setRoom(info.RoomOK, false)
	case u.Appended-m.seen.Appended >= stepBytes, u.Started != m.seen.Started, u.Rewriting != m.seen.Rewriting, now-m.seenAt >= closeInterval/2:
		m.evaluate(u, now)
	}
	if stored, ok := m.repl.TakeStored(); ok {
		m.replaceAOF(u, stored)
	}
	m.updateVerdict(now)
}

// replaceAOF deletes a replica's AOF if that ends by the offset stored, and leaves no space for writes or a full sync.
func (m *Monitor) replaceAOF(u appendonly.Usage, stored replication.Offset) {
	synced, _ := m.aof.Synced()
	blocked := u.Failing || m.repl.LinkState() != replication.LinkConnected
	if blocked && synced <= stored && m.room == info.RoomNone && m.disk.needsOwnSpace(u.Size-u.Buffered, u.Failures) {
		m.aof.Clear()
	}
}

// evaluate updates the state of this server's disk.
func (m *Monitor) evaluate(u appendonly.Usage, now time.Duration) {
	memory := m.host.DatasetMemory()
	m.followRewrite(u, memory, now)
	m.seen, m.seenAt = u, now
	defer m.measureIfDue(u, now)
	if m.last.total == 0 {
		m.disk = disk{}
		m.setRoom(info.RoomOK, false)
		return
	}
	m.disk = m.last.project(u, m.calibration.estimate(memory), memory)
	d := &m.disk
	d.automatic = m.cfg.AutoAOFRewritePercentage > 0
	// The scan of the data files may keep a deleted one open for a moment.
	d.rewriting = d.rewriting || (now < m.freedBy && d.free+d.aof < m.capacity-d.reserve()/4)
	if !d.rewriting {
		m.capacity = d.free + d.aof
	}
	retries := u.Failures > 0 && !d.rewriting && d.rewriteFits() && !d.lacksRoom() // INFO reports a fault until one succeeds
	due := (d.rewriteDue() || retries) && now >= m.nextRewrite
	m.wantsSpare = due && d.base+d.floor() > d.free-m.last.spare
	awaitsSpare := m.wantsSpare && m.last.spare > 0
	if due && !u.Scheduled && !awaitsSpare {
		m.log.Info().Msgf("Rewriting the AOF early: it has %d MB, and the disk has %d MB free", d.aof>>20, d.free>>20)
		m.aof.ScheduleRewrite()
	}
	if !d.lacksRoom() && (m.room != info.RoomNone || d.hasRecovered(m.rewriteFitted)) {
		m.lackingSince = 0
		m.setRoom(info.RoomOK, due || (m.tight && d.rewriting))
		return
	}
	if m.lackingSince == 0 {
		m.lackingSince = now
	}
	if m.room != info.RoomNone {
		m.rewriteFitted = d.rewriteFits()
	}
	unconfirmed := m.last.at < m.lackingSince+minWait
	m.setRoom(nextRoom(m.room, now-m.lackingSince, due || d.rewriting || unconfirmed), true)
}

// project returns the state of the disk now, given what the AOF has done since the sample.
func (s *sample) project(u appendonly.Usage, base, memory int64) disk {
	d := disk{total: s.total, aof: u.Size, afterRewrite: u.AfterRewrite, base: min(base, u.Size), maxBase: min(max(base, memory), u.Size)}
	if u.Failing && u.Incomplete { // its size says nothing about the dataset
		d.base, d.maxBase = base, max(base, memory)
	}
	d.free = s.free + s.spare
	if !u.Failing { // otherwise a rewrite supersedes what is buffered
		d.free = max(d.free-s.aof.Buffered-(u.Appended-s.aof.Appended), 0)
	}
	sameRewrite := s.aof.Started == u.Started
	switch {
	case u.Rewriting && sameRewrite:
		d.rewriting, d.written = true, s.written
	case u.Rewriting:
		d.rewriting = true
	case !sameRewrite || s.aof.Rewriting || s.aof.Deleting:
		d.rewriting, d.written = true, d.base
	}
	return d
}

// followRewrite learns from a rewrite that has succeeded, and backs off after one that has not.
func (m *Monitor) followRewrite(u appendonly.Usage, memory int64, now time.Duration) {
	if u.Published != m.seen.Published {
		m.calibration = calibration{base: u.Base, memory: m.startMemory}
		m.freedBy = now + freeTimeout
	} else if m.seen.Rewriting && !u.Rewriting {
		m.nextRewrite = now + time.Second<<min(u.Failures, 6)
	}
	if u.Started != m.seen.Started {
		m.startMemory = memory
		m.written.Store(0)
	}
}

func (m *Monitor) setRoom(room info.Room, tight bool) {
	m.tight = tight
	if room == m.room {
		return
	}
	switch {
	case room == info.RoomNone:
		m.log.Warn().Msgf("The disk has no room for more data: %d MB are free, an AOF rewrite needs about %d MB, and %d MB are reserved for deletions",
			m.disk.free>>20, m.disk.base>>20, m.disk.reserve()>>20)
	case m.room == info.RoomNone:
		m.log.Info().Msg("The disk has room again")
	}
	m.room = room
	m.repl.SetRoom(room)
	m.host.ApplyActions()
}

func (m *Monitor) updateVerdict(now time.Duration) {
	if !m.repl.IsMaster() {
		m.verdict, m.waited, m.decidedAt = Accept, waits{}, now
		return
	}
	replicas := m.repl.Rooms()
	m.waited, m.decidedAt = m.waited.after(replicas, now-m.decidedAt), now
	m.verdict = decide(m.verdict, m.room, replicas, m.waited)
}

// measureIfDue starts a measurement in the background, because a hung disk blocks even statfs.
func (m *Monitor) measureIfDue(u appendonly.Usage, now time.Duration) {
	d := &m.disk
	interval := idleInterval
	if u.Failing || d.rewriting || d.free < 4*(d.maxBase+d.reserve()) {
		interval = closeInterval
	}
	wroteMuch := u.Appended-m.last.aof.Appended > max(d.slack()/4, stepBytes)
	if m.measuring || (m.last.at > 0 && now-m.last.at < interval && !wroteMuch) {
		return
	}
	m.measuring = true
	s, dir := sample{at: now, aof: u}, m.dir()
	need := demand{lastFile: m.aof.LastFile(), failing: u.Failing, rewrite: m.wantsSpare}
	m.loop.Go(func() {
		s.written = m.written.Load()
		s.free, s.total = statfs(dir)
		if s.total > 0 && m.ballast.adjust(dir, s.free, s.total, need) {
			s.free, s.total = statfs(dir)
		}
		s.spare = m.ballast.spare(s.total)
		m.loop.Post(func() { m.last, m.measuring, m.seenAt = s, false, 0 })
	})
}

func (m *Monitor) dir() string { return filepath.Join(m.cfg.Dir, m.cfg.AppendDirname) }

// statfs returns the free and the total bytes of a file system, or zeros.
func statfs(dir string) (free, total int64) {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil {
		return 0, 0
	}
	return int64(st.Bavail) * int64(st.Bsize), int64(st.Blocks) * int64(st.Bsize)
}

// guardRewrite returns the check that a rewrite runs as its base file grows. It fails before the disk is full.
func (m *Monitor) guardRewrite() func(written int64) error {
	if m.disk.total == 0 {
		return nil
	}
	dir, floor, next := m.dir(), m.disk.floor(), int64(stepBytes)
	return func(written int64) error {
		m.written.Store(written)
		if written < next {
			return nil
		}
		next = written + stepBytes
		if free, total := statfs(dir); total > 0 && free < floor {
			return fmt.Errorf("the new base file does not fit beside the AOF: %w", syscall.ENOSPC)
		}
		return nil
	}
}
