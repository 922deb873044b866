package apply

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file says which files of the deployment directory a copy holds, and compares them.

// maxSharedBytes leaves out the bundles of a rebuild, which hold the data.
const maxSharedBytes = 1 << 20

// sharedFiles returns the files of a directory that a copy holds. The directory need not exist.
func sharedFiles(dir string) (operators.Files, error) {
	files := operators.Files{}
	return files, addSharedFiles(files, dir, ".")
}

// addSharedFiles adds the file or directory name below root. A secret may be a link, such as to an encrypted volume.
func addSharedFiles(files operators.Files, root, name string) error {
	location := filepath.Join(root, name)
	stat, err := os.Stat(location)
	switch {
	case errors.Is(err, fs.ErrNotExist): // also a dangling link, such as an editor's lock
		return nil
	case err != nil:
		return err
	case stat.Mode().IsRegular() && stat.Size() <= maxSharedBytes && name != localCopy && path.Ext(name) != ".yaml":
		files[name], err = os.ReadFile(location)
		return err
	case !stat.IsDir(), slices.Contains([]string{supersededDir, "before-rebuild", "rebuild.unfinished", ".git"}, name):
		return nil
	}
	if _, err := os.Readlink(location); err == nil && !isOwnDirectory(name) {
		return nil // it may lead anywhere
	}
	entries, err := os.ReadDir(location)
	for _, entry := range entries {
		if err == nil {
			err = addSharedFiles(files, root, path.Join(name, entry.Name()))
		}
	}
	return err
}

// isOwnDirectory reports whether Vedette keeps files in a directory.
func isOwnDirectory(name string) bool {
	own := []string{".", "application", "application/secrets", "application/tls", "bundles", "clients", "rotation", "secrets", "tls", "users"}
	return slices.Contains(own, name) || path.Dir(name) == "clients"
}

func sameFiles(a, b operators.Files) bool { return maps.EqualFunc(a, b, bytes.Equal) }

// sameSecrets is like sameFiles, but disregards the record, which a run without steps may complete.
func sameSecrets(a, b operators.Files) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	delete(a, RecordFile)
	delete(b, RecordFile)
	return sameFiles(a, b)
}

// hasBackupKeysOf reports whether a has every backup key of b. Unlike the other secrets, a lost one cannot be replaced.
func hasBackupKeysOf(a, b operators.Files) bool {
	return !slices.ContainsFunc(strings.Fields(string(b[bundle.IdentityFile])), func(word string) bool {
		return strings.HasPrefix(word, "AGE-SECRET-KEY-") && !bytes.Contains(a[bundle.IdentityFile], []byte(word))
	})
}
