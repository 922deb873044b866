package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/damage"
	"github.com/vedette-ha/vedette/server/internal/loading"
	"github.com/vedette-ha/vedette/server/internal/redact"
	"github.com/vedette-ha/vedette/server/internal/snapshot"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
	"github.com/vedette-ha/vedette/server/script"
)

// loadHost adapts the server to loading.Host.
type loadHost struct{ s *Server }

func (h loadHost) ForLog(err error) error { return redact.Error(h.s.cfg, err) }

func (h loadHost) Settings() loader.Settings {
	s := h.s
	return loader.Settings{
		Limits:       s.opt.Limits,
		Policy:       s.cfg.MaxMemoryPolicy,
		Now:          s.loop.TurnWall,
		SkipChecksum: !s.cfg.RDBChecksum || s.debug.skipChecksums,
		Backlog:      min(s.cfg.ReplBacklogSize, maxLoadedBacklog),
		Truncated:    s.cfg.AOFLoadTruncated,
		Replica:      !s.cfg.ReplicaOf.IsZero(),
		KeyDelay:     snapshot.KeyDelay(s.cfg.KeyLoadDelay),
	}
}

func (h loadHost) Replace(with *keyspace.Space) {
	s := h.s
	for i := range s.space.Databases() {
		s.watches.Replacing(i, with.DB(i))
	}
	s.space.ReplaceAll(with)
	s.tracker.InvalidateAll()
}

func (h loadHost) KeysLoaded() {
	for i := range h.s.space.Databases() {
		h.s.keyWaits.SignalAll(i)
	}
}

func (h loadHost) Ended(succeeded bool) {
	h.s.indexes.Rescan()
	if succeeded {
		h.s.missing.Accepted()
	}
}

// loadNow loads into the live keyspace, blocking the event loop.
func (s *Server) loadNow(from loader.Source) error {
	return s.loads.Run(loading.Options{Source: from, Player: s.newPlayer(from)})
}

// maxLoadedBacklog limits the bytes that a load buffers for replicas: the last writes of an AOF, or the DELs of keys
// that have expired.
const maxLoadedBacklog = 64 << 20

var errFatalLoad = errors.New("Fatal error loading the DB, check server logs. Exiting.") //nolint:staticcheck // Redis's log line

// failAtStart logs a fatal startup error and stops the server.
func (s *Server) failAtStart(err error) {
	for _, line := range loader.LogLines(err) {
		s.log.Error().Msg(line)
	}
	s.stopErr = errFatalLoad
	s.loop.Stopped = true
}

// loadAtStart loads the AOF or RDB file, if any, and then calls ready. Commands allowed during loading
// are served in the meantime. If loading fails, the files stay untouched; see loadFailed.
func (s *Server) loadAtStart(ready func()) {
	s.disk.Damage.Kept = damage.FindKept(s.cfg)
	if !s.cfg.AppendOnly {
		s.loadSnapshotAtStart(func(string) { ready() }, ready)
		return
	}
	switch parts, reopen, err := s.aof.Find(); {
	case err != nil:
		s.loadFailed(err, damage.AOFDir(s.cfg), "", ready)
	case reopen != nil:
		s.loadAOF(parts, reopen, ready)
	default:
		if err := s.missing.RejectStaleRDB(!s.cfg.ReplicaOf.IsZero() || s.gate.WillClose() && s.cfg.StartupGate != config.GateNo); err != nil {
			s.failAtStart(err)
			return
		}
		s.missing.InsteadOfAppended()
		s.loadSnapshotAtStart(func(path string) {
			if err := s.aof.Found(path); err != nil {
				s.failAtStart(fmt.Errorf("create the AOF: %w", err))
				return
			}
			ready()
		}, ready)
	}
}

