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

// Code that clients brought reads and changes values of its own types here. What it changes is
// collected, and carried out by MODULE APPLY once it has ended well: so a call that fails has
// changed nothing, and replicas and files get the commands that were run.

// Values are the values that the code which runs has opened. The zero value with a Host has none.
type Values struct {
	Host ValueHost

	opened []*ownValue
	index  map[ownPlace]*ownValue // of opened, from ownIndexed on
	spare  []*ownValue            // for the next calls
	bytes  int                    // of all changes
	words  [][]byte               // of MODULE APPLY
	valid  own.Type               // the last that was opened
	text   [64]byte               // of some of the words: a name of nine letters, and three numbers
}

// ValueHost is the server as [Values] see it, while code runs.
type ValueHost interface {
	// RefusalOfKey is why the code may not read a key, or change it.
	RefusalOfKey(key []byte, writes bool) error
	// Apply runs a MODULE APPLY in a database.
	Apply(db int, words [][]byte) error
	// Poll lets others speak if the code has run for long. An error says that the server ends.
	Poll() error
}

const (
	ownIndexed = 8  // values are found by looking at each, as long as they are fewer
	ownSpared  = 16 // values are kept between calls
	// ownRoom is how much a call may change before it is carried out, in bytes.
	ownRoom = 256 << 20
	// ownValueBytes is about what a value takes that is open.
	ownValueBytes = 256
	// applied is how many fields one command changes at most: others may speak after that many.
	applied = 4096
)

type ownPlace struct {
	db  int
	key string
}

// ownValue is a value as code sees it: script.Value.
type ownValue struct {
	of       *Values
	db       *keyspace.DB
	index    int // of db
	key      []byte
	typ      own.Type
	draft    own.Draft
	mayWrite bool // has been checked
}

var (
	errOwnType = resp.Errorf("ERR invalid type: its name must have nine letters, digits, '-' and '_', and be none of the server's, and its version must be 0 to 1023")
	errOwnRoom = resp.Errorf("ERR a call must not change more than 256 MB before it writes by another command")
)

