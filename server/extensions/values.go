package extensions

import (
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
	"github.com/vedette-ha/vedette/server/script"
)

// This file gives functions and modules access to custom-type values. Their changes are buffered and
// committed with MODULE APPLY when the call succeeds. A failed call therefore leaves the values
// unchanged, and replicas and the AOF receive the same commands that ran locally.

// Values tracks the custom-type values opened by the running code. It is ready for use once Host is
// set.
type Values struct {
	Host ValueHost

	opened []*customValue
	// index speeds up lookups in the opened slice once that has minIndexedValues entries.
	index         map[dbKey]*customValue
	pool          []*customValue // reused by later calls
	bytes         int            // total size of the buffered changes
	args          [][]byte       // reusable argument slice for MODULE APPLY
	lastValidType own.Type       // avoids revalidating the same type
	scratch       [64]byte       // backs the 9-byte type name and three numbers in args
}

// ValueHost is the interface that [Values] needs from the server.
type ValueHost interface {
	// RefusalOfKey returns an error if the running code may not read key, or modify it if writes is
	// set.
	RefusalOfKey(key []byte, writes bool) error
	// Apply runs a MODULE APPLY in a database.
	Apply(db int, argv [][]byte) error
	// Poll handles other clients if the code has been running for long. An error means that the server
	// is shutting down.
	Poll() error
}

const (
	minIndexedValues = 8  // below this count, lookups use a linear search
	maxPooledValues  = 16 // customValues retained between calls
	// maxPendingBytes limits the uncommitted changes of one call.
	maxPendingBytes = 256 << 20
	// valueOverhead is the approximate memory cost of an open value, in bytes.
	valueOverhead = 256
	// maxFieldsPerApply limits the fields in one MODULE APPLY. It is also the number of fields applied
	// between calls to ValueHost.Poll.
	maxFieldsPerApply = 4096
)

type dbKey struct {
	db  int
	key string
}

// customValue implements script.Value.
type customValue struct {
	owner    *Values
	db       *keyspace.DB
	dbIndex  int
	key      []byte
	typ      own.Type
	draft    own.Draft
	mayWrite bool // write permission has already been checked
}

var (
	errInvalidType    = resp.Errorf("ERR invalid type: its name must be nine letters, digits, '-' or '_' and must not be a built-in type, and its version must be 0 to 1023")
	errTooManyChanges = resp.Errorf("ERR a call must not buffer more than 256 MB of changes between write commands")
)

// Open opens the custom-type value at key in ctx's database.
func (o *Values) Open(ctx *command.Ctx, key []byte, t script.Type) (script.Value, error) {
	typ := own.Type(t)
	if typ != o.lastValidType {
		if !typ.Valid() {
			return nil, errInvalidType
		}
		o.lastValidType = typ
	}
	if v := o.find(ctx.DBIndex, key); v != nil {
		if v.typ.Name != typ.Name {
			return nil, resp.ErrWrongType
		}
		v.typ = typ
		return v, nil
	}
	if err := o.Host.RefusalOfKey(key, false); err != nil {
		return nil, err
	}
	e, ok, err := ctx.ReadKind(key, keyspace.Own)
	if err != nil {
		return nil, err
	}
	if ok {
		stored := own.ViewOf(e.Value())
		if !stored.Is(typ.Name) {
			return nil, resp.ErrWrongType
		}
		if stored.Version() > typ.Version {
			return nil, resp.Errorf("ERR the value has version %d of type %s, but this code supports only up to version %d", stored.Version(), typ.Name, typ.Version)
		}
	}
	return o.open(ctx, key, typ), nil
}

func (o *Values) find(db int, key []byte) *customValue {
	if o.index != nil {
		return o.index[dbKey{db, string(key)}]
	}
	for _, v := range o.opened {
		if v.dbIndex == db && string(v.key) == string(key) {
			return v
		}
	}
	return nil
}

func (o *Values) open(ctx *command.Ctx, key []byte, typ own.Type) *customValue {
	var v *customValue
	if last := len(o.pool) - 1; last >= 0 {
		v, o.pool = o.pool[last], o.pool[:last]
	} else {
		v = new(customValue)
	}
	v.owner, v.db, v.dbIndex, v.key, v.typ, v.mayWrite = o, ctx.DB, ctx.DBIndex, append(v.key[:0], key...), typ, false
	o.opened = append(o.opened, v)
	o.bytes += valueOverhead + len(key)
	if len(o.opened) == minIndexedValues {
		o.index = make(map[dbKey]*customValue)
		for _, v := range o.opened {
			o.index[dbKey{v.dbIndex, string(v.key)}] = v
		}
	} else if o.index != nil {
		o.index[dbKey{v.dbIndex, string(key)}] = v
	}
	return v
}

