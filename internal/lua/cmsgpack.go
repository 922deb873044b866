package lua

import (
	"encoding/binary"
	"math"
)

// Tables nested deeper than msgpackDepth are packed as nil.
const msgpackDepth = 16

func (s *State) newMsgpack() *Table {
	t := s.library([]entry{
		{"pack", msgpackPack},
		{"unpack", func(c Call) int { return msgpackUnpack(c, 0, 0) }},
		{"unpack_one", func(c Call) int { return msgpackUnpack(c, 1, c.optInt32(2, 0)) }},
		{"unpack_limit", func(c Call) int { return msgpackUnpack(c, c.int32(2), c.optInt32(3, 0)) }},
	})
	t.SetStr("_NAME", String("cmsgpack"))
	t.SetStr("_VERSION", String("lua-cmsgpack 0.4.0"))
	t.SetStr("_COPYRIGHT", String("Copyright (C) 2012, Salvatore Sanfilippo"))
	t.SetStr("_DESCRIPTION", String("MessagePack C implementation for Lua"))
	return t
}

func msgpackPack(c Call) int {
	if c.Len() == 0 {
		return c.ArgError(0, "MessagePack pack needs input.")
	}
	out := c.s.newBuffer()
	for i := 1; i <= c.Len(); i++ {
		out.msgpack(c.Arg(i), 0)
	}
	return c.Return(out.value())
}

// msgpack appends the encoding of v, which is nested inside depth tables.
func (b *buffer) msgpack(v Value, depth int) {
	b.s.step()
	b.reserve(16)
	switch {
	case v.isString():
		s := v.str()
		switch n := len(s); {
		case n < 32:
			b.b = append(b.b, 0xa0|byte(n))
		case n < 1<<8:
			b.b = append(b.b, 0xd9, byte(n))
		default:
			b.size(0xda, n)
		}
		b.string(s)
	case v.isNumber():
		b.msgpackNumber(v.float())
	case v.n == nFalse:
		b.b = append(b.b, 0xc2)
	case v.n == nTrue:
		b.b = append(b.b, 0xc3)
	case v.isTable() && depth < msgpackDepth:
		b.msgpackTable(v.table(), depth+1)
	default:
		b.b = append(b.b, 0xc0)
	}
}

// size appends code and a 16-bit length, or code+1 and a 32-bit length.
func (b *buffer) size(code byte, n int) {
	if n < 1<<16 {
		b.b = binary.BigEndian.AppendUint16(append(b.b, code), uint16(n))
	} else {
		b.b = binary.BigEndian.AppendUint32(append(b.b, code+1), uint32(n))
	}
}

func (b *buffer) msgpackNumber(f float64) {
	n := toInt(f)
	if float64(n) != f || n == math.MaxInt64 {
		if g := float32(f); float64(g) == f {
			b.b = binary.BigEndian.AppendUint32(append(b.b, 0xca), math.Float32bits(g))
		} else {
			b.b = binary.BigEndian.AppendUint64(append(b.b, 0xcb), math.Float64bits(f))
		}
		return
	}
	switch {
	case n >= -32 && n < 1<<7:
		b.b = append(b.b, byte(n))
	case n >= 0 && n < 1<<8:
		b.b = append(b.b, 0xcc, byte(n))
	case n >= 0 && n < 1<<16:
		b.b = binary.BigEndian.AppendUint16(append(b.b, 0xcd), uint16(n))
	case n >= 0 && n < 1<<32:
		b.b = binary.BigEndian.AppendUint32(append(b.b, 0xce), uint32(n))
	case n >= 0:
		b.b = binary.BigEndian.AppendUint64(append(b.b, 0xcf), uint64(n))
	case n >= -1<<7:
		b.b = append(b.b, 0xd0, byte(n))
	case n >= -1<<15:
		b.b = binary.BigEndian.AppendUint16(append(b.b, 0xd1), uint16(n))
	case n >= -1<<31:
		b.b = binary.BigEndian.AppendUint32(append(b.b, 0xd2), uint32(n))
	default:
		b.b = binary.BigEndian.AppendUint64(append(b.b, 0xd3), uint64(n))
	}
}

func (b *buffer) msgpackTable(t *Table, depth int) {
	b.s.step()
	count, maxIndex, intKeys := 0, 0.0, true
	for k, _, ok := t.after(0); ok; count++ {
		f, isNumber := k.Float()
		intKeys = intKeys && isNumber && f > 0 && f == math.Floor(f)
		maxIndex = max(maxIndex, f)
		i, _ := t.indexOf(k)
		k, _, ok = t.after(i)
	}
	if intKeys && maxIndex == float64(count) {
		if count < 16 {
			b.b = append(b.b, 0x90|byte(count))
		} else {
			b.size(0xdc, count)
		}
		for i := 1; i <= count; i++ {
			b.msgpack(t.GetInt(i), depth)
		}
		return
	}
	if count < 16 {
		b.b = append(b.b, 0x80|byte(count))
	} else {
		b.size(0xde, count)
	}
	for k, v, ok := t.after(0); ok; {
		b.msgpack(k, depth)
		b.msgpack(v, depth)
		i, _ := t.indexOf(k)
		k, v, ok = t.after(i)
	}
}