// Open opens a value for code whose commands run with ctx.
func (o *Values) Open(ctx *command.Ctx, key []byte, t script.Type) (script.Value, error) {
	typ := own.Type(t)
	if typ != o.valid {
		if !typ.Valid() {
			return nil, errOwnType
		}
		o.valid = typ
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
	e, there, err := ctx.ReadKind(key, keyspace.Own)
	if err != nil {
		return nil, err
	}
	if there {
		is := own.ViewOf(e.Value())
		if !is.Is(typ.Name) {
			return nil, resp.ErrWrongType
		}
		if is.Version() > typ.Version {
			return nil, resp.Errorf("ERR the value is of version %d of the type %s, and this code knows %d", is.Version(), typ.Name, typ.Version)
		}
	}
	return o.open(ctx, key, typ), nil
}

func (o *Values) find(db int, key []byte) *ownValue {
	if o.index != nil {
		return o.index[ownPlace{db, string(key)}]
	}
	for _, v := range o.opened {
		if v.index == db && string(v.key) == string(key) {
			return v
		}
	}
	return nil
}

func (o *Values) open(ctx *command.Ctx, key []byte, typ own.Type) *ownValue {
	var v *ownValue
	if last := len(o.spare) - 1; last >= 0 {
		v, o.spare = o.spare[last], o.spare[:last]
	} else {
		v = new(ownValue)
	}
	v.of, v.db, v.index, v.key, v.typ, v.mayWrite = o, ctx.DB, ctx.DBIndex, append(v.key[:0], key...), typ, false
	o.opened = append(o.opened, v)
	o.bytes += ownValueBytes + len(key)
	if len(o.opened) == ownIndexed {
		o.index = make(map[ownPlace]*ownValue)
		for _, v := range o.opened {
			o.index[ownPlace{v.index, string(v.key)}] = v
		}
	} else if o.index != nil {
		o.index[ownPlace{v.index, string(key)}] = v
	}
	return v
}

// Forget ends the use of all values; what has not been carried out comes to nothing.
func (o *Values) Forget() {
	if len(o.opened) == 0 {
		return
	}
	for _, v := range o.opened {
		if v.draft.Reset(); len(o.spare) < ownSpared && cap(v.key) <= ownValueBytes {
			o.spare = append(o.spare, v)
		}
	}
	clear(o.opened)
	o.opened, o.index, o.bytes = o.opened[:0], nil, 0
}

// view is what is stored now.
func (v *ownValue) view() own.View {
	e, there := v.db.Peek(v.key)
	if there && e.Kind() == keyspace.Own {
		if now := own.ViewOf(e.Value()); now.Is(v.typ.Name) {
			return now
		}
	}
	return own.View{}
}

func (v *ownValue) Version() int {
	if now := v.view(); now.There() && len(v.draft.Changes()) == 0 {
		return now.Version()
	}
	return v.typ.Version
}

func (v *ownValue) Len() int { return v.draft.Len(v.view()) }

func (v *ownValue) Get(field []byte) (data []byte, there bool) { return v.draft.Get(v.view(), field) }

func (v *ownValue) Scan(cursor uint64, visit func(field, data []byte)) (next uint64) {
	return v.draft.Scan(v.view(), cursor, visit)
}

func (v *ownValue) Put(field, data []byte) error {
	return v.change(func() { v.draft.Put(field, data) }, len(field)+len(data))
}

func (v *ownValue) Del(field []byte) (there bool, err error) {
	if _, there = v.Get(field); !there {
		return false, v.refusal()
	}
	return true, v.change(func() { v.draft.Delete(field) }, len(field))
}

func (v *ownValue) change(note func(), size int) error {
	if err := v.refusal(); err != nil {
		return err
	}
	o := v.of
	if o.bytes+size > ownRoom {
		return errOwnRoom
	}
	before := v.draft.Bytes()
	note()
	o.bytes += v.draft.Bytes() - before
	return nil
}

// refusal is why the code may not change the value.
func (v *ownValue) refusal() error {
	if v.mayWrite {
		return nil
	}
	err := v.of.Host.RefusalOfKey(v.key, true)
	v.mayWrite = err == nil
	return err
}

// CarryOut does what has been collected. If another command has put something else under one of the
// keys, nothing of it is done.
func (o *Values) CarryOut() error {
	if len(o.opened) == 0 {
		return nil
	}
	for _, v := range o.opened {
		if _, there := v.db.Peek(v.key); there && len(v.draft.Changes()) > 0 && !v.view().There() {
			return resp.ErrWrongType
		}
	}
	done := 0 // fields, since others could speak
	for _, v := range o.opened {
		all := v.draft.Changes()
		if len(all) == 0 {
			continue
		}
		if len(all) > applied { // the value must not be gone for a moment, with its time to live
			slices.SortStableFunc(all, func(a, b own.Pending) int { return bit.Of(a.Goes) - bit.Of(b.Goes) })
		}
		for len(all) > 0 {
			n := min(applied, len(all))
			if err := o.apply(v, all[:n]); err != nil {
				return err
			}
			all = all[n:]
			if done += n; done >= applied {
				done = 0
				if err := o.Host.Poll(); err != nil {
					return err // the server ends, and nobody hears of what was done
				}
			}
		}
		o.bytes -= v.draft.Bytes()
		v.draft.Reset()
	}
	return nil
}

// apply changes some fields of a value by MODULE APPLY.
func (o *Values) apply(v *ownValue, all []own.Pending) error {
	puts := 0
	for i := range all {
		puts += bit.Of(!all[i].Goes)
	}
	name := append(o.text[:0], v.typ.Name...)
	version := strconv.AppendInt(name[len(name):], int64(v.typ.Version), 10)
	count := strconv.AppendInt(version[len(version):], int64(puts), 10)
	words := append(o.words[:0], wordModule, wordApply, v.key, name, version, count)
	for i := range all {
		if !all[i].Goes {
			words = append(words, all[i].Field, all[i].Data)
		}
	}
	words = append(words, strconv.AppendInt(count[len(count):], int64(len(all)-puts), 10))
	for i := range all {
		if all[i].Goes {
			words = append(words, all[i].Field)
		}
	}
	err := o.Host.Apply(v.index, words)
	clear(words)
	if o.words = nil; cap(words) <= ownValueBytes {
		o.words = words[:0]
	}
	return err
}

var wordModule, wordApply = []byte("MODULE"), []byte("APPLY")
