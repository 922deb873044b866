// Package damage lets a supervised server outlive damage to its data files. It starts without data, and can be
// neither read nor promoted. The files stay untouched until a confirmed master has sent its dataset, so that an
// operator can still repair them if no other copy is left. They are then set aside, and never deleted.
package damage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/server/config"
)

// suffix ends the name under which a damaged file, or the directory of a damaged AOF's files, is kept.
const suffix = ".damaged"

// State is what a server knows about its damaged files. It belongs to the event loop.
type State struct {
	Path string // the file or AOF directory that could not be loaded; "" once it has been set aside
	Kept string // where such files have been set aside, or ""

	Truncated string // the AOF file whose incomplete end was removed at startup, or ""
}

// truncationReported is how long after the start INFO reports a truncated AOF.
const truncationReported = time.Hour

// AOFDir returns the directory of the AOF.
func AOFDir(c *config.Config) string { return filepath.Join(c.Dir, c.AppendDirname) }

// keptPath returns where the file or AOF directory at path is set aside. The AOF's files stay in their directory,
// which may be a mount point or shared with another server.
func keptPath(c *config.Config, path string) string {
	if path == AOFDir(c) {
		path = filepath.Join(path, c.AppendFilename)
	}
	return path + suffix
}

// FindKept returns the path of files that were set aside earlier, or "". While they exist, no others are: repeated
// damage means a failing disk, which further copies would only fill.
func FindKept(c *config.Config) string {
	for _, path := range []string{AOFDir(c), c.RDBPath(), filepath.Join(c.Dir, c.AppendFilename)} {
		if _, err := os.Lstat(keptPath(c, path)); err == nil {
			return keptPath(c, path)
		}
	}
	return ""
}

// SetAside moves the damaged files, if any, out of the way of new ones.
func (s *State) SetAside(c *config.Config) error {
	if s.Path == "" {
		return nil
	}
	kept := keptPath(c, s.Path)
	move := moveFile
	if s.Path == AOFDir(c) {
		move = func(dir, to string) error { return moveAOF(dir, c.AppendFilename, to) }
	}
	if err := move(s.Path, kept); err != nil {
		return fmt.Errorf("set the damaged files aside: %w", err)
	}
	s.Path, s.Kept = "", kept
	return nil
}

// moveAOF moves the files of the named AOF to the directory kept. That gets its name last, so that an interrupted
// move is resumed. The manifest goes last too, because without it the remaining files are no AOF.
func moveAOF(dir, name, kept string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	staging, manifest := kept+"-incomplete", name+".manifest"
	if err := os.MkdirAll(staging, 0o755); err != nil {
		return err
	}
	var files []string
	for _, e := range entries {
		file := e.Name()
		ours := file == name || strings.HasPrefix(file, name+".")
		if ours && !e.IsDir() && file != manifest && file != name+".lock" {
			files = append(files, file)
		}
	}
	for _, file := range append(files, manifest) {
		if err := moveFile(filepath.Join(dir, file), filepath.Join(staging, file)); err != nil {
			return err
		}
	}
	return moveFile(staging, kept)
}

// moveFile durably renames from, if it exists. It never replaces a file.
func moveFile(from, to string) error {
	if _, err := os.Lstat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Lstat(to); err == nil {
		return &fs.PathError{Op: "create", Path: to, Err: fs.ErrExist}
	}
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(to))
}

// AppendInfo appends the fields of INFO persistence. waiting is set until a full sync has replaced the dataset.
func (s *State) AppendInfo(b []byte, waiting bool, uptime time.Duration) []byte {
	if s.Truncated != "" && uptime < truncationReported {
		b = info.Append(b, "vedette_aof_truncated", s.Truncated)
	}
	switch {
	case s.Path != "":
		b = info.Append(b, "vedette_damage", s.Path)
	case waiting:
		b = info.Append(b, "vedette_damage", s.Kept)
	}
	if s.Kept != "" {
		b = info.Append(b, "vedette_damaged_files", s.Kept)
	}
	return b
}
