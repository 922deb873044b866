package script

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
)

// Conversions: https://redis.io/docs/latest/develop/programmability/lua-api/#data-type-conversion

// reader converts a RESP reply into Lua values. The reply comes from this server and is not validated.
type reader struct {
	state *lua.State
	buf   []byte
	pos   int
}

// line consumes the rest of the current line and returns it without the CRLF.
func (r *reader) line() []byte {
	rest := r.buf[r.pos:]
	n := bytes.IndexByte(rest, '\r')
	r.pos += n + len("\r\n")
	return rest[:n]
}

// count reads a length, or -1 for a null.
func (r *reader) count() int {
	n := 0
	for {
		c := r.buf[r.pos]
		r.pos++
		switch {
		case c == '-':
			r.line()
			return -1
		case c == '\r':
			r.pos++
			return n
		}
		n = n*10 + int(c-'0')
	}
}

func (r *reader) bytes(n int) []byte {
	b := r.buf[r.pos : r.pos+n]
	r.pos += n + len("\r\n")
	return b
}

func (r *reader) string(b []byte) lua.Value { return r.state.NewString(b) }

// value reads one reply.
func (r *reader) value() lua.Value {
	kind := r.buf[r.pos]
	r.pos++
	switch kind {
	case ':':
		n, _ := strconv.ParseInt(string(r.line()), 10, 64)
		return lua.Number(float64(n))
	case '$':
		n := r.count()
		if n < 0 {
			return lua.Bool(false)
		}
		return r.string(r.bytes(n))
	case '+':
		return r.tagged("ok", r.string(r.line()))
	case '-':
		return r.tagged("err", r.string(r.line()))
	case '*', '>':
		return r.array()
	case '_':
		r.line()
		return lua.Nil
	case '#':
		return lua.Bool(r.line()[0] == 't')
	case ',':
		f, _ := strconv.ParseFloat(string(r.line()), 64)
		return r.tagged("double", lua.Number(f))
	case '(':
		return r.tagged("big_number", r.string(r.line()))
	case '=':
		b := r.bytes(r.count())
		t := r.state.NewTable(0, 2)
		t.SetStr("format", r.string(b[:3]))
		t.SetStr("string", r.string(b[4:]))
		return r.tagged("verbatim_string", t.Value())
	case '%':
		return r.mapping()
	case '~':
		return r.set()
	case '|': // skip attributes, which precede the actual reply
		for range 2 * r.count() {
			r.value()
		}
		return r.value()
	}
	panic("script: unexpected reply type " + strconv.Quote(string(kind)))
}

func (r *reader) tagged(tag string, v lua.Value) lua.Value {
	t := r.state.NewTable(0, 1)
	t.SetStr(tag, v)
	return t.Value()
}

func (r *reader) array() lua.Value {
	n := r.count()
	if n < 0 {
		return lua.Bool(false)
	}
	t := r.state.NewTable(n, 0)
	for i := range n {
		t.SetInt(i+1, r.value())
	}
	return t.Value()
}

func (r *reader) mapping() lua.Value {
	n := r.count()
	t := r.state.NewTable(0, n)
	for range n {
		key, val := r.value(), r.value()
		if !key.IsNil() {
			t.Set(key, val)
		}
	}
	return r.tagged("map", t.Value())
}

func (r *reader) set() lua.Value {
	n := r.count()
	t := r.state.NewTable(0, n)
	for range n {
		if key := r.value(); !key.IsNil() {
			t.Set(key, lua.Bool(true))
		}
	}
	return r.tagged("set", t.Value())
}

const (
	// maxDepth is the maximum table nesting in a script's reply.
	maxDepth = 7995
	// maxReply limits a script's reply, in bytes. A few small tables that reference each other
	// repeatedly could otherwise exhaust memory.
	maxReply = 512 << 20
)

// writer encodes a script's return value as RESP.
type writer struct {
	out   *resp.Writer
	from  int  // offset of the reply in out
	resp3 bool // the script has called redis.setresp(3)
	depth int

	poll   func() error
	tables int   // number of tables written
	err    error // error from poll; stops further output
}

