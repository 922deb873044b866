package startcheck

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// ConfigFile detects damage that loading a configuration file does not reveal.
type ConfigFile struct {
	path   string // absolute, or "" for none
	device uint64 // of its directory at startup
	intact []byte // the latest contents that were not truncated
}

// NewConfigFile records the present state of a file.
func NewConfigFile(path string) *ConfigFile {
	intact, _ := fscheck.ReadStart(path, conf.MaxFileBytes)
	return &ConfigFile{path, deviceOf(filepath.Dir(path)), intact}
}

// Check returns an error if the file has been truncated, or is missing together with its file system.
func (f *ConfigFile) Check() error {
	switch text, err := fscheck.ReadStart(f.path, conf.MaxFileBytes); {
	case err == nil && isTruncated(text, f.intact):
		return fmt.Errorf("%s is empty or truncated, so it would start without all of its settings and users", f.path)
	case err == nil:
		f.intact = text
	case f.path != "" && errors.Is(err, fs.ErrNotExist) && deviceOf(filepath.Dir(f.path)) != f.device:
		return fmt.Errorf("the directory %s %s", filepath.Dir(f.path), info.DirectoryGone)
	}
	return nil
}

// deviceOf identifies the file system of path. It returns 0 if path cannot be found.
func deviceOf(path string) uint64 {
	var st unix.Stat_t
	_ = unix.Stat(path, &st)
	return uint64(st.Dev)
}

// isTruncated reports whether text has lost all of intact, or everything from within a line other than the last.
// An edit that removes the last lines, or shortens the last one, looks different.
func isTruncated(text, intact []byte) bool {
	lost, isPrefix := bytes.CutPrefix(intact, text)
	restOfLine, following, _ := bytes.Cut(lost, []byte("\n"))
	return isPrefix && len(lost) > 0 && (len(text) == 0 || text[len(text)-1] != '\n' && len(bytes.TrimSpace(restOfLine)) > 0 && len(following) > 0)
}
