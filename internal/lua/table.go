package lua

import (
	"errors"
	"math"
	"math/bits"
)

// A Table is a Lua table. Its structure (an array part and a chained scatter table) and growth rules
// match Lua 5.1, because scripts and cjson's output depend on the iteration order and on the result of
// # for tables with holes.
//
// Its methods are raw: they ignore metamethods.
type Table struct {
	array    []Value // keys 1 to len(array); some may be nil
	nodes    []node  // hash part; its length is zero or a power of two
	free     int32   // all nodes at or above this index are in use
	iterNode int32   // index of the node most recently returned by iteration
	meta     *Table
	s        *State // for memory accounting
	mark     uint32 // number of the last memory-accounting pass that visited this table
	absent   uint8  // cache: bit e is set if this metatable has no metamethod for event e
	readOnly bool
}

type node struct {
	key, val Value
	next     int32  // index of the next node of the chain, plus one
	hash     uint32 // cached hash of a string key
}

// NewTable returns a table with the given capacities for its array and hash parts.
func (s *State) NewTable(array, hash int) *Table {
	t := &Table{s: s}
	s.charge(tableBytes + array*valueBytes + hash*nodeBytes)
	if array > 0 {
		t.array = make([]Value, array)
	}
	if hash > 0 {
		t.setNodes(hash)
	}
	return t
}

// Get returns t[key], or Nil if absent.
func (t *Table) Get(key Value) Value {
	if p := t.slot(key); p != nil {
		return *p
	}
	return Nil
}

// Set stores val under key, which must be neither nil nor NaN. A nil val removes the key.
func (t *Table) Set(key, val Value) {
	if key.isString() {
		t.setString(key, t.s.hashOf(key), val)
		return
	}
	p := t.slot(key)
	if p == nil {
		if val.IsNil() {
			return
		}
		p = t.insert(key, 0)
	}
	*p = val.clean()
}

// setString is Set for a string whose hash is known.
func (t *Table) setString(key Value, hash uint32, val Value) {
	t.absent = 0
	p := t.strSlot(key, hash)
	if p == nil {
		if val.IsNil() {
			return
		}
		p = t.insert(key, hash)
	}
	*p = val.clean()
}

// GetInt returns t[i].
func (t *Table) GetInt(i int) Value {
	if uint(i-1) < uint(len(t.array)) {
		return t.array[i-1]
	}
	if len(t.nodes) == 0 {
		return Nil
	}
	return t.Get(Int(i))
}

// SetInt sets t[i] to val.
func (t *Table) SetInt(i int, val Value) {
	if uint(i-1) < uint(len(t.array)) {
		t.array[i-1] = val.clean()
		return
	}
	t.Set(Int(i), val)
}

// GetStr returns t[key] for a string key.
func (t *Table) GetStr(key string) Value {
	if p := t.strSlot(String(key), hashString(key)); p != nil {
		return *p
	}
	return Nil
}

// SetStr stores val under the string key.
func (t *Table) SetStr(key string, val Value) { t.Set(String(key), val) }

// Metatable returns the metatable of t, or nil.
func (t *Table) Metatable() *Table { return t.meta }

// SetMetatable sets t's metatable; nil removes it.
func (t *Table) SetMetatable(meta *Table) { t.meta = meta }

// SetReadOnly controls whether writes to t from Lua raise an error. Go code can always write.
func (t *Table) SetReadOnly(on bool) { t.readOnly = on }

// IsList reports whether t has no hash part, so that all its keys are array indexes.
func (t *Table) IsList() bool { return len(t.nodes) == 0 }

// Len implements the # operator. It returns a border: an n where t[n] is non-nil and t[n+1] is nil, or
// 0.
func (t *Table) Len() int {
	n := len(t.array)
	if n > 0 && t.array[n-1].IsNil() {
		i := 0
		for n-i > 1 {
			m := (i + n) / 2
			if t.array[m-1].IsNil() {
				n = m
			} else {
				i = m
			}
		}
		return i
	}
	if len(t.nodes) == 0 {
		return n
	}
	return t.searchBorder(n)
}

// searchBorder looks for a border among the keys above i, which are in the hash part.
func (t *Table) searchBorder(i int) int {
	j := i + 1
	for !t.GetInt(j).IsNil() {
		i = j
		j *= 2
		if j > math.MaxInt32 { // pathological table: fall back to a linear search
			for i = 1; !t.GetInt(i).IsNil(); i++ {
			}
			return i - 1
		}
	}
	for j-i > 1 {
		m := (i + j) / 2
		if t.GetInt(m).IsNil() {
			j = m
		} else {
			i = m
		}
	}
	return i
}

var errBadNext = errors.New("invalid key to 'next'")

// Next returns the entry after key in iteration order, or the first entry for a nil key. ok is false at
// the end. Entries may be modified or removed during iteration, but not added. An unknown key is an
// error.
func (t *Table) Next(key Value) (k, v Value, ok bool, err error) {
	i, found := t.indexOf(key)
	if !found {
		return Nil, Nil, false, errBadNext
	}
	k, v, ok = t.after(i)
	return k, v, ok, nil
}

