package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/operators"
)

// With operators, each change of the deployment directory is stored on the members before it has any effect, so that a
// colleague can continue an interrupted run. This file stores these copies, and fetch.go reads them.

// Where copies are kept.
const (
	memberCopy = "/etc/vedette-operators/directory"
	localCopy  = "operators.copy" // in the directory: the last one that was stored or fetched
	// Beside the backups. In a directory it is hidden, because earlier versions refuse a location with other files.
	copyInDirectory, copyInBucket = ".vedette-directory", "vedette-directory"
	// supersededDir keeps changes to the directory that were never stored, once a newer copy replaces them.
	supersededDir = "superseded"
)

// Bucket is where a set's backups are, if that is S3.
type Bucket interface {
	PutFile(ctx context.Context, name string, contents []byte) error
	ReadFile(ctx context.Context, name string, limit int64) ([]byte, error)
}

// Team is what a run needs to read and store copies.
type Team struct {
	File       *deployfile.File
	Dir        string
	Pool       *host.Pool
	OpenBucket func(*deployfile.Backup) (Bucket, error)
	// Identify returns the private key for the first of the keys that this user has.
	Identify func(keys []operators.Key) (*operators.Identity, error)
	Progress func(line string)

	identity *operators.Identity // set by Fetch
}

// Operator returns the current operator's key, or the zero value.
func (t *Team) Operator() operators.Key {
	if t == nil || t.identity == nil {
		return operators.Key{}
	}
	return t.identity.Key
}

// maxSharedBytes leaves out the bundles of a rebuild, which hold the data.
const maxSharedBytes = 1 << 20

// sharedFiles returns the files of a directory that a copy holds. The directory need not exist.
func sharedFiles(dir string) (operators.Files, error) {
	files, root := operators.Files{}, os.DirFS(dir)
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case slices.Contains([]string{supersededDir, "before-rebuild", "rebuild.unfinished", ".git"}, name) && entry.IsDir():
			return fs.SkipDir
		}
		stat, err := fs.Stat(root, name) // a secret may be a link
		if err == nil && stat.Mode().IsRegular() && stat.Size() <= maxSharedBytes && name != localCopy && filepath.Ext(name) != ".yaml" {
			files[name], err = fs.ReadFile(root, name)
		}
		return err
	})
	return files, err
}

func sameFiles(a, b operators.Files) bool { return maps.EqualFunc(a, b, bytes.Equal) }

// sameSecrets is like sameFiles, but disregards the record, which a run without steps may complete.
func sameSecrets(a, b operators.Files) bool {
	a, b = maps.Clone(a), maps.Clone(b)
	delete(a, RecordFile)
	delete(b, RecordFile)
	return sameFiles(a, b)
}

// copies holds the last copy of the directory.
type copies struct {
	operators.Header
	text   []byte
	files  operators.Files // nil if this operator cannot decrypt it
	loaded bool
}

// loadLocalCopy returns the zero value for a copy that is missing or damaged.
func loadLocalCopy(dir string, id *operators.Identity) copies {
	text, _ := os.ReadFile(filepath.Join(dir, localCopy))
	c, err := operators.Parse(text)
	if err != nil {
		return copies{loaded: true}
	}
	last := copies{Header: c.Header, text: text, loaded: true}
	if id != nil {
		last.files, _ = c.Open(id)
	}
	return last
}

func (e *executor) observeCopy() error {
	if e.Team == nil || e.Team.identity == nil {
		return nil
	}
	if !e.copies.loaded {
		e.copies = loadLocalCopy(e.dir.Path, e.Team.identity)
	}
	files, err := sharedFiles(e.dir.Path)
	e.state.Copy = plan.Copy{Number: e.copies.Number, Outdated: !e.dir.IsNew() && !sameSecrets(files, e.copies.files)}
	return err
}

// shareWithMembers gives every member that ssh reaches a copy of the directory as it is now. A purge
// deletes theirs.
func (e *executor) shareWithMembers(ctx context.Context) error {
	keys := e.state.Record.Operators
	if len(keys) == 0 || e.dir.IsNew() {
		return nil
	}
	if err := e.seal(keys); err != nil {
		return fmt.Errorf("encrypt the deployment directory: %w", err)
	}
	for _, member := range e.File.Hosts {
		if h := e.state.Hosts[member.Name]; h.Machine != "" && h.Copy != e.copies.Number && !e.Purge {
			if err := e.host(member).WriteFile(ctx, memberCopy, e.copies.text); err != nil {
				return fmt.Errorf("store the deployment directory on %s: %w", member.Name, err)
			}
			h.Copy = e.copies.Number
			e.state.Hosts[member.Name] = h
		}
	}
	return nil
}

