package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/backup/objects"
	"github.com/vedette-ha/vedette/internal/lineage"
)

const (
	concurrentReads = 16
	// Most segment headers fit in the first read. Only a fragmented slot map makes one large.
	shortHeader = 8 << 10
	maxHeader   = 1 << 20
	maxManifest = 16 << 20
	// maxListings limits how often a listing is repeated because a writer changed the archive meanwhile.
	maxListings = 5
)

// Damage describes an object that is missing, truncated or altered.
type Damage struct {
	Object string `json:"object"`
	Reason string `json:"reason"`

	newerFormat bool
}

func (d *Damage) Error() string { return fmt.Sprintf("%s is unusable: %s", d.Object, d.Reason) }

// Time returns the time in the object's name.
func (d *Damage) Time() time.Time {
	t, _ := timeOf(d.Object)
	return t
}

// IsMissing reports whether the object does not exist.
func (d *Damage) IsMissing() bool { return d.Reason == errMissing.Error() }

func damaged(object string, err error) *Damage {
	return &Damage{Object: object, Reason: err.Error(), newerFormat: errors.Is(err, errNewerFormat)}
}

// Index is what an archive contained at one time.
type Index struct {
	*catalog.Catalog
	// Damaged lists the objects that the catalog omits. Only descriptions and sizes have been checked.
	Damaged []*Damage

	objects []objects.Object
}

// Backup returns the backup with the given ID, or the newest for "latest". If that backup is damaged,
// the error is a *Damage.
func (x *Index) Backup(id string) (found *catalog.Backup, err error) {
	for _, b := range x.Backups {
		if b.ID == id || id == "latest" {
			found = b
		}
	}
	for _, d := range slices.Backward(x.Damaged) {
		newer := id == "latest" && path.Dir(d.Object) == backupsDir && (found == nil || d.Time().After(found.Time))
		if newer || strings.HasPrefix(path.Base(d.Object), id+".") {
			return nil, d
		}
	}
	if found == nil {
		return nil, fmt.Errorf("there is no backup %q: see vedette backup list", id)
	}
	return found, nil
}

// Load lists the archive and reads all manifests and segment headers. It needs no key.
func (a *Archive) Load(ctx context.Context) (*Index, error) {
	l := loader{Archive: a, read: map[objects.Object]any{}}
	for listing := 1; ; listing++ {
		x, err := l.load(ctx, backupsDir, streamDir)
		// A listing is not atomic, so an apparent fault counts only if it is seen again.
		suspect := err == nil && listing == 1 && (len(x.Damaged) > 0 || len(x.Missing()) > 0)
		if !suspect && (!errors.Is(err, fs.ErrNotExist) || listing == maxListings) {
			return x, err
		}
	}
}

// Backups returns the intact backups, without reading the stream's descriptions.
func (a *Archive) Backups(ctx context.Context) ([]*catalog.Backup, error) {
	x, err := (&loader{Archive: a, read: map[objects.Object]any{}}).load(ctx, backupsDir)
	if err != nil {
		return nil, err
	}
	return x.Backups, nil
}

// Absent returns those objects of the backups and segments that are missing or have the wrong size. It
// only lists the store.
func (a *Archive) Absent(ctx context.Context, backups []*catalog.Backup, segments []*catalog.Segment) (absent []string, err error) {
	listed, err := a.list(ctx, backupsDir, streamDir)
	if err != nil {
		return nil, err
	}
	sizes := sizesOf(listed)
	for _, b := range backups {
		if d := checkSizes(b, sizes); d != nil {
			absent = append(absent, d.Object)
		} else if sizes[manifestName(b.ID)] == 0 {
			absent = append(absent, manifestName(b.ID))
		}
	}
	for _, s := range segments {
		if sizes[s.Object] != s.Size {
			absent = append(absent, s.Object)
		}
	}
	return absent, nil
}

func (a *Archive) list(ctx context.Context, dirs ...string) (all []objects.Object, err error) {
	for _, dir := range dirs {
		listed, err := a.Store.List(ctx, dir)
		if err != nil {
			return nil, err
		}
		all = append(all, listed...)
	}
	return all, nil
}

type loader struct {
	*Archive
	mu   sync.Mutex             // guards read
	read map[objects.Object]any // *catalog.Backup, *catalog.Segment or *Damage
}