const tooManyValues = "too many return values at once; use unpack_one or unpack_limit instead."

// An unpacker decodes MessagePack. errMsg holds the first error.
type unpacker struct {
	c      Call
	text   string
	at     int
	depth  int
	errMsg string
}

// msgpackUnpack decodes up to limit values starting at offset. Its Lua results are the next offset (-1
// at the end) and the values. If limit and offset are both 0, it returns all values and no offset.
func msgpackUnpack(c Call, limit, offset int) int {
	text := c.string(1)
	if offset < 0 || limit < 0 {
		return c.Errorf("Invalid request to unpack with offset of %d and limit of %d.", offset, len(text))
	}
	if offset > len(text) {
		return c.Errorf("Start offset %d greater than input length %d.", offset, len(text))
	}
	u := unpacker{c: c, text: text, at: offset}
	all := limit == 0 && offset == 0
	var results []Value
	if !all {
		results = append(results, Nil)
	}
	for n := 0; u.at < len(text) && (all || n < limit); n++ {
		if len(results)+2 > maxResults {
			return c.Errorf("stack overflow (%s)", tooManyValues)
		}
		v := c.s.build(u.value)
		if u.errMsg != "" {
			return c.Errorf("%s", u.errMsg)
		}
		results = append(results, v)
	}
	if !all {
		results[0] = Int(u.at)
		if u.at == len(text) {
			results[0] = Int(-1)
		}
	}
	return c.Return(results...)
}

// number reads n bytes as an integer.
func (u *unpacker) number(n int) uint64 {
	s := u.bytes(n)
	x := uint64(0)
	for i := range len(s) {
		x = x<<8 | uint64(s[i])
	}
	return x
}

func (u *unpacker) bytes(n int) string {
	if u.errMsg != "" || n > len(u.text)-u.at {
		u.fail("Missing bytes in input.")
		return ""
	}
	s := u.text[u.at : u.at+n]
	u.at += n
	return s
}

func (u *unpacker) fail(reason string) {
	if u.errMsg == "" {
		u.errMsg = reason
	}
}

func (u *unpacker) string(n int) Value {
	v, _ := u.c.s.shortString(u.bytes(n))
	return v
}

func (u *unpacker) value() Value {
	u.c.s.step()
	code := u.number(1)
	if u.errMsg != "" {
		return Nil
	}
	switch {
	case code < 0x80:
		return Int(int(code))
	case code < 0x90:
		return u.mapping(int(code & 15))
	case code < 0xa0:
		return u.array(int(code & 15))
	case code < 0xc0:
		return u.string(int(code & 31))
	case code >= 0xe0:
		return Int(int(int8(code)))
	}
	switch code {
	case 0xc0:
		return Nil
	case 0xc2, 0xc3:
		return Bool(code == 0xc3)
	case 0xd9:
		return u.string(int(u.number(1)))
	case 0xda:
		return u.string(int(u.number(2)))
	case 0xdb:
		return u.string(int(u.number(4)))
	case 0xca:
		return Number(float64(math.Float32frombits(uint32(u.number(4)))))
	case 0xcb:
		return Number(math.Float64frombits(u.number(8)))
	case 0xcc, 0xcd, 0xce:
		return number(float64(u.number(1 << (code - 0xcc))))
	case 0xd0:
		return Int(int(int8(u.number(1))))
	case 0xd1:
		return Int(int(int16(u.number(2))))
	case 0xd2:
		return Int(int(int32(u.number(4))))
	case 0xcf, 0xd3:
		return Int(int(int64(u.number(8))))
	case 0xdc:
		return u.array(int(u.number(2)))
	case 0xdd:
		return u.array(int(u.number(4)))
	case 0xde:
		return u.mapping(int(u.number(2)))
	case 0xdf:
		return u.mapping(int(u.number(4)))
	}
	u.fail("Bad data format in input.")
	return Nil
}

// enter begins an array or map and emulates Lua's stack limit, at two slots per level.
func (u *unpacker) enter(message string) {
	if u.depth++; 2*u.depth+1 > maxResults {
		u.c.Errorf("stack overflow (%s)", message)
	}
	u.c.s.step()
}

func (u *unpacker) array(n int) Value {
	u.enter("in function mp_decode_to_lua_array")
	t := u.c.s.NewTable(0, 0)
	for i := 1; i <= n && u.errMsg == ""; i++ {
		t.SetInt(i, u.value())
	}
	u.depth--
	return t.Value()
}

func (u *unpacker) mapping(n int) Value {
	u.enter(tooManyValues)
	t := u.c.s.NewTable(0, 0)
	for range n {
		key := u.value()
		v := u.value()
		if u.errMsg != "" {
			break
		}
		u.c.set(t, key, v)
	}
	u.depth--
	return t.Value()
}