// after returns the first entry at or after iteration index i.
func (t *Table) after(i int) (k, v Value, ok bool) {
	from := i
	for ; i < len(t.array); i++ {
		if !t.array[i].IsNil() {
			t.s.steps -= (i - from) >> 4
			return Int(i + 1), t.array[i], true
		}
	}
	for ; i-len(t.array) < len(t.nodes); i++ {
		at := i - len(t.array)
		if n := &t.nodes[at]; !n.val.IsNil() {
			t.iterNode = int32(at)
			t.s.steps -= (i - from) >> 4
			return n.key, n.val, true
		}
	}
	t.s.steps -= (i - from) >> 4
	return Nil, Nil, false
}

// indexOf returns the iteration index that follows key.
func (t *Table) indexOf(key Value) (int, bool) {
	if key.IsNil() {
		return 0, true
	}
	if key.isNumber() {
		if i := int(key.float()); float64(i) == key.float() && uint(i-1) < uint(len(t.array)) {
			return i, true
		}
	}
	if int(t.iterNode) < len(t.nodes) && t.nodes[t.iterNode].key.sameBits(key) {
		return len(t.array) + int(t.iterNode) + 1, true
	}
	if len(t.nodes) == 0 {
		return 0, false
	}
	for i := t.mainPosition(key, t.s.hashOf(key)); ; {
		n := &t.nodes[i]
		if Equal(n.key, key) {
			return len(t.array) + i + 1, true
		}
		if n.next == 0 {
			return 0, false
		}
		i = int(n.next) - 1
	}
}

// slot returns a pointer to key's value, or nil if t has no slot for key.
func (t *Table) slot(key Value) *Value {
	if key.isNumber() {
		if i := int(key.float()); uint(i-1) < uint(len(t.array)) && float64(i) == key.float() {
			return &t.array[i-1]
		}
	}
	if len(t.nodes) == 0 || key.IsNil() {
		return nil
	}
	if key.isString() {
		return t.strSlot(key, t.s.hashOf(key))
	}
	for i := t.mainPosition(key, 0); ; {
		n := &t.nodes[i]
		if Equal(n.key, key) {
			return &n.val
		}
		if n.next == 0 {
			return nil
		}
		i = int(n.next) - 1
	}
}

// strSlot is slot for a string whose hash is known.
func (t *Table) strSlot(key Value, hash uint32) *Value {
	if len(t.nodes) == 0 {
		return nil
	}
	n := &t.nodes[int(hash)&(len(t.nodes)-1)]
	for {
		if n.key.n == key.n && (n.key.p == key.p || n.key.str() == key.str()) {
			return &n.val
		}
		if n.next == 0 {
			return nil
		}
		n = &t.nodes[n.next-1]
	}
}

// constantSlot is like strSlot for a function's string constant. If t is read-only, such as a library,
// it repoints the constant at the table's copy of the key, so that later lookups need only a pointer
// comparison.
func (t *Table) constantSlot(key *Value, hash uint32) *Value {
	if len(t.nodes) == 0 {
		return nil
	}
	n := &t.nodes[int(hash)&(len(t.nodes)-1)]
	if n.key.p == key.p && n.key.n == key.n {
		return &n.val
	}
	for {
		if n.key.n == key.n && (n.key.p == key.p || n.key.str() == key.str()) {
			if t.readOnly && n.key.p != key.p {
				key.p = n.key.p
			}
			return &n.val
		}
		if n.next == 0 {
			return nil
		}
		n = &t.nodes[n.next-1]
	}
}

// mainPosition returns the index of the node that key hashes to. hash must be hashOf(key).
func (t *Table) mainPosition(key Value, hash uint32) int {
	size := uint32(len(t.nodes))
	odd := (size - 1) | 1
	switch {
	case key.isString():
		return int(hash & (size - 1))
	case key.isNumber():
		f := key.float()
		if f == 0 {
			return 0 // 0 and -0 must hash to the same node
		}
		b := math.Float64bits(f)
		return int((uint32(b) + uint32(b>>32)) % odd)
	case key.n <= nTrue:
		return int(uint32(key.n-nFalse) & (size - 1))
	case key.n == nUserdata:
		return 0
	}
	return int(uint32(uintptr(key.p)) % odd)
}

// Reset empties t and sets the size of its array part, reusing the memory unless it is large. No script
// may still reference t.
func (t *Table) Reset(array int) {
	const maxRetained = 1024
	t.s.nodes.put(t.nodes)
	kept := t.array[:cap(t.array)]
	if array > len(kept) || len(kept) > maxRetained {
		t.s.charge(array * valueBytes)
		kept = make([]Value, array)
	}
	clear(kept)
	*t = Table{s: t.s, array: kept[:array]}
}

