package keyspace

import "slices"

// Kind is the type of a value, as reported by TYPE.
type Kind uint8

// Value kinds. Zero means no value. The cell header can encode 31 kinds.
const (
	String Kind = iota + 1
	List
	Set
	ZSet
	Hash
	Stream
	JSON
	Bloom
	Cuckoo
	Counts // a count-min sketch
	Top    // a Top-K sketch
	Digest // a t-digest
	Series // a time series
	Vectors
	Suggestions // an autocomplete dictionary
	Own         // a client-defined custom type; see [Entry.TypeName]
	Array       // a sparse array of strings
)

// OwnName is the length of a custom type's name, which the RDB format fixes.
const OwnName = 9

// IsType reports whether name is the name of a built-in type.
func IsType(name string) bool { return slices.Contains(kindNames[:], name) }

// String returns the name TYPE replies with; "none" for zero.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "none"
}

var kindNames = [...]string{
	0: "none", String: "string", List: "list", Set: "set", ZSet: "zset", Hash: "hash", Stream: "stream",
	JSON: "ReJSON-RL", Bloom: "MBbloom--", Cuckoo: "MBbloomCF", Counts: "CMSk-TYPE", Top: "TopK-TYPE", Digest: "TDIS-TYPE",
	Series: "TSDB-TYPE", Vectors: "vectorset", Suggestions: "trietype0",
	Own: "module", Array: "array",
}

// Encoding is the representation of a value, as reported by OBJECT ENCODING. For strings it is only a
// label: all strings are stored as bytes.
type Encoding uint8

// The encodings of values.
const (
	Raw Encoding = iota
	Int
	Embstr
	Listpack
	Quicklist
	Intset
	Hashtable
	Skiplist
	StreamTree
	ListpackEx // a small hash with field TTLs
	SlicedArray
)

// String returns the name OBJECT ENCODING replies with.
func (e Encoding) String() string {
	if int(e) < len(encodingNames) {
		return encodingNames[e]
	}
	return "unknown"
}

var encodingNames = [...]string{
	Raw: "raw", Int: "int", Embstr: "embstr", Listpack: "listpack", Quicklist: "quicklist",
	Intset: "intset", Hashtable: "hashtable", Skiplist: "skiplist", StreamTree: "stream",
	ListpackEx: "listpackex", SlicedArray: "sliced-array",
}

// EmbstrMax is the length in bytes up to which a string is embstr, not raw.
const EmbstrMax = 44

// EncodingOf returns the encoding Redis gives a string that a client sets: Int
// for the canonical text of an int64, Embstr up to [EmbstrMax] bytes, else Raw.
// Commands that change a string in place make it Raw.
func EncodingOf(val []byte) Encoding {
	if isInt64(val) {
		return Int
	}
	if len(val) <= EmbstrMax {
		return Embstr
	}
	return Raw
}

// isInt64 reports whether b is what strconv.AppendInt would print for an int64:
// no sign but a minus, no leading zero, no "-0", in range.
func isInt64(b []byte) bool {
	const digitsMax = 19 // digits in math.MaxInt64
	neg := len(b) > 0 && b[0] == '-'
	if neg {
		b = b[1:]
	}
	if len(b) == 0 || len(b) > digitsMax {
		return false
	}
	if b[0] == '0' {
		return len(b) == 1 && !neg
	}
	var n uint64 // 19 digits cannot overflow a uint64
	for _, c := range b {
		if c < '0' || c > '9' {
			return false
		}
		n = n*10 + uint64(c-'0')
	}
	if neg {
		return n <= 1<<63
	}
	return n < 1<<63
}

// Object is a typed value on the Go heap, such as a collection too large to store as a blob in a cell.
// It is opaque to the keyspace.
type Object interface {
	Kind() Kind
	Encoding() Encoding
	// Len returns the number of elements.
	Len() int
	// MemoryUsage estimates the size in bytes by sampling the given number of elements; zero means all.
	MemoryUsage(samples int) int64
	// FreeEffort returns the approximate number of allocations in the value. Above [LazyFreeThreshold],
	// an asynchronous delete counts as a lazy free.
	FreeEffort() int
	// Freeze returns a copy-on-write snapshot of the value in constant time. The two Objects share all
	// nodes and copy a node before modifying it, so a write to one neither shows in the other nor races
	// with a goroutine reading it.
	Freeze() Object
}