func (l *loader) load(ctx context.Context, dirs ...string) (*Index, error) {
	listed, err := l.list(ctx, dirs...)
	if err != nil {
		return nil, err
	}
	x := &Index{objects: listed}
	if err := l.readDescriptions(ctx, x.objects); err != nil {
		return nil, err
	}
	var backups []*catalog.Backup
	var segments []*catalog.Segment
	sizes := sizesOf(x.objects)
	for _, o := range x.objects {
		switch v := l.read[o].(type) {
		case *Damage:
			x.Damaged = append(x.Damaged, v)
		case *catalog.Segment:
			segments = append(segments, v)
		case *catalog.Backup:
			if d := checkSizes(v, sizes); d != nil {
				x.Damaged = append(x.Damaged, d)
			} else {
				backups = append(backups, v)
			}
		}
	}
	x.Catalog = catalog.New(backups, segments)
	return x, nil
}

// readDescriptions reads the manifests and segment headers that an earlier listing has not.
func (l *loader) readDescriptions(ctx context.Context, listed []objects.Object) error {
	unread := slices.DeleteFunc(slices.Clone(listed), func(o objects.Object) bool {
		_, ours := timeOf(o.Name)
		return !ours || l.read[o] != nil || !isManifest(o.Name) && !isSegment(o.Name)
	})
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentReads)
	for _, o := range unread {
		group.Go(func() error {
			v, err := l.readDescription(ctx, o)
			if err == nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.read[o] = v
			}
			return err
		})
	}
	return group.Wait()
}

func isManifest(name string) bool {
	return path.Dir(name) == backupsDir && strings.HasSuffix(name, manifestSuffix)
}

func isSegment(name string) bool {
	return path.Dir(name) == streamDir && strings.HasSuffix(name, segmentSuffix)
}

func (a *Archive) readDescription(ctx context.Context, o objects.Object) (any, error) {
	if isManifest(o.Name) {
		text, err := a.head(ctx, o.Name, maxManifest)
		if err != nil {
			return nil, err
		}
		return orDamage(o.Name)(parseManifest(o.Name, text)), nil
	}
	text, err := a.head(ctx, o.Name, shortHeader)
	if err == nil && !bytes.Contains(text, []byte("\n")) {
		text, err = a.head(ctx, o.Name, maxHeader)
	}
	if err != nil {
		return nil, err
	}
	return orDamage(o.Name)(parseSegment(o, text)), nil
}

func orDamage(object string) func(any, error) any {
	return func(v any, err error) any {
		if err != nil {
			return damaged(object, err)
		}
		return v
	}
}

// head returns up to limit bytes from the start of an object.
func (a *Archive) head(ctx context.Context, name string, limit int64) ([]byte, error) {
	r, err := a.Store.Get(ctx, name, limit)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

var errInconsistent = errors.New("its description is inconsistent")

func parseManifest(name string, text []byte) (*catalog.Backup, error) {
	b := new(catalog.Backup)
	if err := unwrap(text, b); err != nil {
		return nil, err
	}
	valid := manifestName(b.ID) == name && len(b.Shards) > 0
	for i := range b.Shards {
		s := &b.Shards[i]
		valid = valid && strings.HasPrefix(s.Object, path.Join(backupsDir, b.ID)+".") && path.Dir(s.Object) == backupsDir &&
			lineage.IsID(s.Lineage.ID()) && s.Offset >= 0
	}
	if !valid {
		return nil, errInconsistent
	}
	return b, nil
}

// parseSegment parses the header at the start of text.
func parseSegment(o objects.Object, text []byte) (*catalog.Segment, error) {
	header, _, _ := bytes.Cut(text, []byte("\n"))
	s := &catalog.Segment{Object: o.Name, Size: o.Size}
	if err := unwrap(header, s); err != nil {
		return nil, err
	}
	if !lineage.IsID(s.Lineage.ID()) || s.Start < 0 || s.End < s.Start || s.To.Before(s.From) ||
		slices.ContainsFunc(s.Parts, func(size int64) bool { return size <= 0 || size > 1<<40 }) {
		return nil, errInconsistent
	}
	if want := int64(len(header)) + 1 + s.PayloadSize(); o.Size != want {
		return nil, sizeError(o.Size, want)
	}
	return s, nil
}

func sizeError(size, want int64) error {
	if size < want {
		return fmt.Errorf("it is truncated to %d of %d bytes", size, want)
	}
	return fmt.Errorf("it has %d bytes instead of %d", size, want)
}

var errMissing = errors.New("it is missing")

func sizesOf(listed []objects.Object) map[string]int64 {
	sizes := make(map[string]int64, len(listed))
	for _, o := range listed {
		sizes[o.Name] = o.Size
	}
	return sizes
}

// checkSizes returns the first snapshot of b that is missing or has the wrong size, or nil.
func checkSizes(b *catalog.Backup, sizes map[string]int64) *Damage {
	for i := range b.Shards {
		s := &b.Shards[i]
		if size, ok := sizes[s.Object]; !ok {
			return damaged(s.Object, errMissing)
		} else if size != s.Size {
			return damaged(s.Object, sizeError(size, s.Size))
		}
	}
	return nil
}
