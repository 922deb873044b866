// Package searchaux converts what the search module of Redis stores in an RDB file, its index definitions
// and dictionaries, to the commands that create them. The indexes themselves are rebuilt from the keys.
//
// The layout is known for versions 24 and 25 (Redis 8.0 to 8.4). Other versions are read as far as they
// match it: each part carries its type, so a mismatch is detected. Whatever is not carried over is reported.
package searchaux

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Convert returns the commands, in RESP, for the auxiliary data of any module, and describes what they omit.
func Convert(a *rdb.ModuleAux) (commands [][]byte, dropped []string) {
	var out output
	switch {
	case a.Empty():
	case a.Name == "ft_index0":
		out.indexes(a)
	case a.Name == "scdtype00":
		out.dictionaries(a)
	default:
		out.dropf("the auxiliary data of the module type %s", a.Name)
	}
	return out.commands, out.dropped
}

type output struct {
	commands [][]byte
	dropped  []string
}

func (o *output) command(words ...string) {
	o.commands = append(o.commands, resp.AppendCommandString(nil, words...))
}

func (o *output) dropf(format string, args ...any) {
	o.dropped = append(o.dropped, fmt.Sprintf(format, args...))
}

// indexes converts all definitions. Nothing marks the end of one, so after a definition that cannot be read it
// looks for the next position at which one can.
func (o *output) indexes(a *rdb.ModuleAux) {
	r := reader{parts: a.Parts}
	count, found := r.uint(), uint64(0)
	for rest, aligned := r.parts, true; len(rest) > 0; {
		ix := index{reader: reader{parts: rest}, version: a.Version}
		if ix.read(); !ix.bad {
			o.commands, o.dropped = append(o.commands, ix.commands...), append(o.dropped, ix.dropped...)
			rest, aligned = ix.parts, true
			found++
			continue
		}
		if aligned && len(ix.words) > 0 {
			o.dropf("the search index %.64q, whose definition (layout version %d) cannot be read. Create it again with FT.CREATE", ix.name, a.Version)
		} else if aligned {
			o.dropf("unknown settings of search indexes (layout version %d). Compare FT.INFO with the source", a.Version)
		}
		rest, aligned = rest[1:], false
	}
	if found < count {
		o.dropf("%d of %d search indexes. Compare FT._LIST with the source", count-found, count)
	}
}

// dictionaryChunk is how many words one command adds.
const dictionaryChunk = 1000

// dictionaries converts the dictionaries of FT.DICTADD: each has a name, and words with a score.
func (o *output) dictionaries(a *rdb.ModuleAux) {
	r := reader{parts: a.Parts}
	for range r.count() {
		words := []string{"FT.DICTADD", r.text()}
		for n := r.count(); n > 0 && !r.bad; n-- {
			words = append(words, r.text())
			if r.float(); n == 1 || len(words) == dictionaryChunk {
				o.command(words...)
				words = words[:2]
			}
		}
	}
	if r.bad || len(r.parts) > 0 {
		o.commands = nil
		o.dropf("the search dictionaries, whose layout (version %d) cannot be read. Add them again with FT.DICTADD", a.Version)
	}
}

// reader takes parts one by one. After a part of the wrong type it is bad, and returns zeros.
type reader struct {
	parts []rdb.ModulePart
	bad   bool
}

func (r *reader) next(code byte) (p rdb.ModulePart) {
	if r.bad = r.bad || len(r.parts) == 0; r.bad {
		return p
	}
	have := r.parts[0].Code
	if r.bad = have != code && (have != rdb.ModuleSigned || code != rdb.ModuleUint); !r.bad {
		p, r.parts = r.parts[0], r.parts[1:]
	}
	return p
}

// uint takes an integer. Redis marks signed ones as unsigned, too.
func (r *reader) uint() uint64   { return r.next(rdb.ModuleUint).Int }
func (r *reader) number() string { return strconv.FormatUint(r.uint(), 10) }
func (r *reader) float() string {
	return strconv.FormatFloat(r.next(rdb.ModuleDouble).Float, 'g', -1, 64)
}
func (r *reader) raw() string { return string(r.next(rdb.ModuleString).String) }

// text takes a string that ends in a zero byte.
func (r *reader) text() string {
	s, ok := bytes.CutSuffix(r.next(rdb.ModuleString).String, []byte{0})
	r.bad = r.bad || !ok
	return string(s)
}

// count takes the number of items that follow.
func (r *reader) count() int {
	n := r.uint()
	if n > uint64(len(r.parts)) {
		r.bad = true
		return 0
	}
	return int(n)
}

// list takes a count and as many strings.
func (r *reader) list(item func() string) (all []string) {
	for n := r.count(); n > 0 && !r.bad; n-- {
		all = append(all, item())
	}
	return all
}

// optional takes 0, or 1 and a text.
func (r *reader) optional() (string, bool) {
	if r.oneOf("", "set") == "" {
		return "", false
	}
	return r.text(), true
}

// oneOf takes an index into names.
func (r *reader) oneOf(names ...string) string {
	n := r.uint()
	if n >= uint64(len(names)) {
		r.bad = true
		return ""
	}
	return names[n]
}