// loadAOF loads the AOF and then calls reopen to open it for appending.
func (s *Server) loadAOF(parts []loader.Part, reopen func(cut *aof.Error) error, ready func()) {
	if !s.cfg.ReplicaOf.IsZero() { // never report the master role, even while loading
		s.repl.FollowAfterLoad(s.cfg.ReplicaOf.Host, s.cfg.ReplicaOf.Port)
	}
	from := loader.Source{Path: filepath.Dir(parts[0].Path), AppendOnly: parts, KeepExpired: true}
	first, location := parts[0].Path, from.Path
	if location != damage.AOFDir(s.cfg) { // a single file from Redis 6
		location = first
	}
	if err := s.checkBaseFile(first); err != nil {
		s.loadFailed(err, location, first, ready)
		return
	}
	p := s.newPlayer(from)
	s.loads.Start(loading.Options{Source: from, Player: p}, func(l loading.Result, err error) {
		if err != nil {
			s.loadFailed(err, location, first, ready)
			return
		}
		s.logTruncation(l.Cut, parts)
		s.restoreHistory(&l, true)
		if l.Keys == 0 && p.ran == 0 {
			s.missing.EmptyAppended()
		}
		if err := reopen(l.Cut); err != nil {
			s.failAtStart(fmt.Errorf("reopen the AOF: %w", err))
			return
		}
		s.log.Info().Msgf("DB loaded from append only file: %.3f seconds", l.Took.Seconds())
		ready()
	})
}

// logTruncation logs the same warnings as Redis for a truncated AOF, and records it for INFO.
func (s *Server) logTruncation(cut *aof.Error, parts []loader.Part) {
	if cut == nil {
		return
	}
	name := parts[len(parts)-1].Name
	s.disk.Damage.Truncated = name
	s.log.Warn().Msgf("!!! Warning: short read while loading the AOF file %s!!!", name)
	s.log.Warn().Msgf("!!! Truncating the AOF %s at offset %d !!! (%s)", name, cut.Offset, cut.Reason)
	s.log.Warn().Msgf("AOF %s loaded anyway because aof-load-truncated is enabled", name)
}

// loadSnapshotAtStart loads the RDB file, if it exists, and then calls ready with its path, or "". It calls
// damaged instead if the server continues without a damaged file.
func (s *Server) loadSnapshotAtStart(ready func(path string), damaged func()) {
	// A restarted master that awaits confirmation of its role (the startup gate) may turn out to be a
	// replica, so it expires nothing until then.
	o := loader.Source{Path: s.cfg.RDBPath(), KeepExpired: !s.cfg.ReplicaOf.IsZero() || s.gate.WillClose()}
	if !o.KeepExpired {
		o.CollectDels = int(min(s.cfg.ReplBacklogSize, maxLoadedBacklog))
	}
	isCache := false
	if s.gate.WasSupervised() {
		var err error
		if isCache, err = s.missing.RejectCacheFile(s.gate.StoppedWith()); err != nil {
			s.failAtStart(err)
			return
		}
	}
	if _, err := os.Stat(o.Path); errors.Is(err, fs.ErrNotExist) {
		if !isCache {
			s.missing.NoFile()
		}
		ready("")
		return
	}
	if !s.cfg.ReplicaOf.IsZero() { // never report the master role, even while loading
		s.repl.FollowAfterLoad(s.cfg.ReplicaOf.Host, s.cfg.ReplicaOf.Port)
	}
	s.loads.Start(loading.Options{Source: o, Player: s.newPlayer(o)}, func(l loading.Result, err error) {
		if err != nil {
			s.loadFailed(err, o.Path, o.Path, damaged)
			return
		}
		s.log.Info().Msgf("DB loaded from disk: %.3f seconds", l.Took.Seconds())
		s.restoreHistory(&l, false)
		ready(o.Path)
	})
}

// restoreHistory continues the replication history of the loaded data.
func (s *Server) restoreHistory(l *loading.Result, fromAOF bool) {
	if !s.replicator.RestoreHistory(l, fromAOF) {
		return
	}
	for _, e := range l.Dels { // replicas still have the keys that expired during the downtime
		s.Effect(e.DB, deleteCommand(s.cfg.LazyFreeExpire), e.Key)
		s.flushEffects()
	}
}

// loadReplica loads the master's verified snapshot and calls done. By default it flushes the dataset
// first, and an error leaves it empty. With repl-diskless-load swapdb the old dataset survives an
// error, and stays readable during the load if the replication ID is unchanged.
func (s *Server) loadReplica(path string, full *replication.FullSync, done func(error)) {
	sameHistory := full.ReplID == s.repl.Stream().ID()
	beside := s.cfg.ReplDisklessLoad == config.DisklessLoadSwapDB
	o := loading.Options{Source: loader.Source{Path: path, KeepExpired: true}, Staged: beside, Serve: beside && sameHistory}
	if !o.Staged {
		s.dropData()
	}
	s.node.ResetMigrating()
	o.Player = s.newPlayer(o.Source)
	s.loads.Start(o, func(l loading.Result, err error) {
		switch {
		case err == nil:
			s.link.Synced(l.At.DB, l.StreamDB)
			if l.Trail.Dataset.Known() {
				full.Dataset = new(l.Trail.Dataset)
			}
		case !o.Staged:
			s.indexes.Clear()
			s.proxies.Clear()
			s.restores.ForgetMarker()
			s.space.FlushAll(true)
			s.expiry.ForgetLocal()
		}
		done(err)
	})
}

