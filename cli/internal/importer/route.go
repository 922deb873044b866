package importer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Each shard of a target has its own checkpoint, and no batch is atomic across shards. After an interruption, the
// streams therefore resume from the oldest checkpoint, and each shard skips what its own covers.

// oldestCheckpoint returns the checkpoint from which all masters can continue.
func oldestCheckpoint(id string, all targets) (at checkpoint, ok bool) {
	at, ok = parseMarker(id, all[0].marker)
	for _, t := range all[1:] {
		own, valid := parseMarker(id, t.marker)
		if !ok || !valid || own.layout != at.layout || len(own.shards) != len(at.shards) {
			return at, false
		}
		for i, p := range own.shards {
			if p.offset < at.shards[i].offset {
				at.shards[i] = p
			}
		}
	}
	return at, ok
}

// router divides the source's streams into one batch for each master of the target.
type router struct {
	source  shards
	targets targets
	keys    *migration.KeyFinder
	at      checkpoint   // the end of what has been routed
	has     []checkpoint // by master: what it has, with its batch
	batches [][]byte
	size    int // of the commands in the batches
	db      int // selected at the end of an unsharded target's batch, or -1
}

// newRouter returns a router for streams that continue from at.
func newRouter(id string, source shards, all targets, at checkpoint) (*router, error) {
	r := &router{source: source, targets: all, keys: migration.NewKeyFinder(), at: checkpoint{at.layout, slices.Clone(at.shards)}}
	for _, t := range all {
		own, _ := parseMarker(id, t.marker) // the caller has checked or written it
		for i, p := range own.shards {
			if p.offset > at.shards[i].offset && p.replID != at.shards[i].replID {
				return nil, staleCopy{reason: "a shard of the target may have writes that the source has lost in a failover"}
			}
		}
		r.has = append(r.has, own)
	}
	r.reset()
	return r, nil
}

// reset starts the next batches.
func (r *router) reset() { r.batches, r.size, r.db = make([][]byte, len(r.targets)), 0, -1 }

// add routes the next part of a stream.
func (r *router) add(e entry) (err error) {
	p := &r.at.shards[e.shard]
	if r.targets.sharded() {
		err = r.divide(e, *p)
	} else {
		err = r.merge(e, *p)
	}
	p.offset, p.db, r.size = p.offset+int64(e.size), e.db, r.size+len(e.commands)
	for _, own := range r.has {
		for i, p := range r.at.shards {
			if own.shards[i].offset <= p.offset {
				own.shards[i] = p
			}
		}
	}
	return err
}

// merge appends e, which begins at p, to the only batch.
func (r *router) merge(e entry, p position) (err error) {
	if own := r.source[e.shard].slots; own != nil {
		e.commands, err = ownCommands(e.commands, own, e.shard == 0)
	}
	if r.db < 0 || r.db != p.db && len(e.commands) > 0 {
		r.batches[0], r.db = appendSelect(r.batches[0], p.db), p.db
	}
	if len(e.commands) > 0 {
		r.batches[0], r.db = append(r.batches[0], e.commands...), e.db
	}
	return err
}

// divide appends each command of e, which begins at p, to the batches of the shards that it concerns.
func (r *router) divide(e entry, p position) error {
	var parser resp.Parser
	emit := func(to int, args [][]byte) {
		if r.has[to].shards[e.shard].offset < p.offset {
			r.batches[to] = resp.AppendCommand(r.batches[to], args...)
		}
	}
	for stream := e.commands; len(stream) > 0; {
		args, n, err := parser.Next(stream, streamLimits())
		if err != nil || n == 0 {
			return cmp.Or(err, errors.New("truncated command"))
		}
		stream, p.offset = stream[n:], p.offset+int64(n)
		keep := len(args) > 0
		if own := r.source[e.shard].slots; keep && own != nil {
			keep, err = admit(args, own, e.shard == 0)
		}
		if keep && err == nil {
			err = r.route(args, &p.db, emit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// route passes a command, or its parts, to emit. *db is the selected database.
func (r *router) route(args [][]byte, db *int, emit func(to int, args [][]byte)) error {
	name, keys, step := strings.ToUpper(string(args[0])), r.keys.Keys(args), 1
	switch name {
	case "SELECT":
		*db = int(info.Int(string(args[len(args)-1]), 0))
		return nil
	case "MULTI", "EXEC", "PING", "PUBLISH", "SPUBLISH", "REPLCONF":
		return nil
	case "MOVE", "SWAPDB":
		return errOtherDatabase("has executed " + name)
	case "MSET", "MSETNX": // which is replicated only if it has succeeded
		step = 2
	case "JSON.MSET", "TS.MADD":
		step = 3
	}
	switch {
	case *db != 0 && name == "FLUSHDB":
	case *db != 0 && len(keys) > 0:
		return errKeyInDatabase(keys[0], *db)
	case len(keys) == 0:
		for to := range r.targets {
			emit(to, args)
		}
	case !migration.CrossSlot(keys):
		emit(r.targets.owner(keys[0]), args)
	case step > 1, name == "DEL", name == "UNLINK":
		for part := range slices.Chunk(args[1:], step) {
			emit(r.targets.owner(part[0]), append([][]byte{[]byte(strings.TrimSuffix(name, "NX"))}, part...))
		}
	default:
		return refusef("the source has executed %s on keys of different slots (%.64q), which a sharded target cannot. "+
			"Give them a common hash tag, and resume with vedette migrate run", name, keys[:min(len(keys), 4)])
	}
	return nil
}

func errOtherDatabase(what string) error {
	return refusef("the source %s, and a sharded target has only database 0", what)
}

func errKeyInDatabase(key []byte, db int) error {
	return errOtherDatabase(fmt.Sprintf("has the key %.64q in database %d", key, db))
}