// pollInterval is the number of tables written between polls of the host.
const pollInterval = 4096

// replyLimiter is a [resp.Allocator] that limits the size of a reply.
type replyLimiter interface {
	// CheckReply returns an error if the reply cannot have n more bytes.
	CheckReply(n int) error
}

// fits reports whether a string of n bytes may be written. A table can contain the same long string many times.
func (w *writer) fits(n int) bool {
	if w.err == nil && len(w.out.Buf)+n > max(cap(w.out.Buf), rope.Large) {
		if limiter, ok := w.out.Room.(replyLimiter); ok {
			w.err = limiter.CheckReply(n)
		}
	}
	return w.err == nil
}

func (w *writer) value(v lua.Value) {
	switch v.Type() {
	case lua.TypeString:
		s, _ := v.Str()
		if w.fits(len(s)) {
			w.out.BulkString(s)
		}
	case lua.TypeNumber:
		f, _ := v.Float()
		w.out.Int(truncate(f))
	case lua.TypeBool:
		switch {
		case w.resp3:
			w.out.Bool(v.Truthy())
		case v.Truthy():
			w.out.Int(1)
		default:
			w.out.Null()
		}
	case lua.TypeTable:
		w.table(v.Table())
	default:
		w.out.Null()
	}
}

// cutAtNUL truncates s at the first NUL, as Redis's C strings do for single-line replies.
func cutAtNUL(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

// lineEnds replaces CR and LF, which would break the framing of a big number reply.
var lineEnds = strings.NewReplacer("\r", " ", "\n", " ")

// truncate converts f to an integer like a C cast on x86.
func truncate(f float64) int64 {
	if f >= -1<<63 && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

func (w *writer) table(t *lua.Table) {
	if w.tables++; w.tables%pollInterval == 0 && w.err == nil {
		w.err = w.poll()
	}
	if w.err != nil {
		return
	}
	if w.depth == maxDepth || len(w.out.Buf)-w.from > maxReply {
		w.out.Error("ERR reached lua stack limit")
		return
	}
	w.depth++
	defer func() { w.depth-- }()
	if !w.tagged(t) {
		w.array(t)
	}
}

// tagged writes t and returns true if it has a field that selects a RESP type, such as err, ok or map.
func (w *writer) tagged(t *lua.Table) bool {
	if t.IsList() {
		return false
	}
	if s, ok := t.GetStr("err").Str(); ok {
		w.out.Error(cutAtNUL(s))
		return true
	}
	if s, ok := t.GetStr("ok").Str(); ok {
		w.out.Status(cutAtNUL(s))
		return true
	}
	if f, ok := t.GetStr("double").Float(); ok {
		w.out.Double(f)
		return true
	}
	if m := t.GetStr("map").Table(); m != nil {
		w.out.Map(size(m))
		each(m, func(k, v lua.Value) {
			w.value(k)
			w.value(v)
		})
		return true
	}
	if m := t.GetStr("set").Table(); m != nil {
		w.out.Set(size(m))
		each(m, func(k, _ lua.Value) { w.value(k) })
		return true
	}
	if s, ok := t.GetStr("big_number").Str(); ok {
		w.out.BigNumber(lineEnds.Replace(cutAtNUL(s)))
		return true
	}
	if m := t.GetStr("verbatim_string").Table(); m != nil {
		s, isText := m.GetStr("string").Str()
		format, hasFormat := m.GetStr("format").Str()
		if isText && hasFormat {
			w.out.Verbatim((format + "   ")[:3], s)
			return true
		}
	}
	return false
}

func each(t *lua.Table, fn func(k, v lua.Value)) {
	for k, v, ok, _ := t.Next(lua.Nil); ok; k, v, ok, _ = t.Next(k) {
		fn(k, v)
	}
}

func size(t *lua.Table) (n int) {
	each(t, func(_, _ lua.Value) { n++ })
	return n
}

// array writes the elements up to the first that is nil.
func (w *writer) array(t *lua.Table) {
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		n++
	}
	w.out.Array(n)
	for i := range n {
		w.value(t.GetInt(i + 1))
	}
}