// seal makes a new copy, unless the last one is current.
func (e *executor) seal(keys []operators.Key) error {
	files, err := sharedFiles(e.dir.Path)
	if err != nil || sameFiles(files, e.copies.files) {
		return err
	}
	header := operators.Header{Deployment: e.dir.Spec.ID, Number: e.copies.Number + 1, Operators: keys}
	text, err := operators.Seal(header, files, e.Team.identity)
	if err == nil {
		err = e.dir.WriteFile(localCopy, text)
	}
	if err == nil {
		e.copies = copies{header, text, files, true}
	}
	return err
}

// Share has only the copies to delete, because the others are stored before every step.
func (e *executor) Share(ctx context.Context, step plan.Step) error {
	for _, member := range e.File.Hosts {
		if len(step.Operators) == 0 && e.state.Hosts[member.Name].Machine != "" {
			if err := e.host(member).Remove(ctx, memberCopy); err != nil {
				return fmt.Errorf("%s: %w", member.Name, err)
			}
		}
	}
	return nil
}

// shareTimeout limits the storing of a copy at the end of a run, which may have been interrupted.
const shareTimeout = 30 * time.Second

// shareAtEnd stores what the last step has left, also after a failure, and completes the copies beside the backups.
func (e *executor) shareAtEnd(ctx context.Context) (err error) {
	if len(e.state.Record.Operators) == 0 || e.DryRun || e.dir.IsNew() || !e.copies.loaded {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(context.WithoutCancel(ctx), shareTimeout, errors.New("timed out"))
	defer cancel()
	if e.result.Changed {
		err = e.shareWithMembers(ctx)
	}
	for _, set := range e.File.Sets() {
		installed, _ := e.dir.Spec.Set(set.Name)
		if b := set.Backup; b != nil && b.Describes(installed.Backup) && e.copies.text != nil {
			if err := e.shareBesideBackups(ctx, b); err != nil {
				e.warn("%s lacks the current deployment directory, which a rebuild needs: %v", b.To, err)
			}
		}
	}
	return err
}

func (e *executor) warn(format string, args ...any) {
	e.result.Notes = append(e.result.Notes, fmt.Sprintf(format, args...))
	e.say("Warning: "+format, args...)
}

// shareBesideBackups never replaces a copy that may be the last one of another deployment.
func (e *executor) shareBesideBackups(ctx context.Context, b *deployfile.Backup) error {
	if h := e.state.Hosts[b.Host.Name]; b.Spec().IsDirectory() && h.Err != "" {
		return errors.New(h.Err)
	}
	place, name, err := e.Team.besideBackups(b)
	if err != nil {
		return err
	}
	text, err := place.ReadFile(ctx, name, operators.MaxBytes)
	switch stored, invalid := operators.Parse(text); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case invalid == nil && stored.Deployment != e.copies.Deployment:
		return fmt.Errorf("its %s belongs to another deployment", name)
	case invalid == nil && stored.Number >= e.copies.Number:
		return nil
	}
	return place.PutFile(ctx, name, e.copies.text)
}

func (t *Team) besideBackups(b *deployfile.Backup) (place Bucket, name string, err error) {
	switch {
	case !b.Spec().IsDirectory():
		place, err = t.OpenBucket(b)
		return place, copyInBucket, err
	case b.Host.Name == "" || b.Host.Manual:
		return nil, "", errors.New("the file gives the backup no host with ssh")
	}
	return hostDirectory{t.Pool.Host(AddressOf(t.File, b.Host)), b.To}, copyInDirectory, nil
}

// hostDirectory is a directory of the backup host.
type hostDirectory struct {
	host *host.Host
	path string
}

func (d hostDirectory) PutFile(ctx context.Context, name string, contents []byte) error {
	return d.host.WriteFile(ctx, d.path+"/"+name, contents)
}

func (d hostDirectory) ReadFile(ctx context.Context, name string, limit int64) ([]byte, error) {
	return d.host.ReadFile(ctx, d.path+"/"+name, limit)
}
