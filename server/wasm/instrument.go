package wasm

import "slices"

// Running WebAssembly code cannot be preempted, so modules are instrumented with fuel metering at load
// time. Every loop iteration and every non-leaf function decrements a fuel counter, and polls the
// server when it reaches zero. In the text format:
//
//	global.get $fuel  i32.const 1  i32.sub  global.set $fuel
//	global.get $fuel  i32.eqz
//	if  global.get $depth  call $poll  i32.const 10000  global.set $fuel  end
//
// Non-leaf functions also track the call depth, because infinite recursion would use hundreds of
// megabytes before the runtime stopped it. The body is wrapped in a block, and "return" becomes a
// branch to its end:
//
//	global.get $depth  i32.const 1  i32.add  global.set $depth
//	block  …  end
//	global.get $depth  i32.const 1  i32.sub  global.set $depth
//
// Bulk fill and copy instructions are charged in advance, one unit of fuel per 64 bytes or entries. The
// count is their last operand, which is saved in $length during the check.
//
// $poll is added as the last import, so the index of every function defined in the module increases by
// one.

// fuelPerPoll is the fuel that a module consumes between calls to $poll.
const fuelPerPoll = 10000

// maxCallDepth limits the call depth. It is checked only when polling, so it can be exceeded by up to
// fuelPerPoll. Parsers of nested data need a few tens of thousands of frames.
const maxCallDepth = 50000

// Module and function name of the injected $poll import.
const (
	hostModule = "vedette"
	pollImport = "poll "
)

// Module limits, in addition to module-max-memory.
const (
	pageSize     = 64 << 10
	maxTableSize = 1 << 20 // entries of 8 bytes each

	// Limits on local variables per function (as in browsers) and per module. The runtime allocates an
	// entry for each, so a tiny file could otherwise exhaust memory.
	maxLocals      = 50000
	maxTotalLocals = 1 << 24
)

// instrumenter adds fuel metering to one module.
type instrumenter struct {
	imported uint32 // number of imported functions
	globals  uint32 // number of globals before instrumentation
	types    []functionType
	typeOf   []uint32 // type index of each function defined in the module
	pages    uint32   // memory limit in pages
	locals   uint64   // total across all functions

	fuelCheck, enter, leave []byte // injected code: fuel check, prologue and epilogue
	bulkFuelCheck           []byte // injected before bulk fill and copy instructions
}

// functionType holds the result types of a function signature.
type functionType struct {
	results []byte
	block   []byte // encoded block type with the same results
}

// sectionOrder returns the section IDs in the order required in a binary.
func sectionOrder() []byte {
	return []byte{typeSection, importSection, functionSection, tableSection, memorySection, globalSection,
		exportSection, startSection, elementSection, dataCountSection, codeSection, dataSection}
}