// LazyFreeThreshold is the FreeEffort above which Redis frees in the background.
const LazyFreeThreshold = 64

// NoExpire is the ExpireAt of a key that does not expire.
const NoExpire int64 = -1

// Entry is a lightweight handle to a key and its value, valid until the next call that may modify the
// Space. The zero Entry refers to nothing.
type Entry struct {
	ds   *dataset
	cell cell
}

// Key returns the key. The result aliases the dataset and must not be modified.
func (e Entry) Key() []byte { return e.ds.arena.keyOf(e.cell, e.cell.layout()) }

// Kind returns the type of the value.
func (e Entry) Kind() Kind { return e.cell.kind() }

// TypeName returns the name that TYPE reports. For a custom type (kind Own), the name comes from the
// Object or from the first bytes of the blob.
func (e Entry) TypeName() string {
	if e.Kind() != Own {
		return e.Kind().String()
	}
	b, o := e.ds.arena.valueOf(e.cell, e.cell.layout())
	if o != nil {
		return o.(interface{ TypeName() string }).TypeName()
	}
	return string(b[:OwnName])
}

// Encoding returns how the value is represented.
func (e Entry) Encoding() Encoding { return e.cell.encoding() }

// ExpireAt returns when the key expires, in Unix milliseconds, or [NoExpire].
func (e Entry) ExpireAt() int64 { return e.cell.expireAt() }

// Bytes returns the value of a string or the blob of a small collection, or nil for an Object. The
// result aliases the dataset and must not be modified.
func (e Entry) Bytes() []byte {
	b, _ := e.ds.arena.valueOf(e.cell, e.cell.layout())
	return b
}

// Object returns the typed value, or nil if the value is bytes. To change it,
// get it with [DB.MutableObject].
func (e Entry) Object() Object {
	_, o := e.ds.arena.valueOf(e.cell, e.cell.layout())
	return o
}

// MutableObject is like [DB.MutableObject] but avoids a second lookup.
func (e Entry) MutableObject() (Object, bool) {
	a, l := &e.ds.arena, e.cell.layout()
	_, obj := a.valueOf(e.cell, l)
	if obj == nil {
		return nil, false
	}
	e.ds.preserve(e.cell)
	a.side.markStale(sideIndex(e.cell.inCellValue(l)))
	return obj, true
}

// Expired reports whether the key has expired.
func (e Entry) Expired() bool { return e.ds.expired(e.cell) }

// Hidden reports whether commands that list keys must skip the entry, because the expire policy treats
// it as missing, or its hash slot is being imported or has moved to another node.
func (e Entry) Hidden() bool { return e.ds.hidden(e.cell) || e.ds.slotStateOf(e.cell) != visible }

// IdleSeconds returns the time since the last access, as OBJECT IDLETIME does. It is meaningless in LFU
// mode (see [Access]).
func (e Entry) IdleSeconds() int64 { return e.ds.env.idleSeconds(e.cell.access()) }

// Freq returns the logarithmic access counter after decay, as OBJECT FREQ does. It is meaningful only
// in LFU mode.
func (e Entry) Freq() uint8 { return e.ds.env.frequency(e.cell.access()) }

// tableOverhead is the approximate hash table overhead per entry, in bytes.
const tableOverhead = 8

// MemoryUsage returns the size of the entry in bytes, including hash table overhead. For an Object,
// samples is the number of elements to sample; zero means all.
func (e Entry) MemoryUsage(samples int) int64 {
	l := e.cell.layout()
	n := int64(l.units())*unitBytes + tableOverhead
	if l.flags&hasExpire != 0 {
		n += tableOverhead
	}
	if l.flags&keyExternal != 0 {
		n += int64(cap(e.ds.arena.side.at(sideIndex(e.cell.inCellKey(l))).bytes))
	}
	if l.flags&valueExternal == 0 {
		return n
	}
	v := e.ds.arena.side.at(sideIndex(e.cell.inCellValue(l)))
	if v.object != nil {
		return n + v.object.MemoryUsage(samples)
	}
	return n + int64(cap(v.bytes))
}