// insert adds the new key and returns a pointer to its value. On a collision, an occupant that is not
// in its main position moves to a free node; otherwise the new key takes the free node. hash must be
// hashOf(key).
func (t *Table) insert(key Value, hash uint32) *Value {
	if key.IsNil() {
		panic(&Error{Value: String("table index is nil")})
	}
	if key.isNumber() && key.float() != key.float() {
		panic(&Error{Value: String("table index is NaN")})
	}
	if len(t.nodes) == 0 {
		return t.rehash(key, hash)
	}
	at := t.mainPosition(key, hash)
	n := &t.nodes[at]
	if !n.val.IsNil() {
		spare := t.freeNode()
		if spare < 0 {
			return t.rehash(key, hash)
		}
		s := &t.nodes[spare]
		if other := t.mainPosition(n.key, n.hash); other != at {
			for int(t.nodes[other].next)-1 != at {
				other = int(t.nodes[other].next) - 1
			}
			t.nodes[other].next = int32(spare + 1)
			*s = *n
			n.next = 0
			n.val = Nil
		} else {
			s.next = n.next
			n.next = int32(spare + 1)
			n = s
		}
	}
	n.key, n.hash = key.clean(), hash
	return &n.val
}

// freeNode returns the index of a never-used node, or -1.
func (t *Table) freeNode() int {
	for t.free > 0 {
		t.free--
		if t.nodes[t.free].key.IsNil() {
			return int(t.free)
		}
	}
	return -1
}

// rehash resizes both parts to fit t's entries plus key, and returns a pointer to key's value. The
// array size is the largest power of two that would be more than half full.
func (t *Table) rehash(key Value, hash uint32) *Value {
	var in [32]int // in[i] counts the integer keys in (2^(i-1), 2^i]
	inArray := 0
	for i, limit, at := 0, 1, 0; at < len(t.array); i, limit = i+1, limit*2 {
		for ; at < min(limit, len(t.array)); at++ {
			if !t.array[at].IsNil() {
				in[i]++
				inArray++
			}
		}
	}
	total, intKeys := inArray+1, inArray+countInt(key, &in)
	for i := range t.nodes {
		if n := &t.nodes[i]; !n.val.IsNil() {
			total++
			intKeys += countInt(n.key, &in)
		}
	}
	size, within := 0, 0
	for i, below := 0, 0; i < len(in) && 1<<i/2 < intKeys; i++ {
		below += in[i]
		if in[i] > 0 && below > 1<<i/2 {
			size, within = 1<<i, below
		}
	}
	t.resize(size, total-within)
	return t.newSlot(key, hash)
}

// newSlot returns a pointer to the value for a new key, in the array or hash part.
func (t *Table) newSlot(key Value, hash uint32) *Value {
	if key.isNumber() {
		if i := int(key.float()); uint(i-1) < uint(len(t.array)) && float64(i) == key.float() {
			return &t.array[i-1]
		}
	}
	return t.insert(key, hash)
}

// countInt adds key to the histogram and returns 1 if it is a candidate for the array part. Otherwise
// it returns 0.
func countInt(key Value, in *[32]int) int {
	if !key.isNumber() {
		return 0
	}
	f := key.float()
	if f < 1 || f > 1<<26 || float64(int(f)) != f {
		return 0
	}
	in[bits.Len(uint(f)-1)]++
	return 1
}

// resize reallocates the array and hash parts and reinserts the entries.
func (t *Table) resize(array, hash int) {
	oldArray, oldNodes := t.array, t.nodes
	t.s.charge(array*valueBytes + 2*hash*nodeBytes) // may panic, so charge before modifying t
	if array > len(oldArray) {
		t.resizeArray(array)
	} else if array < len(oldArray) {
		t.array = oldArray[:array:array]
	}
	t.setNodes(hash)
	for i := array; i < len(oldArray); i++ {
		if !oldArray[i].IsNil() {
			*t.newSlot(Int(i+1), 0) = oldArray[i]
		}
	}
	for i := len(oldNodes) - 1; i >= 0; i-- {
		if n := &oldNodes[i]; !n.val.IsNil() {
			*t.newSlot(n.key, n.hash) = n.val
		}
	}
	t.s.nodes.put(oldNodes)
}

// appendAll does t[from] = vs[0], t[from+1] = vs[1], ... as a constructor does.
func (t *Table) appendAll(from int, vs []Value) {
	if last := from - 1 + len(vs); last > len(t.array) {
		t.resize(last, len(t.nodes))
	}
	for i, v := range vs {
		t.array[from-1+i] = v.clean()
	}
}

func (t *Table) resizeArray(size int) {
	array := t.s.arrays.get(size)
	copy(array, t.array)
	t.s.arrays.put(t.array)
	t.array = array
}

// setNodes gives t an empty hash part for n keys.
func (t *Table) setNodes(n int) {
	t.nodes, t.free = nil, 0
	if n > 0 {
		size := 1 << bits.Len(uint(n-1))
		t.nodes = t.s.nodes.get(size)
		t.free = int32(size)
	}
}
