package loader

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// insertRun is a sequence of commands that add elements to one collection, as an AOF rewrite emits
// them. The resulting value is prebuilt on another goroutine, assuming that the key is new. The
// commands are executed instead if the key already exists.
type insertRun struct {
	from, to int // range in replay.cmds
	kind     rdb.Kind
	value    keyspace.Value // prebuilt value; if Object is nil, the commands must run
	elements int            // a hash's field-value pair counts as one
}

// minRunArgs is the minimum argument count of the command that starts an insertRun.
const minRunArgs = 2 + minDeferredElements

// trackRun starts or extends an insertRun with the last command, if it qualifies.
func (r *replay) trackRun() {
	at := len(r.cmds) - 1
	args := r.command(at)
	kind, ok := runKind(args)
	if !ok {
		return
	}
	if last := len(r.runs) - 1; last >= 0 {
		if f := &r.runs[last]; f.to == at && f.kind == kind && bytes.Equal(r.command(f.from)[1], args[1]) {
			f.to++
			return
		}
	}
	if len(args) >= minRunArgs {
		r.runs = append(r.runs, insertRun{from: at, to: at + 1, kind: kind})
	}
}

// command returns the arguments of command i.
func (r *replay) command(i int) [][]byte {
	c := r.cmds[i]
	return r.args[c.from:c.to:c.to]
}

// runKind returns the kind of collection that a command adds elements to. ok is false for any other
// command.
func runKind(args [][]byte) (kind rdb.Kind, ok bool) {
	if len(args) < 3 {
		return 0, false
	}
	is := func(name string) bool { return len(args[0]) == len(name) && bytes.EqualFold(args[0], []byte(name)) }
	paired := len(args)%2 == 0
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

// runRDBType returns the RDB type that stores a collection of the given kind as a plain sequence of
// elements.
func runRDBType(kind rdb.Kind) rdb.Type {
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

// buildRuns prebuilds the value of each run. Small collections, and runs with duplicate elements or
// command options, are left to normal execution.
func (r *replay) buildRuns(limits *codec.Limits) {
	var elements [][]byte
	var scores []float64
	for i := range r.runs {
		f := &r.runs[i]
		elements, scores = r.gather(f, elements[:0], scores[:0])
		n := len(elements)
		if n == 0 || f.kind == rdb.KindSet && n > limits.SetMaxIntset && n <= limits.SetMaxEntries {
			continue // at this size, SADD may produce a listpack but RDB loading never does
		}
		v := rdb.Value{Kind: f.kind, Type: runRDBType(f.kind), Elements: elements, Scores: scores}
		if built, err := codec.Read(&v, limits); err == nil && built.Object != nil {
			f.value, f.elements = built, n
			if f.kind == rdb.KindHash {
				f.elements /= 2
			}
		}
	}
	clear(elements)
}

// gather appends the elements that f's commands add, and their scores for a sorted set. Sorted sets are
// reversed, because the AOF has the highest scores last and descending order builds fastest. It returns
// nil if a score is not a number.
func (r *replay) gather(f *insertRun, elements [][]byte, scores []float64) ([][]byte, []float64) {
	for i := f.from; i < f.to; i++ {
		args := r.command(i)[2:]
		if f.kind != rdb.KindZSet {
			elements = append(elements, args...)
			continue
		}
		for j := 0; j < len(args); j += 2 {
			score, ok := resp.ParseFloat(args[j])
			if !ok {
				return nil, nil // a ZADD option or an invalid score
			}
			scores = append(scores, score)
			elements = append(elements, args[j+1])
		}
	}
	if f.kind == rdb.KindZSet {
		slices.Reverse(elements)
		slices.Reverse(scores)
	}
	return elements, scores
}

// storeRun stores the prebuilt value of the run that starts at command i and returns the index after
// the run. It returns i if the commands must be executed instead.
func (l *Load) storeRun(r *replay, i int) (next int, err error) {
	for r.nextRun < len(r.runs) && r.runs[r.nextRun].from < i {
		r.nextRun++
	}
	if r.nextRun == len(r.runs) || r.runs[r.nextRun].from != i || r.runs[r.nextRun].value.Object == nil {
		return i, nil
	}
	f := &r.runs[r.nextRun]
	added, err := l.player.Selected().Insert(r.command(i)[1], f.value, keyspace.SetOpt{ExpireAt: keyspace.NoExpire})
	if err != nil || !added {
		return i, err
	}
	l.player.Spared(f.to-i, f.elements)
	return f.to, nil
}
