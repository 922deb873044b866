package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/backup/stream"
)

// Verification is the result of reading objects back.
type Verification struct {
	Backups  int   `json:"backups"`
	Segments int   `json:"segments"`
	Bytes    int64 `json:"bytes"`
	// NotDecoded counts the objects of which only the checksum was verified, for lack of a key.
	NotDecoded int       `json:"not_decoded"`
	Damaged    []*Damage `json:"damaged"`
}

// Verify reads the backup with the given ID or, if that is empty, every object. It checks the checksums
// and, if it has the key, decodes each key and command. An error means that it could not finish.
func (a *Archive) Verify(ctx context.Context, id string) (*Verification, error) {
	x, err := a.Load(ctx)
	if err != nil {
		return nil, err
	}
	if len(x.Backups)+len(x.Damaged) == 0 {
		return nil, fmt.Errorf("there is no backup in %s", a.Store)
	}
	if id != "" {
		b, err := x.Backup(id)
		if d := (*Damage)(nil); errors.As(err, &d) {
			return &Verification{Damaged: []*Damage{d}}, nil
		} else if err != nil {
			return nil, err
		}
		return a.verify(ctx, []*catalog.Backup{b}, nil)
	}
	v, err := a.verify(ctx, x.Backups, x.Segments)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(v.Damaged, (*Damage).IsMissing) {
		// A writer may have merged or pruned the objects since the listing.
		if x, err = a.Load(ctx); err != nil {
			return nil, err
		}
		v.Damaged = slices.DeleteFunc(v.Damaged, (*Damage).IsMissing)
	}
	v.Damaged = append(v.Damaged, x.Damaged...)
	for _, s := range x.Missing() {
		v.Damaged = append(v.Damaged, damaged(s.Object, fmt.Errorf("the stream before it, up to offset %d, is missing or damaged", s.Start)))
	}
	return v, nil
}

// CheckBackup reads the snapshots of b back and verifies their checksums. If one is unusable, the error
// is a *Damage.
func (a *Archive) CheckBackup(ctx context.Context, b *catalog.Backup) error {
	meter := a.Meter(ctx, "Verifying the backup", b.Size())
	for i := range b.Shards {
		if err := a.read(ctx, snapshotPayload(&b.Shards[i]), meter, func(io.Reader) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// concurrentVerifications bounds the memory of the decoders.
const concurrentVerifications = 4

func (a *Archive) verify(ctx context.Context, backups []*catalog.Backup, segments []*catalog.Segment) (*Verification, error) {
	v := &Verification{Backups: len(backups), Segments: len(segments), Damaged: []*Damage{}}
	type check struct {
		payload
		decode func(*opener, io.Reader) error
	}
	var checks []check
	for _, b := range backups {
		for i := range b.Shards {
			checks = append(checks, check{snapshotPayload(&b.Shards[i]), snapshotDecoder(&b.Shards[i], b.Encrypted)})
		}
	}
	for _, s := range segments {
		checks = append(checks, check{segmentPayload(s), segmentDecoder(s)})
	}
	for _, c := range checks {
		v.Bytes += c.size
	}
	var mu sync.Mutex // guards v
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentVerifications)
	meter := a.Meter(ctx, "Verifying", v.Bytes)
	for _, c := range checks {
		group.Go(func() error {
			o := newOpener(a.Keys, 1)
			defer o.close()
			var decodeErr error
			err := a.read(ctx, c.payload, meter, func(r io.Reader) error {
				decodeErr = c.decode(o, r)
				return nil
			})
			mu.Lock()
			defer mu.Unlock()
			return v.add(c.object, err, decodeErr)
		})
	}
	return v, group.Wait()
}

// add records the result for one object, and returns an error if the verification cannot continue.
func (v *Verification) add(object string, readErr, decodeErr error) error {
	var d *Damage
	switch {
	case errors.As(readErr, &d):
		v.Damaged = append(v.Damaged, d)
	case readErr != nil:
		return readErr
	case errors.Is(decodeErr, ErrNoIdentity):
		v.NotDecoded++
	case errors.Is(decodeErr, ErrWrongIdentity):
		return fmt.Errorf("%s: %w", object, ErrWrongIdentity)
	case decodeErr != nil:
		v.Damaged = append(v.Damaged, damaged(object, decodeErr))
	}
	return nil
}

func snapshotDecoder(s *catalog.Snapshot, encrypted bool) func(*opener, io.Reader) error {
	return func(o *opener, stored io.Reader) error {
		r, err := o.open(stored, encrypted)
		if err != nil {
			return err
		}
		contents, _, err := inspectRDB(r, allValues)
		if err == nil && (contents.RDBSize != s.RDBSize || s.Keys >= 0 && contents.Keys != s.Keys) {
			err = fmt.Errorf("it has %d keys in %d bytes, but the manifest lists %d in %d", contents.Keys, contents.RDBSize, s.Keys, s.RDBSize)
		}
		return err
	}
}

func segmentDecoder(s *catalog.Segment) func(*opener, io.Reader) error {
	return func(o *opener, stored io.Reader) error {
		return new(stream.Replay).Step(io.Discard, o.parts(stored, s), catalog.Step{Segment: s, First: s.Start, Limit: s.End}, s.To)
	}
}
