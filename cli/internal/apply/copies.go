package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/operators"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// With operators, each change of the deployment directory is stored on the members before it has any effect, so that a
// colleague can continue an interrupted run. This file stores these copies, and fetch.go reads them.
//
// A copy replaces only an earlier one that its run has seen, even if that run has lost its locks. It is kept in the
// directory and beside the backups only once a member has it, so that the next operator's numbers follow its own.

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

// copies holds the last copy of the directory.
type copies struct {
	operators.Header
	text   []byte
	files  operators.Files // nil if this operator cannot decrypt it
	stored bool            // not merely sealed
	loaded bool
}

func loadLocalCopy(dir string, id *operators.Identity) copies {
	text, _ := os.ReadFile(filepath.Join(dir, localCopy))
	return openCopy(text, id)
}

// openCopy returns an empty copy for one that is missing or damaged.
func openCopy(text []byte, id *operators.Identity) copies {
	c, err := operators.Parse(text)
	if err != nil {
		return copies{loaded: true}
	}
	last := copies{Header: c.Header, text: text, stored: true, loaded: true}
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

// shareTimeout limits the storing of a copy in one place.
const shareTimeout = 30 * time.Second

func withShareTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, shareTimeout, errors.New("timed out"))
}

// shareWithMembers gives every member that ssh reaches a copy of the directory as it is now. A purge
// deletes theirs.
func (e *executor) shareWithMembers(ctx context.Context) error {
	keys := e.state.Record.Operators
	if len(keys) == 0 || e.dir.IsNew() {
		return nil
	}
	var members []deployfile.Host
	for _, member := range e.File.Hosts {
		switch h := e.state.Hosts[member.Name]; {
		case h.Copy > e.copies.Number:
			return fmt.Errorf("another run has stored a newer copy of the deployment directory on %s", member.Name)
		case h.Machine != "" && !e.Purge:
			members = append(members, member)
		}
	}
	if err := e.seal(keys); err != nil {
		return fmt.Errorf("encrypt the deployment directory: %w", err)
	}
	holders, err := e.storeOn(ctx, members)
	if !e.copies.stored && (holders > 0 || len(members) == 0) {
		e.copies.stored = true
		err = errors.Join(err, e.dir.WriteFile(localCopy, e.copies.text))
	}
	return err
}

// storeOn tries every member that lacks the last copy, and returns how many have it.
func (e *executor) storeOn(ctx context.Context, members []deployfile.Host) (holders int, err error) {
	var group errgroup.Group
	group.SetLimit(maxConnections)
	failures := make([]error, len(members))
	for i, member := range members {
		if h := e.state.Hosts[member.Name]; h.Copy < e.copies.Number {
			group.Go(func() error {
				ctx, cancel := withShareTimeout(ctx)
				defer cancel()
				failures[i] = e.host(member).ReplaceFile(ctx, memberCopy, h.CopyDigest, e.copies.text)
				return nil
			})
		}
	}
	_ = group.Wait() // no function fails
	for i, member := range members {
		if failures[i] != nil {
			err = errors.Join(err, fmt.Errorf("store the deployment directory on %s: %w", member.Name, failures[i]))
			continue
		}
		holders++
		if h := e.state.Hosts[member.Name]; h.Copy < e.copies.Number {
			h.Copy, h.CopyDigest = e.copies.Number, host.Digest(e.copies.text)
			e.state.Hosts[member.Name] = h
		}
	}
	return holders, err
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
		e.copies = copies{Header: header, text: text, files: files, loaded: true}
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

// shareAtEnd stores what the last step has left, also after a failure, and completes the copies beside the backups.
func (e *executor) shareAtEnd(ctx context.Context) (err error) {
	if len(e.state.Record.Operators) == 0 || e.DryRun || e.dir.IsNew() || !e.copies.loaded {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // the run may have been interrupted
	if e.result.Changed {
		err = e.shareWithMembers(ctx)
	}
	for _, set := range e.File.Sets() {
		installed, _ := e.dir.Spec.Set(set.Name)
		if b := set.Backup; b != nil && b.Describes(installed.Backup) && e.copies.stored {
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

// shareBesideBackups never replaces a copy that may be the last one of another deployment, or the last one with a
// backup key.
func (e *executor) shareBesideBackups(ctx context.Context, b *deployfile.Backup) error {
	ctx, cancel := withShareTimeout(ctx)
	defer cancel()
	found, err := e.readBesideBackups(ctx, b)
	switch {
	case err != nil:
		return err
	case found.Deployment != "" && found.Deployment != e.copies.Deployment:
		return fmt.Errorf("its %s belongs to another deployment", found.name)
	case found.Number > e.copies.Number, bytes.Equal(found.text, e.copies.text):
		return nil
	case !hasBackupKeysOf(e.copies.files, found.files):
		return fmt.Errorf("its %s has a backup key that %s lacks. Add that key, or delete that copy if you keep the key elsewhere",
			found.name, e.dir.File(bundle.IdentityFile))
	}
	return found.place.PutFile(ctx, found.name, e.copies.text)
}

// shareBackupKey precedes a new bundle for a backup host, so that no backup needs a key that the copy beside it lacks.
// If there is no copy that this operator can read, [executor.shareAtEnd] stores one or warns.
func (e *executor) shareBackupKey(ctx context.Context, set string) error {
	described, _ := e.File.Named(set)
	if described.Backup == nil || !e.copies.stored || len(e.state.Record.Operators) == 0 {
		return nil
	}
	readCtx, cancel := withShareTimeout(ctx)
	defer cancel()
	found, err := e.readBesideBackups(readCtx, described.Backup)
	if err != nil || found.files == nil || found.Deployment != e.copies.Deployment || hasBackupKeysOf(found.files, e.copies.files) {
		return nil
	}
	if err := e.shareBesideBackups(ctx, described.Backup); err != nil {
		return fmt.Errorf("store the new backup key in %s: %w", described.Backup.To, err)
	}
	return nil
}

// backupCopy is the copy beside the backups of a set. It is empty if there is no valid one.
type backupCopy struct {
	copies
	place Bucket
	name  string
}

func (e *executor) readBesideBackups(ctx context.Context, b *deployfile.Backup) (found backupCopy, err error) {
	if h := e.state.Hosts[b.Host.Name]; b.Spec().IsDirectory() && h.Err != "" {
		return found, errors.New(h.Err)
	}
	if found.place, found.name, err = e.Team.besideBackups(b); err != nil {
		return found, err
	}
	text, err := found.place.ReadFile(ctx, found.name, operators.MaxBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return found, err
	}
	found.copies = openCopy(text, e.Team.identity)
	return found, nil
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
