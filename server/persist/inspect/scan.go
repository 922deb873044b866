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

// Key is what an RDB file holds of one key.
type Key struct {
	*rdb.Record
	Bytes    int64 // it takes in the file
	Elements int64 // of a string: its length
}

// Progress is called now and then with how many bytes have been read, and how many there are. It may be
// nil.
type Progress func(done, size int64)

// pace keeps a Progress from being told too often.
type pace struct {
	tell Progress
	size int64
	told time.Time
}

const progressEvery = 100 * time.Millisecond

func newPace(tell Progress, size int64) *pace { return &pace{tell, size, time.Now()} }

func (p *pace) at(done int64) {
	if p.tell != nil && time.Since(p.told) > progressEvery {
		p.told = time.Now()
		p.tell(done, p.size)
	}
}

// Scan reads an RDB file and gives each key to each. Something may follow the snapshot, as in
// an append-only file.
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
	pace := newPace(progress, info.Size())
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
		pace.at(in.Offset())
	}
}

// elements counts what a value holds.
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
	case v.Packed != nil: // the first number, or the second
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

// Entry is a key among the largest.
type Entry struct {
	DB       int
	Key      string
	Kind     rdb.Kind
	Bytes    int64
	Elements int64
	ExpireAt int64  // Unix ms; -1 never
	Type     string // what TYPE answers
}

// Largest keeps the keys that take most.
type Largest struct {
	N    int
	keys []Entry // unsorted, up to 2N
}

// Add takes note of a key.
func (l *Largest) Add(k Key) {
	if len(l.keys) >= 2*l.N {
		l.trim()
	}
	if len(l.keys) >= l.N && k.Bytes <= l.keys[l.N-1].Bytes && len(l.keys) == l.N {
		return
	}
	l.keys = append(l.keys, Entry{k.DB, string(k.Key), k.Value.Kind, k.Bytes, k.Elements, k.ExpireAt, k.Value.TypeName()})
}

func (l *Largest) trim() {
	slices.SortFunc(l.keys, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.DB, b.DB), strings.Compare(a.Key, b.Key))
	})
	l.keys = l.keys[:min(len(l.keys), l.N)]
}

// Keys returns them, the largest first.
func (l *Largest) Keys() []Entry {
	l.trim()
	return l.keys
}

// Group is the keys that have something in common.
type Group struct {
	Name                  string
	Keys, Volatile, Bytes int64
}

// Summary counts keys and bytes by type and by prefix: what comes before the first
// separator.
type Summary struct {
	Separator string
	All       Group
	types     map[string]*Group
	prefixes  map[string]*Group
}

const (
	// prefixesMax bounds how many prefixes are counted apart; the others are one.
	prefixesMax = 100_000
	// NoPrefix and OtherPrefixes stand for keys without a separator, and for too many prefixes.
	NoPrefix, OtherPrefixes = "(none)", "(others)"
)

// Add takes note of a key.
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
	if s.prefixes[prefix] == nil && len(s.prefixes) >= prefixesMax {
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
