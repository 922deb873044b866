package wasm

import "slices"

// A module that runs cannot be interrupted from outside. So it is changed when it is loaded: each
// loop, and each function that calls others, first takes one from a counter, and calls the server
// when nothing is left. In the text format:
//
//	global.get $rounds  i32.const 1  i32.sub  global.set $rounds
//	global.get $rounds  i32.eqz
//	if  global.get $depth  call $poll  i32.const 10000  global.set $rounds  end
//
// A function that calls others also counts how deep they are within each other, since an endless
// recursion would cost hundreds of megabytes before the engine ends it. "return" becomes a branch to
// the end of the block:
//
//	global.get $depth  i32.const 1  i32.add  global.set $depth
//	block  …  end
//	global.get $depth  i32.const 1  i32.sub  global.set $depth
//
// An instruction that fills or copies any number of bytes or entries takes a round for each 64 of them
// first, and calls the server if none is left. Their number is its last operand, which $length keeps meanwhile.
//
// $poll becomes the last of the imported functions: the numbers of all that follow grow by one.

// rounds is how often a module goes on before it calls the server.
const rounds = 10000

// depthMost is how many functions may be within each other when the server is called: rounds more are
// possible. Readers of nested data have some ten thousands.
const depthMost = 50000

// Names of what is imported for the counter.
const (
	hostModule = "vedette"
	pollImport = "poll "
)

// Limits of a module, besides its memory.
const (
	pageSize  = 64 << 10
	tableMost = 1 << 20 // entries of a table, of eight bytes

	// Local variables of a function, as browsers have it, and of all. The engine makes a list of them,
	// which a file of a few bytes could make as long as memory is large.
	localsMost    = 50000
	allLocalsMost = 1 << 24
)

// counter adds the counter to one module.
type counter struct {
	imported uint32 // functions
	globals  uint32 // imported, and its own
	types    []functionType
	typeOf   []uint32 // the numbers of its own functions' types
	pages    uint32   // of memory that the module may have
	locals   uint64   // of all functions

	sequence, enter, leave []byte // see above: what comes before a round, a block and its end
	bulk                   []byte // and before an instruction that fills or copies
}

// functionType is the parameters and results of functions.
type functionType struct {
	results []byte
	block   []byte // the type of a block with these results
}

// order is that of sections in a file.
func order() []byte {
	return []byte{typeSection, importSection, functionSection, tableSection, memorySection, globalSection,
		exportSection, startSection, elementSection, dataCountSection, codeSection, dataSection}
}

// addCounter returns the file with a counter, and with tables and a memory that stay within
// limits. What only debuggers read is left out.
func addCounter(file []byte, all []section, memory int) ([]byte, error) {
	found, err := inOrder(all)
	if err != nil {
		return nil, err
	}
	c := counter{pages: uint32(min(memory/pageSize, 1<<16))}
	out := make([]byte, 0, len(file)+len(file)/8)
	out = append(out, preamble...)
	for _, id := range order() {
		s := found[id]
		if s == nil && id != typeSection && id != importSection && id != globalSection {
			continue
		}
		if s == nil { // $poll and $rounds need it
			s = &section{id: id, body: []byte{0}}
		}
		body, fault := c.section(s)
		if fault != nil {
			return nil, fault
		}
		out = appendSection(out, id, body)
	}
	for i := range all {
		if all[i].id == customSection {
			out = append(out, c.names(&all[i])...)
		}
	}
	return out, nil
}

// inOrder returns the sections by number, those for tools apart.
func inOrder(all []section) (found [dataCountSection + 1]*section, err error) {
	order, last := order(), -1
	for i := range all {
		s := &all[i]
		if s.id == customSection {
			continue
		}
		place := slices.Index(order, s.id)
		if place <= last {
			return found, &Fault{s.from, "a section comes twice, or too late"}
		}
		found[s.id], last = s, place
	}
	return found, nil
}

// section returns the new form of a section.
func (c *counter) section(s *section) ([]byte, *Fault) {
	r := s.reader()
	var out []byte
	switch s.id {
	case typeSection:
		out = c.functionTypes(r)
	case importSection:
		out = c.imports(r)
	case functionSection:
		for range r.count() {
			c.typeOf = append(c.typeOf, r.u32())
		}
		out = s.body
	case tableSection:
		out = limited(r, true, tableMost, "a table has too many entries")
	case memorySection:
		out = limited(r, false, c.pages, "the module wants more memory than module-max-memory")
	case globalSection:
		out = c.ownGlobals(r)
	case exportSection:
		out = c.exports(r)
	case startSection:
		out = appendU32(nil, c.shifted(r.u32()))
	case elementSection:
		out = c.elements(r)
	case codeSection:
		out = c.code(r)
	case dataSection:
		out = c.data(r)
	default:
		return s.body, nil
	}
	if r.err == nil && r.left() > 0 {
		r.fail("a section is longer than what it has")
	}
	return out, r.err
}