// instrument returns the binary with fuel metering added and its table and memory limits clamped.
// Custom sections are dropped, except for function names.
func instrument(file []byte, all []section, memory int) ([]byte, error) {
	found, err := indexSections(all)
	if err != nil {
		return nil, err
	}
	c := instrumenter{pages: uint32(min(memory/pageSize, 1<<16))}
	out := make([]byte, 0, len(file)+len(file)/8)
	out = append(out, preamble...)
	for _, id := range sectionOrder() {
		s := found[id]
		if s == nil && id != typeSection && id != importSection && id != globalSection {
			continue
		}
		// Create the missing section: the injected $poll import and $fuel global need it.
		if s == nil {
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

// indexSections checks the order of the non-custom sections and returns them by ID.
func indexSections(all []section) (found [dataCountSection + 1]*section, err error) {
	order, last := sectionOrder(), -1
	for i := range all {
		s := &all[i]
		if s.id == customSection {
			continue
		}
		pos := slices.Index(order, s.id)
		if pos <= last {
			return found, &Fault{s.from, "duplicate or out-of-order section"}
		}
		found[s.id], last = s, pos
	}
	return found, nil
}

// section returns the instrumented body of s.
func (c *instrumenter) section(s *section) ([]byte, *Fault) {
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
		out = clampLimits(r, true, maxTableSize, "a table has too many entries")
	case memorySection:
		out = clampLimits(r, false, c.pages, "the module requires more memory than module-max-memory")
	case globalSection:
		out = c.rewriteGlobals(r)
	case exportSection:
		out = c.exports(r)
	case startSection:
		out = appendU32(nil, c.remapFunc(r.u32()))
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
		r.fail("trailing bytes in section")
	}
	return out, r.err
}

// functionTypes copies the type section, adding types for $poll and for multi-value blocks.
func (c *instrumenter) functionTypes(r *reader) []byte {
	const function, i32 = 0x60, 0x7f
	n := r.count()
	from := r.pos
	for range n {
		if r.byte() != function && r.err == nil {
			r.fail("expected a function type")
		}
		r.bytes(r.count())
		c.types = append(c.types, functionType{results: r.bytes(r.count())})
	}
	copied := r.data[from:r.pos]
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

// remapFunc returns a function's new index, given that the injected $poll import shifts the module's
// own functions by one.
func (c *instrumenter) remapFunc(function uint32) uint32 {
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

func (c *instrumenter) imports(r *reader) []byte {
	n := r.u32()
	rest := r.pos
	for i := uint32(0); i < n && r.err == nil; i++ {
		from, name := r.name(), r.name()
		switch kind := r.byte(); {
		case r.err != nil:
		case kind != kindFunction:
			r.fail("the module imports " + from + "." + name + ", which is not a function: only functions can be imported")
		case from == hostModule && name == pollImport:
			r.fail("the module is already instrumented")
		default:
			r.u32()
			c.imported++
		}
	}
	out := append(appendU32(nil, n+1), r.data[rest:r.pos]...)
	out = appendName(appendName(out, hostModule), pollImport)
	return appendU32(append(out, kindFunction), uint32(len(c.types)))
}

// clampLimits copies a table or memory section, capping each maximum size at limit.
func clampLimits(r *reader, table bool, limit uint32, tooMany string) []byte {
	n := r.count()
	out := appendU32(nil, uint32(n))
	for range n {
		if r.err != nil {
			break
		}
		if table {
			out = append(out, r.byte())
		}
		at, flags := r.pos, r.byte()
		if flags > 1 {
			r.fail("shared memory is not supported")
		}
		minimum, top := r.u32(), limit
		if flags == 1 {
			top = r.u32()
		}
		if r.err == nil && minimum > limit {
			r.pos = at
			r.fail(tooMany)
		}
		out = appendU32(appendU32(append(out, 1), minimum), min(top, limit))
	}
	return out
}

func (c *instrumenter) rewriteGlobals(r *reader) []byte {
	n := r.count()
	body := make([]byte, 0, r.left()+8)
	for range n {
		if r.err != nil {
			break
		}
		body = append(body, r.byte(), r.byte())
		w := walker{instrumenter: c, r: r, out: body}
		w.expression()
		body = w.out
		c.globals++
	}
	for _, first := range []uint32{fuelPerPoll, 0, 0} { // $fuel, $depth, $length
		body = append(body, 0x7f, 1, opI32Const)
		body = append(appendS32(body, first), opEnd)
	}
	c.makeSequences()
	return append(appendU32(nil, uint32(n+3)), body...)
}

// makeSequences assembles the injected instruction sequences.
func (c *instrumenter) makeSequences() {
	const i32Add, i32Sub, i32Eqz, i32Less, i32Shift = 0x6a, 0x6b, 0x45, 0x48, 0x76
	get, set := appendU32([]byte{opGlobalGet}, c.globals), appendU32([]byte{opGlobalSet}, c.globals)
	getDepth, setDepth := appendU32([]byte{opGlobalGet}, c.globals+1), appendU32([]byte{opGlobalSet}, c.globals+1)
	getLength, setLength := appendU32([]byte{opGlobalGet}, c.globals+2), appendU32([]byte{opGlobalSet}, c.globals+2)
	poll := slices.Concat([]byte{opIf, noResult}, getDepth,
		appendU32([]byte{opCall}, c.imported), appendS32([]byte{opI32Const}, fuelPerPoll), set, []byte{opEnd})
	c.fuelCheck = slices.Concat(get, []byte{opI32Const, 1, i32Sub}, set, get, []byte{i32Eqz}, poll)
	c.bulkFuelCheck = slices.Concat(setLength, get, getLength, []byte{opI32Const, 6, i32Shift, i32Sub}, set,
		get, []byte{opI32Const, 1, i32Less}, poll, getLength)
	c.enter = slices.Concat(getDepth, []byte{opI32Const, 1, i32Add}, setDepth, []byte{opBlock})
	c.leave = slices.Concat(getDepth, []byte{opI32Const, 1, i32Sub}, setDepth, []byte{opEnd})
}

// appendS32 appends a non-negative value as signed LEB128.
func appendS32(b []byte, v uint32) []byte {
	for ; v >= 0x40; v >>= 7 {
		b = append(b, byte(v)|0x80)
	}
	return append(b, byte(v))
}

func (c *instrumenter) exports(r *reader) []byte {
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
			index = c.remapFunc(index)
		case kind == kindGlobal && index >= c.globals:
			r.fail("an unknown global variable is exported")
		}
		out = appendU32(append(out, kind), index)
	}
	return out
}

// elements copies the element section, remapping function indexes. Each segment starts with flags that
// determine its layout.
func (c *instrumenter) elements(r *reader) []byte {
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
		w := walker{instrumenter: c, r: r, out: out}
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
				w.out = appendU32(w.out, c.remapFunc(r.u32()))
			}
		}
		out = w.out
	}
	return out
}

// data copies the data section.
func (c *instrumenter) data(r *reader) []byte {
	const passive, withMemoryIndex = 1, 2
	w := walker{instrumenter: c, r: r}
	n := r.count()
	w.out = appendU32(make([]byte, 0, len(r.data)), uint32(n))
	for range n {
		kind := r.u32()
		if kind > withMemoryIndex {
			r.fail("a data segment has unknown flags")
		}
		w.out = appendU32(w.out, kind)
		if kind == withMemoryIndex {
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

func (c *instrumenter) code(r *reader) []byte {
	n := r.count()
	out := appendU32(make([]byte, 0, r.left()+r.left()/8), uint32(n))
	w := walker{instrumenter: c}
	for i := range n {
		size := int(r.u32())
		from := r.base + r.pos
		body := r.bytes(size)
		if r.err != nil {
			break
		}
		w.r = &reader{data: body, base: from}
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

// names returns the "name" custom section, reduced to the remapped function names that crash traces
// need. It returns nil for any other custom section.
func (c *instrumenter) names(s *section) []byte {
	const functionNames = 1
	r := s.reader()
	if r.name() != "name" {
		return nil
	}
	for r.err == nil && r.left() > 0 {
		id, part := r.byte(), r.bytes(int(r.u32()))
		if r.err != nil || id != functionNames {
			continue
		}
		p := reader{data: part}
		n := p.count()
		list := appendU32(nil, uint32(n))
		for range n {
			list = appendU32(list, c.remapFunc(p.u32()))
			list = appendName(list, p.name())
			if p.err != nil {
				return nil
			}
		}
		return appendSection(nil, customSection, appendSection(appendName(nil, "name"), functionNames, list))
	}
	return nil
}
