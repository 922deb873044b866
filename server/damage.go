package server

import (
	"fmt"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/server/internal/damage"
	"github.com/vedette-ha/vedette/server/internal/startup"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// This file connects package damage to the start and to full syncs.

// loadFailed handles the failure to load the file or AOF directory at path. snapshot is as for [damage.Proven]. The
// server exits, unless another copy can replace its own; it then calls ready without data.
func (s *Server) loadFailed(err error, path, snapshot string, ready func()) {
	if !startup.CanResync(s.cfg) || !damage.Proven(err, snapshot, s.onIteration) {
		s.failAtStart(err)
		return
	}
	if kept := s.disk.Damage.Kept; kept != "" {
		s.failAtStart(fmt.Errorf("%w. Damaged files were set aside here before: check the disk, and remove %s to let a full sync replace the data again", err, kept))
		return
	}
	for _, line := range loader.LogLines(err) {
		s.log.Warn().Msg(line)
	}
	s.log.Warn().Str("path", path).Msg("The data files are damaged. Starting without data: this server serves no keys and cannot be promoted " +
		"until a confirmed master has sent its dataset. The files stay untouched until then")
	s.aof.Release()
	s.dropData()
	p := s.newPlayer(loader.Source{})
	_ = p.Libraries(nil) // only a library can fail
	p.Indexes(nil)
	s.snap.Changes = 0
	s.disk.Damage.Path = path
	s.repl.MarkDamaged()
	ready()
}

// checkBaseFile returns an error if an AOF's RDB base is empty. Redis loads the rest of such an AOF, but a member
// would then continue to replicate without those keys.
func (s *Server) checkBaseFile(path string) error {
	stat, err := os.Stat(path)
	if err != nil || stat.Size() > 0 || !strings.HasSuffix(path, ".base.rdb") || !startup.CanResync(s.cfg) {
		return nil
	}
	return aof.DamageError{Err: fmt.Errorf("the base file %s is empty", path)}
}

// SetDamageAside makes way for the files of a full sync, if the server has started with damaged ones.
func (h linkHost) SetDamageAside() error {
	s := h.s
	if !s.repl.Damaged() {
		return nil
	}
	if err := s.disk.Damage.SetAside(s.cfg); err != nil {
		return err
	}
	s.log.Warn().Str("path", s.disk.Damage.Kept).Msg("Keeping the damaged data files: check the disk, and delete them unless you need them")
	return s.aof.Reopen()
}

// replaceCorruptFile has a supervised server write its dataset again, after a scan has found a corrupt data file.
func (s *Server) replaceCorruptFile() {
	if !s.gate.Supervised() || s.hasPartialData() || !s.cfg.Persists() {
		return
	}
	s.log.Warn().Msg("A data file is corrupt: replacing it from memory. Check the disk")
	if s.cfg.AppendOnly {
		s.aof.ScheduleRewrite()
	} else {
		s.snap.ScheduleSave()
	}
}
