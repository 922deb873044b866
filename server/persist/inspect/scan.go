package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// Key is an RDB record with its size.
type Key struct {
	*rdb.Record
	Bytes    int64 // encoded size in the file
	Elements int64 // element count, or the length of a string
}

// Progress is called periodically with the bytes read and the total size. It may be nil.
type Progress func(done, size int64)

// progressThrottle rate-limits calls to a Progress.
type progressThrottle struct {
	report     Progress
	size       int64
	lastReport time.Time
}

const progressInterval = 100 * time.Millisecond

func newProgressThrottle(report Progress, size int64) *progressThrottle {
	return &progressThrottle{report, size, time.Now()}
}

func (p *progressThrottle) update(done int64) {
	if p.report != nil && time.Since(p.lastReport) > progressInterval {
		p.lastReport = time.Now()
		p.report(done, p.size)
	}
}

// Scan calls each for every key in an RDB file. Trailing data, as in an AOF, is ignored.
func Scan(path string, progress Progress, each func(Key) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	in := rdb.NewReader(f, rdb.ReaderOptions{Size: info.Size()})
	throttle := newProgressThrottle(progress, info.Size())
	for at := int64(0); ; at = in.Offset() {
		ev, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		r, ok := ev.(*rdb.Record)
		if !ok {
			continue
		}
		if err := each(Key{r, in.Offset() - at, elements(&r.Value)}); err != nil {
			return err
		}
		throttle.update(in.Offset())
	}
}

// elements returns a value's element count, or a string's length.
func elements(v *rdb.Value) (n int64) {
	per := int64(1)
	if v.Kind == rdb.KindHash || v.Kind == rdb.KindZSet && v.Blob != nil {
		per = 2
	}
	switch {
	case v.Kind == rdb.KindString:
		return int64(len(v.String))
	case v.Kind == rdb.KindStream:
		return int64(v.Stream.Length)
	// The element count is the first item of the packed value, or the second for a vector set.
	case v.Packed != nil:
		parts := *v.Packed
		if v.Kind == rdb.KindVectors {
			_, _ = parts.Next()
		}
		p, _ := parts.Next()
		return int64(p.Int)
	case v.Parts != nil:
		return int64(len(v.Parts))
	case v.Nodes != nil:
		for _, node := range v.Nodes {
			if node.Plain {
				n++
			} else {
				n += int64(listpack.Len(node.Bytes))
			}
		}
		return n
	case v.Type == rdb.TypeSetIntset:
		return int64(len(v.Words()))
	case v.Blob != nil:
		return int64(listpack.Len(v.Blob)) / per
	}
	return int64(len(v.Elements)) / per
}

// Entry describes one of the keys tracked by Largest.
type Entry struct {
	DB       int
	Key      string
	Kind     rdb.Kind
	Bytes    int64
	Elements int64
	ExpireAt int64  // Unix ms, or -1 for no expiry
	Type     string // as reported by TYPE
}

// Largest tracks the N keys with the largest encoded size.
type Largest struct {
	N      int
	keys   []Entry // candidates for the N largest; at most 2N
	sorted bool    // keys is in descending order of size
}

// Add considers k for the top N.
func (l *Largest) Add(k Key) {
	if len(l.keys) >= 2*l.N {
		l.trim()
	}
	if l.sorted && len(l.keys) == l.N && k.Bytes <= l.keys[l.N-1].Bytes {
		return
	}
	l.sorted = false
	l.keys = append(l.keys, Entry{k.DB, string(k.Key), k.Value.Kind, k.Bytes, k.Elements, k.ExpireAt, k.Value.TypeName()})
}

func (l *Largest) trim() {
	slices.SortFunc(l.keys, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.DB, b.DB), strings.Compare(a.Key, b.Key))
	})
	l.keys, l.sorted = l.keys[:min(len(l.keys), l.N)], true
}

// Keys returns the tracked keys, largest first.
func (l *Largest) Keys() []Entry {
	l.trim()
	return l.keys
}

// Group holds the totals for the keys of one type or prefix.
type Group struct {
	Name                  string
	Keys, Volatile, Bytes int64
}

// Summary counts keys and bytes by type and by key prefix, which ends at the first Separator.
type Summary struct {
	Separator string
	All       Group
	types     map[string]*Group
	prefixes  map[string]*Group
}

const (
	// maxPrefixes limits the number of distinct prefixes that are tracked.
	maxPrefixes = 100_000
	// NoPrefix is the group of keys without a separator. OtherPrefixes collects the prefixes beyond
	// maxPrefixes.
	NoPrefix, OtherPrefixes = "(none)", "(others)"
)

// Add adds k to the totals.
func (s *Summary) Add(k Key) {
	if s.types == nil {
		s.types, s.prefixes = map[string]*Group{}, map[string]*Group{}
	}
	prefix, _, found := strings.Cut(string(k.Key), s.Separator)
	if !found {
		prefix = NoPrefix
	} else {
		prefix += s.Separator
	}
	if s.prefixes[prefix] == nil && len(s.prefixes) >= maxPrefixes {
		prefix = OtherPrefixes
	}
	for _, g := range []*Group{&s.All, group(s.types, k.Value.TypeName()), group(s.prefixes, prefix)} {
		g.Keys++
		g.Bytes += k.Bytes
		if k.ExpireAt != -1 {
			g.Volatile++
		}
	}
}

func group(all map[string]*Group, name string) *Group {
	g := all[name]
	if g == nil {
		g = &Group{Name: name}
		all[name] = g
	}
	return g
}

// Types and Prefixes return the groups, the largest first.
func (s *Summary) Types() []Group    { return sorted(s.types) }
func (s *Summary) Prefixes() []Group { return sorted(s.prefixes) }

func sorted(all map[string]*Group) []Group {
	list := make([]Group, 0, len(all))
	for _, g := range all {
		list = append(list, *g)
	}
	slices.SortFunc(list, func(a, b Group) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Name, b.Name)) })
	return list
}