// Forget closes all open values and discards their uncommitted changes.
func (o *Values) Forget() {
	if len(o.opened) == 0 {
		return
	}
	for _, v := range o.opened {
		if v.draft.Reset(); len(o.pool) < maxPooledValues && cap(v.key) <= valueOverhead {
			o.pool = append(o.pool, v)
		}
	}
	clear(o.opened)
	o.opened, o.index, o.bytes = o.opened[:0], nil, 0
}

// view returns the value as stored in the keyspace, without the buffered changes.
func (v *customValue) view() own.View {
	e, ok := v.db.Peek(v.key)
	if ok && e.Kind() == keyspace.Own {
		if stored := own.ViewOf(e.Value()); stored.Is(v.typ.Name) {
			return stored
		}
	}
	return own.View{}
}

func (v *customValue) Version() int {
	if stored := v.view(); stored.There() && len(v.draft.Changes()) == 0 {
		return stored.Version()
	}
	return v.typ.Version
}

func (v *customValue) Len() int { return v.draft.Len(v.view()) }

func (v *customValue) Get(field []byte) (data []byte, ok bool) { return v.draft.Get(v.view(), field) }

func (v *customValue) Scan(cursor uint64, visit func(field, data []byte)) (next uint64) {
	return v.draft.Scan(v.view(), cursor, visit)
}

func (v *customValue) Put(field, data []byte) error {
	return v.change(func() { v.draft.Put(field, data) }, len(field)+len(data))
}

func (v *customValue) Del(field []byte) (ok bool, err error) {
	if _, ok = v.Get(field); !ok {
		return false, v.checkWritable()
	}
	return true, v.change(func() { v.draft.Delete(field) }, len(field))
}

func (v *customValue) change(stage func(), size int) error {
	if err := v.checkWritable(); err != nil {
		return err
	}
	o := v.owner
	if o.bytes+size > maxPendingBytes {
		return errTooManyChanges
	}
	before := v.draft.Bytes()
	stage()
	o.bytes += v.draft.Bytes() - before
	return nil
}

// checkWritable returns an error if the running code may not modify v.
func (v *customValue) checkWritable() error {
	if v.mayWrite {
		return nil
	}
	err := v.owner.Host.RefusalOfKey(v.key, true)
	v.mayWrite = err == nil
	return err
}

// CarryOut commits the buffered changes. If another command has stored a different type under one of
// the modified keys, it fails without applying any.
func (o *Values) CarryOut() error {
	if len(o.opened) == 0 {
		return nil
	}
	for _, v := range o.opened {
		if _, ok := v.db.Peek(v.key); ok && len(v.draft.Changes()) > 0 && !v.view().There() {
			return resp.ErrWrongType
		}
	}
	done := 0 // fields applied since the last poll
	for _, v := range o.opened {
		all := v.draft.Changes()
		if len(all) == 0 {
			continue
		}
		// With several batches, apply field deletions last: a value that is empty between batches would
		// be deleted and lose its TTL.
		if len(all) > maxFieldsPerApply {
			slices.SortStableFunc(all, func(a, b own.Pending) int { return bit.Of(a.Goes) - bit.Of(b.Goes) })
		}
		for len(all) > 0 {
			n := min(maxFieldsPerApply, len(all))
			if err := o.apply(v, all[:n]); err != nil {
				return err
			}
			all = all[n:]
			if done += n; done >= maxFieldsPerApply {
				done = 0
				if err := o.Host.Poll(); err != nil {
					return err // shutting down; the partial changes are never acknowledged
				}
			}
		}
		o.bytes -= v.draft.Bytes()
		v.draft.Reset()
	}
	return nil
}

// apply commits a batch of field changes with one MODULE APPLY.
func (o *Values) apply(v *customValue, all []own.Pending) error {
	puts := 0
	for i := range all {
		puts += bit.Of(!all[i].Goes)
	}
	name := append(o.scratch[:0], v.typ.Name...)
	version := strconv.AppendInt(name[len(name):], int64(v.typ.Version), 10)
	count := strconv.AppendInt(version[len(version):], int64(puts), 10)
	argv := append(o.args[:0], argModule, argApply, v.key, name, version, count)
	for i := range all {
		if !all[i].Goes {
			argv = append(argv, all[i].Field, all[i].Data)
		}
	}
	argv = append(argv, strconv.AppendInt(count[len(count):], int64(len(all)-puts), 10))
	for i := range all {
		if all[i].Goes {
			argv = append(argv, all[i].Field)
		}
	}
	err := o.Host.Apply(v.dbIndex, argv)
	clear(argv)
	if o.args = nil; cap(argv) <= valueOverhead {
		o.args = argv[:0]
	}
	return err
}

var argModule, argApply = []byte("MODULE"), []byte("APPLY")
