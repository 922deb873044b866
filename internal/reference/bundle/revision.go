package bundle

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/reference"
)

// This file brings a deployment directory to the current revision of the reference.

// Update gives the directory the current revision, and returns the names of the files that it lacked. It
// keeps the client certificates and all secrets. With dryRun, only d changes.
func (d *Directory) Update(now time.Time, dryRun bool) (added []string, err error) {
	d.Spec.adoptCurrentRevision()
	secrets, err := d.addSecrets()
	if err != nil {
		return nil, err
	}
	files, err := d.render(now, false)
	if err != nil {
		return nil, err
	}
	maps.Copy(files, secrets)
	added = slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool {
		_, err := os.Lstat(d.File(name))
		return err == nil
	})
	if dryRun || len(added) == 0 && d.Spec.AppliedRevision == d.Spec.Revision {
		return added, nil
	}
	// The secrets go first, because Open needs those of the saved revision.
	if err := WriteFiles(d.Path, secrets); err != nil {
		return nil, err
	}
	return added, d.Save(now, false)
}

func hasSavePoints(revision int) bool {
	return reference.AddedAfter(revision)&reference.NoSavePoints != 0
}

// DropSavePoints makes the next [Directory.Update] include [reference.NoSavePoints]. That is the operator's
// choice, because a script may be copying dump.rdb.
func (s *Spec) DropSavePoints() {
	s.adoptCurrentRevision()
	for s.KeepsSavePoints && !hasSavePoints(s.AppliedRevision) {
		s.AppliedRevision--
	}
	s.KeepsSavePoints = false
}

// addSecrets completes d.Secrets, and returns the files of those that are new. An interrupted update may
// have written some, and the running processes may have them.
func (d *Directory) addSecrets() (files map[string][]byte, err error) {
	files = map[string][]byte{}
	for name, fresh := range reference.NewSecrets() {
		if d.Secrets[name] != "" {
			continue
		}
		switch d.Secrets[name], err = passwords.ReadFile(d.File(string(name))); {
		case errors.Is(err, fs.ErrNotExist):
			d.Secrets[name], files[string(name)] = fresh, []byte(fresh+"\n")
		case err != nil:
			return nil, err
		}
	}
	return files, nil
}

// MarkApplied records that every running process has the directory's revision.
func (d *Directory) MarkApplied() error {
	if d.Spec.AppliedRevision == d.Spec.Revision {
		return nil
	}
	d.Spec.AppliedRevision = d.Spec.Revision
	return d.saveSpec()
}
