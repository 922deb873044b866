package startup

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/damage"
	"github.com/vedette-ha/vedette/server/internal/gate"
	"github.com/vedette-ha/vedette/server/missing"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

// Check returns an error if a server would not start with c, or its peers would reject its certificate.
func Check(c *config.Config) error {
	p, err := Prepare(c, frontend.RoleServer.ScratchRenamer())
	if err != nil {
		return err
	}
	return cmp.Or(ListenConfig(c).Check(), node.CheckStart(c),
		p.Identity.CheckUsable(c.TLS.Replication || c.TLS.Cluster), checkDataFiles(c))
}

// CanResync reports whether a server that starts with c is supervised, and would wait for a master's dataset: as a
// replica, or behind the startup gate.
func CanResync(c *config.Config) bool {
	if c.ClusterEnabled {
		return gate.StartsMonitored(c) && node.CanResync(c)
	}
	return gate.StartsMonitored(c) && (!c.ReplicaOf.IsZero() || c.StartupGate != config.GateNo)
}

// outlivesDamage reports whether a server would start with c although its data files are damaged.
func outlivesDamage(c *config.Config) bool { return CanResync(c) && damage.FindKept(c) == "" }

// checkDataFiles checks the first bytes of the data files; a [Scanner] reads the rest.
func checkDataFiles(cfg *config.Config) error {
	paths, err := dataFiles(cfg)
	if err != nil && outlivesDamage(cfg) && damage.Proven(err, "", nil) {
		return nil
	}
	for _, path := range paths {
		start, err := fscheck.ReadStart(path, 8)
		isRDB := path == filepath.Join(cfg.Dir, cfg.DBFilename)
		begins := func(magic string) bool { return bytes.HasPrefix(start, []byte(magic)) }
		switch {
		case isRDB && errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, fs.ErrNotExist) && outlivesDamage(cfg):
			return nil
		case err != nil:
			return err
		case begins("REDIS"), begins("VALKEY"), outlivesDamage(cfg):
		case isRDB, len(start) > 0 && !begins("*") && !begins("#"):
			return corruptFileError(cfg, path, 0)
		}
	}
	if err != nil || !cfg.AppendOnly {
		return err
	}
	gated := gate.StartsMonitored(cfg) && cfg.StartupGate != config.GateNo
	if paths[0] == cfg.RDBPath() && cfg.ReplicaOf.IsZero() && !gated && !node.CanResync(cfg) {
		if err := missing.CheckRDB(cfg); err != nil {
			return err
		}
	}
	dir := filepath.Join(cfg.Dir, cfg.AppendDirname)
	if last := paths[len(paths)-1]; filepath.Dir(last) == dir { // the server appends to it
		return fscheck.Writable(dir, filepath.Base(last), cfg.AppendFilename+".lock")
	}
	return fscheck.Writable(dir)
}

// dataFiles returns the paths of the files from which the dataset would be loaded. Without an AOF, that is the
// RDB file, which need not exist.
func dataFiles(cfg *config.Config) (paths []string, err error) {
	if cfg.AppendOnly {
		paths, err = inspect.ManifestFiles(cfg.Dir, cfg.AppendDirname, cfg.AppendFilename)
	}
	if paths == nil && err == nil {
		paths = []string{filepath.Join(cfg.Dir, cfg.DBFilename)}
	}
	return paths, err
}