// functionTypes copies the types, and adds that of $poll, and those of blocks with several results.
func (c *counter) functionTypes(r *reader) []byte {
	const function, i32 = 0x60, 0x7f
	n := r.count()
	from := r.at
	for range n {
		if r.byte() != function && r.err == nil {
			r.fail("a type is none of a function")
		}
		r.bytes(r.count())
		c.types = append(c.types, functionType{results: r.bytes(r.count())})
	}
	copied := r.data[from:r.at]
	added := []byte{function, 1, i32, 0}
	number := uint32(n) + 1
	for i := range c.types {
		t := &c.types[i]
		switch len(t.results) {
		case 0:
			t.block = []byte{noResult}
		case 1:
			t.block = t.results
		default:
			t.block = appendS32(nil, number)
			added = append(appendU32(append(added, function, 0), uint32(len(t.results))), t.results...)
			number++
		}
	}
	return append(append(appendU32(nil, number), copied...), added...)
}

// noResult is the type of a block without results.
const noResult = 0x40

// shifted is the new number of a function.
func (c *counter) shifted(function uint32) uint32 {
	if function < c.imported {
		return function
	}
	return function + 1
}

// The kinds of imports and exports.
const (
	kindFunction byte = iota
	kindTable
	kindMemory
	kindGlobal
)

func (c *counter) imports(r *reader) []byte {
	n := r.u32()
	rest := r.at
	for i := uint32(0); i < n && r.err == nil; i++ {
		from, name := r.name(), r.name()
		switch kind := r.byte(); {
		case r.err != nil:
		case kind != kindFunction:
			r.fail("the module imports " + from + "." + name + ", which is no function: only functions can be imported")
		case from == hostModule && name == pollImport:
			r.fail("the module has a counter already")
		default:
			r.u32()
			c.imported++
		}
	}
	out := append(appendU32(nil, n+1), r.data[rest:r.at]...)
	out = appendName(appendName(out, hostModule), pollImport)
	return appendU32(append(out, kindFunction), uint32(len(c.types)))
}

// limited copies the limits of tables or memories, with a maximum that the module may have.
func limited(r *reader, table bool, most uint32, tooMany string) []byte {
	n := r.count()
	out := appendU32(nil, uint32(n))
	for range n {
		if r.err != nil {
			break
		}
		if table {
			out = append(out, r.byte())
		}
		at, flags := r.at, r.byte()
		if flags > 1 {
			r.fail("shared memory is not offered")
		}
		least, top := r.u32(), most
		if flags == 1 {
			top = r.u32()
		}
		if r.err == nil && least > most {
			r.at = at
			r.fail(tooMany)
		}
		out = appendU32(appendU32(append(out, 1), least), min(top, most))
	}
	return out
}

func (c *counter) ownGlobals(r *reader) []byte {
	n := r.count()
	body := make([]byte, 0, r.left()+8)
	for range n {
		if r.err != nil {
			break
		}
		body = append(body, r.byte(), r.byte())
		w := walker{counter: c, r: r, out: body}
		w.expression()
		body = w.out
		c.globals++
	}
	for _, first := range []uint32{rounds, 0, 0} { // $rounds, $depth, $length
		body = append(body, 0x7f, 1, opI32Const)
		body = append(appendS32(body, first), opEnd)
	}
	c.makeSequences()
	return append(appendU32(nil, uint32(n+3)), body...)
}

// makeSequences writes the instructions that are added.
func (c *counter) makeSequences() {
	const i32Add, i32Sub, i32Eqz, i32Less, i32Shift = 0x6a, 0x6b, 0x45, 0x48, 0x76
	get, set := appendU32([]byte{opGlobalGet}, c.globals), appendU32([]byte{opGlobalSet}, c.globals)
	getDepth, setDepth := appendU32([]byte{opGlobalGet}, c.globals+1), appendU32([]byte{opGlobalSet}, c.globals+1)
	getLength, setLength := appendU32([]byte{opGlobalGet}, c.globals+2), appendU32([]byte{opGlobalSet}, c.globals+2)
	poll := slices.Concat([]byte{opIf, noResult}, getDepth,
		appendU32([]byte{opCall}, c.imported), appendS32([]byte{opI32Const}, rounds), set, []byte{opEnd})
	c.sequence = slices.Concat(get, []byte{opI32Const, 1, i32Sub}, set, get, []byte{i32Eqz}, poll)
	c.bulk = slices.Concat(setLength, get, getLength, []byte{opI32Const, 6, i32Shift, i32Sub}, set,
		get, []byte{opI32Const, 1, i32Less}, poll, getLength)
	c.enter = slices.Concat(getDepth, []byte{opI32Const, 1, i32Add}, setDepth, []byte{opBlock})
	c.leave = slices.Concat(getDepth, []byte{opI32Const, 1, i32Sub}, setDepth, []byte{opEnd})
}

