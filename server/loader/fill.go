package loader

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// fill is a run of commands that put elements into one collection, as a rewrite writes them. Their
// result for a key that does not exist is built in advance, on another goroutine. The commands only
// run if the key exists when their turn comes.
type fill struct {
	from, to int // commands of the batch
	kind     rdb.Kind
	value    keyspace.Value // the result; without an Object the commands have to run
	elements int            // a hash's fields with their values count once
}

// filledFrom is how many words the first command of a fill has at least.
const filledFrom = 2 + unbuiltFrom

// noteFill notes whether the last command begins a fill, or continues one.
func (r *replay) noteFill() {
	at := len(r.cmds) - 1
	words := r.command(at)
	kind, ok := fillKind(words)
	if !ok {
		return
	}
	if last := len(r.fills) - 1; last >= 0 {
		if f := &r.fills[last]; f.to == at && f.kind == kind && bytes.Equal(r.command(f.from)[1], words[1]) {
			f.to++
			return
		}
	}
	if len(words) >= filledFrom {
		r.fills = append(r.fills, fill{from: at, to: at + 1, kind: kind})
	}
}

// command returns the words of command i.
func (r *replay) command(i int) [][]byte {
	c := r.cmds[i]
	return r.words[c.from:c.to:c.to]
}

// fillKind returns what a command puts elements into; false if it does anything else.
func fillKind(words [][]byte) (kind rdb.Kind, ok bool) {
	if len(words) < 3 {
		return 0, false
	}
	is := func(name string) bool { return len(words[0]) == len(name) && bytes.EqualFold(words[0], []byte(name)) }
	paired := len(words)%2 == 0
	switch {
	case is("RPUSH"):
		return rdb.KindList, true
	case is("SADD"):
		return rdb.KindSet, true
	case paired && (is("HSET") || is("HMSET")):
		return rdb.KindHash, true
	case paired && is("ZADD"):
		return rdb.KindZSet, true
	}
	return 0, false
}

// fillType is how such elements lie in a snapshot.
func fillType(kind rdb.Kind) rdb.Type {
	switch kind {
	case rdb.KindList:
		return rdb.TypeList
	case rdb.KindSet:
		return rdb.TypeSet
	case rdb.KindHash:
		return rdb.TypeHash
	}
	return rdb.TypeZSet2
}

// buildFills builds the results of the fills. It leaves small collections to the commands, and those with an
// element that comes twice, or with options among the elements.
func (r *replay) buildFills(limits *codec.Limits) {
	var elements [][]byte
	var scores []float64
	for i := range r.fills {
		f := &r.fills[i]
		elements, scores = r.gather(f, elements[:0], scores[:0])
		n := len(elements)
		if n == 0 || f.kind == rdb.KindSet && n > limits.SetMaxIntset && n <= limits.SetMaxEntries {
			continue // a snapshot's set of this size is never packed, one that grows may be
		}
		v := rdb.Value{Kind: f.kind, Type: fillType(f.kind), Elements: elements, Scores: scores}
		if built, err := codec.Read(&v, limits); err == nil && built.Object != nil {
			f.value, f.elements = built, n
			if f.kind == rdb.KindHash {
				f.elements /= 2
			}
		}
	}
	clear(elements)
}

// gather appends the elements of a fill, and of a sorted set their scores: the last ones first,
// since the highest come last in the file. It returns none if a score is no number.
func (r *replay) gather(f *fill, elements [][]byte, scores []float64) ([][]byte, []float64) {
	for i := f.from; i < f.to; i++ {
		words := r.command(i)[2:]
		if f.kind != rdb.KindZSet {
			elements = append(elements, words...)
			continue
		}
		for j := 0; j < len(words); j += 2 {
			score, ok := resp.ParseFloat(words[j])
			if !ok {
				return nil, nil // an option, or an error
			}
			scores = append(scores, score)
			elements = append(elements, words[j+1])
		}
	}
	if f.kind == rdb.KindZSet {
		slices.Reverse(elements)
		slices.Reverse(scores)
	}
	return elements, scores
}

// takeFill stores what the fill that begins with command i has built, and returns the command
// behind it; i itself if the commands have to run.
func (l *Load) takeFill(r *replay, i int) (next int, err error) {
	for r.filled < len(r.fills) && r.fills[r.filled].from < i {
		r.filled++
	}
	if r.filled == len(r.fills) || r.fills[r.filled].from != i || r.fills[r.filled].value.Object == nil {
		return i, nil
	}
	f := &r.fills[r.filled]
	added, err := l.player.Selected().Insert(r.command(i)[1], f.value, keyspace.SetOpt{ExpireAt: keyspace.NoExpire})
	if err != nil || !added {
		return i, err
	}
	l.player.Spared(f.to-i, f.elements)
	return f.to, nil
}
