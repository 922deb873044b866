package rdb

import (
	"encoding/binary"
	"math"
	"strings"
)

// Module opcodes. One precedes each number or string in serialized module data.
const (
	moduleEnd    = 0
	ModuleSigned = 1
	ModuleUint   = 2
	moduleFloat  = 3 // read as ModuleDouble
	ModuleDouble = 4
	ModuleString = 5
)

// ModulePart is one number or string in serialized module data.
type ModulePart struct {
	Code   byte    // a module opcode such as ModuleSigned
	Int    uint64  // value for ModuleSigned and ModuleUint
	Float  float64 // value for ModuleDouble
	String []byte
	Pieces [][]byte // writing only: if set, concatenated and written instead of String
}

// moduleValue reads a module value into v. start is the offset to report in errors.
func (in *input) moduleValue(start int64, t Type, v *Value) {
	id := in.count()
	if in.err != nil {
		return
	}
	v.Kind, v.ModuleVersion, v.Parts, v.Packed = KindString, int(id&(1<<10-1)), nil, nil
	for k := KindJSON; k <= KindSuggestions; k++ {
		if k.String() == moduleName(id) && t == TypeModule2 {
			v.Kind = k
		}
	}
	if v.Kind == KindString {
		v.Kind, v.ModuleName = KindCustom, moduleName(id)
	}
	refuse := func() {
		in.failf(start, "a value of the module type %s, which is not supported. Delete the key at the source, or store it there as another type", moduleName(id))
	}
	if t != TypeModule2 {
		refuse()
		return
	}
	var text []byte
	if v.Kind >= KindVectors { // these kinds can have millions of parts, so store them compactly
		v.Packed = new(PackedParts)
	}
	var fields customLayout
	what := "a value of the module type " + moduleName(id)
	for in.err == nil {
		part := in.modulePart(text[:0], what)
		if part.Code == moduleEnd {
			if v.Kind == KindCustom && !fields.complete() {
				refuse()
			}
			return
		}
		if v.Kind == KindCustom && !fields.accept(&part) {
			refuse()
			return
		}
		if v.Packed != nil {
			text = part.String
			v.Packed.add(&part)
		} else {
			v.Parts = append(v.Parts, part)
		}
	}
}

// customLayout validates the layout of a KindCustom value: a field count, then a name and data for each
// field. This distinguishes it from the values of Redis modules.
type customLayout struct {
	begun bool
	left  uint64 // fields remaining
	data  bool   // the next part is a field's data, not its name
}

func (o *customLayout) accept(p *ModulePart) bool {
	if !o.begun {
		o.begun, o.left = true, p.Int
		return p.Code == ModuleUint
	}
	if p.Code != ModuleString || o.left == 0 {
		return false
	}
	if o.data {
		o.left--
	}
	o.data = !o.data
	return true
}

func (o *customLayout) complete() bool { return o.begun && o.left == 0 }

// number reads n bytes as a little-endian number.
func (in *input) number(n int) (value uint64) {
	for i, b := range in.take(n) {
		value |= uint64(b) << (8 * i)
	}
	return value
}

func (w *Writer) putPieces(p *ModulePart) {
	if p.Pieces == nil {
		w.PutString(p.String)
		return
	}
	size := 0
	for _, piece := range p.Pieces {
		size += len(piece)
	}
	w.PutLen(uint64(size))
	for _, piece := range p.Pieces {
		w.PutBytes(piece)
	}
}

func (w *Writer) putPart(p *ModulePart) {
	w.PutLen(uint64(p.Code))
	switch p.Code {
	case ModuleDouble:
		w.PutBytes(binary.LittleEndian.AppendUint64(nil, math.Float64bits(p.Float)))
	case ModuleString:
		w.putPieces(p)
	default:
		w.PutLen(p.Int)
	}
}

// putModule writes the layout of TypeModule2.
func (w *Writer) putModule(v *Value) {
	w.PutLen(moduleID(v.TypeName()) | uint64(v.ModuleVersion))
	for i := range v.Parts {
		w.putPart(&v.Parts[i])
	}
	if v.Packed != nil {
		parts := *v.Packed // copy, because Next consumes the parts
		for p, ok := parts.Next(); ok; p, ok = parts.Next() {
			w.putPart(&p)
		}
	}
	if v.EachPart != nil {
		v.EachPart(w.putPart)
	}
	w.PutLen(moduleEnd)
}

// moduleAux reads a module's auxiliary data.
func (in *input) moduleAux() *ModuleAux {
	id := in.count()
	in.count() // opcode of the next number, always ModuleUint
	in.count() // skip the flag that says whether the data precedes or follows the keys
	return &ModuleAux{Name: moduleName(id), Version: int(id & (1<<10 - 1)), Parts: in.moduleParts()}
}

// moduleParts reads parts up to their end mark.
func (in *input) moduleParts() (parts []ModulePart) {
	for {
		part := in.modulePart(nil, "the data of a module")
		if part.Code == moduleEnd || in.err != nil {
			return parts
		}
		parts = append(parts, part)
	}
}

// modulePart reads one part, appending a string part to buf. what names the enclosing item in errors.
func (in *input) modulePart(buf []byte, what string) ModulePart {
	at := in.offset()
	code := in.count()
	part := ModulePart{Code: byte(code)}
	switch code {
	case moduleEnd:
	case ModuleSigned, ModuleUint:
		part.Int = in.count()
	case moduleFloat:
		part.Code = ModuleDouble
		part.Float = float64(math.Float32frombits(uint32(in.number(4))))
	case ModuleDouble:
		part.Float = math.Float64frombits(in.number(8))
	case ModuleString:
		part.String = in.string(buf)
	default:
		in.failf(at, "unknown part %d in %s", code, what)
	}
	return part
}

// moduleName returns the name in a module type's id: nine characters of six bits
// from the top, then ten bits of encoding version.
func moduleName(id uint64) string {
	var name [9]byte
	for i := range name {
		name[i] = moduleLetters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

const moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

// moduleID is the inverse of moduleName, with encoding version zero.
func moduleID(name string) (id uint64) {
	for i := range name {
		id |= uint64(strings.IndexByte(moduleLetters, name[i])) << (58 - 6*i)
	}
	return id
}