// appendS32 appends a signed number that is not negative.
func appendS32(b []byte, v uint32) []byte {
	for ; v >= 0x40; v >>= 7 {
		b = append(b, byte(v)|0x80)
	}
	return append(b, byte(v))
}

func (c *counter) exports(r *reader) []byte {
	n := r.count()
	out := appendU32(nil, uint32(n))
	for range n {
		if r.err != nil {
			break
		}
		out = appendName(out, r.name())
		kind, index := r.byte(), r.u32()
		switch {
		case kind == kindFunction:
			index = c.shifted(index)
		case kind == kindGlobal && index >= c.globals:
			r.fail("an unknown global variable is exported")
		}
		out = appendU32(append(out, kind), index)
	}
	return out
}

// elements copies what is put into tables. The lowest bits of the first number say what follows.
func (c *counter) elements(r *reader) []byte {
	n := r.count()
	out := appendU32(nil, uint32(n))
	for range n {
		flags := r.u32()
		if flags > 7 {
			r.fail("an element has unknown flags")
		}
		if r.err != nil {
			break
		}
		out = appendU32(out, flags)
		isPassive, hasIndex, hasExpressions := flags&1 != 0, flags&2 != 0, flags&4 != 0
		w := walker{counter: c, r: r, out: out}
		if !isPassive {
			if hasIndex {
				w.number()
			}
			w.expression()
		}
		if isPassive || hasIndex {
			w.copy(1)
		}
		items := r.count()
		w.out = appendU32(w.out, uint32(items))
		for range items {
			if r.err != nil {
				break
			}
			if hasExpressions {
				w.expression()
			} else {
				w.out = appendU32(w.out, c.shifted(r.u32()))
			}
		}
		out = w.out
	}
	return out
}

// data copies what the memory begins with.
func (c *counter) data(r *reader) []byte {
	const passive, ofMemory = 1, 2
	w := walker{counter: c, r: r}
	n := r.count()
	w.out = appendU32(make([]byte, 0, len(r.data)), uint32(n))
	for range n {
		kind := r.u32()
		if kind > ofMemory {
			r.fail("data have unknown flags")
		}
		w.out = appendU32(w.out, kind)
		if kind == ofMemory {
			w.number()
		}
		if kind != passive {
			w.expression()
		}
		bytes := r.count()
		w.out = appendU32(w.out, uint32(bytes))
		if w.copy(bytes); r.err != nil {
			break
		}
	}
	return w.out
}

func (c *counter) code(r *reader) []byte {
	n := r.count()
	out := appendU32(make([]byte, 0, r.left()+r.left()/8), uint32(n))
	w := walker{counter: c}
	for i := range n {
		size := int(r.u32())
		from := r.from + r.at
		body := r.bytes(size)
		if r.err != nil {
			break
		}
		w.r = &reader{data: body, from: from}
		if i >= len(c.typeOf) || int64(c.typeOf[i]) >= int64(len(c.types)) {
			w.r.fail("a function has no type")
		} else {
			w.function(c.types[c.typeOf[i]].block)
		}
		if w.r.err != nil {
			r.err = w.r.err
			break
		}
		out = appendU32(out, uint32(len(w.head)+len(w.out)))
		out = append(append(out, w.head...), w.out...)
	}
	return out
}

// names returns the section with the names of functions, which the traces of crashes show, in its
// new form, and nothing for all other sections of its kind.
func (c *counter) names(s *section) []byte {
	const ofFunctions = 1
	r := s.reader()
	if r.name() != "name" {
		return nil
	}
	for r.err == nil && r.left() > 0 {
		id, part := r.byte(), r.bytes(int(r.u32()))
		if r.err != nil || id != ofFunctions {
			continue
		}
		p := reader{data: part}
		n := p.count()
		list := appendU32(nil, uint32(n))
		for range n {
			list = appendU32(list, c.shifted(p.u32()))
			list = appendName(list, p.name())
			if p.err != nil {
				return nil
			}
		}
		return appendSection(nil, customSection, appendSection(appendName(nil, "name"), ofFunctions, list))
	}
	return nil
}