// dropData empties all databases before another dataset is loaded.
func (s *Server) dropData() {
	s.proxies.Clear()
	s.restores.ForgetMarker()
	s.dropKeysAndIndexes()
}

// dropKeysAndIndexes is like dropData, but keeps the table of proxy sessions and the import marker.
func (s *Server) dropKeysAndIndexes() {
	s.indexes.Clear()
	for i := range s.space.Databases() {
		s.watches.Replacing(i, nil)
	}
	s.space.FlushAll(true)
	s.expiry.ForgetLocal()
	s.tracker.InvalidateAll()
}

// player implements loader.Player. It restores function libraries and indexes, and replays AOF commands
// through an internal session.
type player struct {
	s       *Server
	c       *session // nil unless loading an AOF
	policy  script.Policy
	lookups command.Lookups
	ran     int // commands replayed
	failed  int // commands that returned an error
}

func (s *Server) newPlayer(from loader.Source) *player {
	p := &player{s: s, policy: script.Clear}
	if from.Merge {
		p.policy = script.Replace
	}
	if from.AppendOnly != nil {
		p.c = s.newSession()
		p.c.class, p.c.authenticated = classMaster, true
		p.c.ctx.Lookups = &p.lookups
	}
	return p
}

func (p *player) Libraries(sources [][]byte) error {
	return p.s.code.RestoreFunctions(sources, p.policy)
}

func (p *player) Indexes(commands [][]byte) {
	merge := p.policy == script.Replace
	p.s.proxies.Clear() // commands also restores the table of proxy sessions
	p.s.restores.ForgetMarker()
	p.s.defineIndexes(p.s.code.DefineModules(commands, merge), merge)
}

func (p *player) Select(db int) { p.c.selectDB(db) }

func (p *player) Selected() *keyspace.DB { return p.c.ctx.DB }

func (p *player) Spared(commands, elements int) {
	p.ran += commands
	p.s.snap.Changes += elements
}

func (p *player) Run(args [][]byte) error {
	cmd, err := p.Find(args)
	if err != nil || cmd.Name == "MULTI" || cmd.Name == "EXEC" {
		return err
	}
	if err = p.Execute(cmd, args); err == nil {
		return nil
	}
	var replyErr *resp.Error
	if cmd.Name == "SELECT" || cmd.Name == "SWAPDB" || !errors.As(err, &replyErr) {
		return fmt.Errorf("%s: %w", cmd.Name, err)
	}
	if p.failed++; p.failed <= 10 {
		p.s.log.Warn().Str("command", cmd.Name).Str("error", err.Error()).Msg("A command failed during AOF replay")
	}
	return nil
}

// Find looks up a command by its original name and checks its arity.
func (p *player) Find(args [][]byte) (*command.Command, error) {
	cmd := p.s.table.Original(args[0])
	if cmd != nil && cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	switch {
	case cmd == nil || cmd.Run == nil:
		return nil, loader.UnknownCommand(args[0][:min(len(args[0]), 128)])
	case !cmd.ArityOK(len(args)):
		return nil, fmt.Errorf("wrong number of arguments: the command %s with %d arguments", cmd.Name, len(args))
	}
	return cmd, nil
}

// Execute runs a command without propagating it, and returns its error, if any.
func (p *player) Execute(cmd *command.Command, args [][]byte) error {
	s, ctx := p.s, &p.c.ctx
	p.ran++
	ctx.Begin(cmd, args)
	ctx.Now, ctx.Obey, ctx.Scratch = s.loop.TurnWall, true, s.scratch[:0]
	p.c.out.Buf = p.c.out.Buf[:0]
	s.replaying = true
	err := cmd.Run(ctx)
	s.replaying = false
	s.snap.Changes += ctx.Dirty() // these changes are not in the RDB file yet
	s.reclaimScratch(ctx)
	if err == nil && len(p.c.out.Buf) > 0 && p.c.out.Buf[0] == '-' {
		err = errors.New(strings.TrimSpace(string(p.c.out.Buf)))
	}
	return err
}
