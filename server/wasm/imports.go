package wasm

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"strings"
	"time"

	"github.com/tetratelabs/wazero/api"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/script"
)

// This file implements the host functions that modules import. Each reads its parameters from a stack
// slice and stores its result there. Byte strings are passed as an address and a length in the module's
// linear memory. A function that returns bytes writes as many as fit and returns the full length.

// hostFunc is a function that modules can import.
type hostFunc struct {
	name    string
	params  string // one letter each: i for i32, l for i64
	results string
	run     func(*Program, memory, []uint64)
}

func hostFuncs() []hostFunc {
	return []hostFunc{
		{"args", "ii", "i", (*Program).args},
		{"open", "iii", "i", (*Program).open},
		{"version", "i", "i", (*Program).version},
		{"size", "i", "i", (*Program).size},
		{"get", "iiiii", "i", (*Program).get},
		{"put", "iiiii", "", (*Program).put},
		{"del", "iii", "i", (*Program).del},
		{"scan", "ilii", "l", (*Program).scan},
		{"call", "iiii", "i", (*Program).command},
		{"reply", "iii", "", (*Program).reply},
		{"block", "l", "", (*Program).block},
		{"now", "", "l", (*Program).now},
		{"random", "", "l", func(_ *Program, _ memory, s []uint64) { s[0] = rand.Uint64() }},
		{"log", "iii", "", (*Program).logLine},
		{pollImport, "i", "", func(p *Program, _ memory, s []uint64) { p.poll(uint32(s[0])) }},
	}
}

// registerHostFuncs registers the host functions with the runtime.
func (p *Program) registerHostFuncs(ctx context.Context) error {
	b := p.runtime.NewHostModuleBuilder(hostModule)
	for _, f := range hostFuncs() {
		run := f.run
		b.NewFunctionBuilder().WithGoModuleFunction(api.GoModuleFunc(func(_ context.Context, m api.Module, stack []uint64) {
			defer p.savePanicStack()
			run(p, memory{m.Memory()}, stack)
		}), valueTypes(f.params), valueTypes(f.results)).Export(f.name)
	}
	_, err := b.Instantiate(ctx)
	return err
}

func valueTypes(letters string) (types []api.ValueType) {
	for _, l := range letters {
		if l == 'i' {
			types = append(types, api.ValueTypeI32)
		} else {
			types = append(types, api.ValueTypeI64)
		}
	}
	return types
}

// savePanicStack saves the stack trace if the server panicked inside a host function. The server's
// state may be inconsistent, so the panic is raised again after the runtime returns.
func (p *Program) savePanicStack() {
	if p.call.inHost != nil {
		p.call.stack = debug.Stack()
	}
}

// trap aborts the module's execution.
func trap(cause error) { panic(&trapError{cause}) }

// host returns the Host. It traps during module initialization, when there is none.
func (p *Program) host() Host {
	if p.call.host == nil {
		trap(errors.New("the module cannot access data during initialization"))
	}
	return p.call.host
}

// memory is a module's linear memory.
type memory struct{ api.Memory }

// view returns a slice of linear memory, valid until the module resumes. It traps if the range is out
// of bounds.
func (m memory) view(at, n uint64) []byte {
	if uint32(n) == 0 {
		return nil
	}
	if m.Memory != nil {
		if b, ok := m.Read(uint32(at), uint32(n)); ok {
			return b
		}
	}
	trap(fmt.Errorf("%d bytes at address %#x are outside of its memory", uint32(n), uint32(at)))
	return nil
}

// copyOut copies as much of data as fits into the module's buffer and returns len(data).
func (m memory) copyOut(at, capacity uint64, data []byte) uint64 {
	copy(m.view(at, min(uint64(uint32(capacity)), uint64(len(data)))), data)
	return uint64(len(data))
}

// args(buf, cap) → len writes the command's arguments, each with a 4-byte length prefix.
func (p *Program) args(m memory, s []uint64) {
	need := 0
	for _, a := range p.call.args {
		need += 4 + len(a)
	}
	if capacity := int(uint32(s[1])); capacity >= need {
		buf := m.view(s[0], uint64(need))[:0]
		for _, a := range p.call.args {
			buf = append(binary.LittleEndian.AppendUint32(buf, uint32(len(a))), a...)
		}
	}
	s[0] = uint64(need)
}

const minusOne = math.MaxUint32 // -1 as an i32

// open(key, len, type) → value returns a handle, or -1 on error.
func (p *Program) open(m memory, s []uint64) {
	host, t := p.host(), uint32(s[2])
	if int64(t) >= int64(len(p.Types)) {
		trap(fmt.Errorf("unknown type index %d", t))
	}
	if len(p.call.values) >= maxOpenValues {
		trap(errors.New("too many open values"))
	}
	key := m.view(s[0], s[1])
	p.call.inHost = host
	v, err := host.Open(key, p.Types[t])
	p.call.inHost = nil
	if err != nil {
		p.call.recordHostErr(err)
		s[0] = minusOne
		return
	}
	s[0] = uint64(len(p.call.values))
	p.call.values = append(p.call.values, v)
}

// maxOpenValues limits the values opened by one call.
const maxOpenValues = 1 << 20

// value resolves a handle. It returns nil for the -1 of a failed open.
func (p *Program) value(number uint64) script.Value {
	n := uint32(number)
	if n == minusOne && p.call.hostErr != nil {
		return nil
	}
	if int64(n) >= int64(len(p.call.values)) {
		trap(fmt.Errorf("invalid value handle %d", int32(n)))
	}
	return p.call.values[n]
}

// version(value) → layout version of the stored value
func (p *Program) version(_ memory, s []uint64) {
	v := p.value(s[0])
	s[0] = 0
	if v != nil {
		s[0] = uint64(uint32(v.Version()))
	}
}

// size(value) → number of fields
func (p *Program) size(_ memory, s []uint64) {
	v := p.value(s[0])
	s[0] = 0
	if v != nil {
		s[0] = uint64(uint32(v.Len()))
	}
}

// get(value, field, len, buf, cap) → len, or -1 if the field does not exist
func (p *Program) get(m memory, s []uint64) {
	v, field := p.value(s[0]), m.view(s[1], s[2])
	s[0] = minusOne
	if v == nil {
		return
	}
	p.call.inHost = v
	data, ok := v.Get(field)
	p.call.inHost = nil
	if ok {
		s[0] = m.copyOut(s[3], s[4], data)
		p.copied(min(len(data), int(uint32(s[4]))))
	}
}

// put(value, field, len, data, len)
func (p *Program) put(m memory, s []uint64) {
	v, field, data := p.value(s[0]), m.view(s[1], s[2]), m.view(s[3], s[4])
	if v == nil {
		return
	}
	p.call.inHost = v
	err := v.Put(field, data)
	p.call.inHost = nil
	if err != nil {
		p.call.recordHostErr(err)
	}
	p.copied(len(data))
}

// copyBytesPerPoll is how many bytes host functions may copy before asking the server whether the
// module may continue.
const copyBytesPerPoll = 4 << 20

// copied counts n bytes copied by a host function toward the next poll of the server. Copying takes
// time that the module's fuel (instruction) counter does not see.
func (p *Program) copied(n int) {
	if p.call.bytesCopied += n; p.call.bytesCopied >= copyBytesPerPoll {
		p.call.bytesCopied = 0
		p.poll(0)
	}
}

// del(value, field, len) → 0 or 1
func (p *Program) del(m memory, s []uint64) {
	v, field := p.value(s[0]), m.view(s[1], s[2])
	s[0] = 0
	if v == nil {
		return
	}
	p.call.inHost = v
	ok, err := v.Del(field)
	p.call.inHost = nil
	if err != nil {
		p.call.recordHostErr(err)
	} else if ok {
		s[0] = 1
	}
}

// scan(value, cursor, buf, cap) → cursor writes a 4-byte total length, followed by length-prefixed
// fields and data. If they do not fit, only the total is written and the cursor is unchanged.
func (p *Program) scan(m memory, s []uint64) {
	v, cursor, capacity := p.value(s[0]), s[1], int(uint32(s[3]))
	if capacity < 4 {
		trap(errors.New("the scan buffer must be at least 4 bytes"))
	}
	c := &p.call
	c.buf = append(c.buf[:0], 0, 0, 0, 0)
	next := uint64(0)
	if v != nil {
		c.inHost = v
		next = v.Scan(cursor, func(field, data []byte) {
			for _, b := range [][]byte{field, data} {
				c.buf = append(binary.LittleEndian.AppendUint32(c.buf, uint32(len(b))), b...)
			}
		})
		c.inHost = nil
	}
	binary.LittleEndian.PutUint32(c.buf, uint32(len(c.buf)-4))
	if len(c.buf) > capacity {
		next = cursor
		c.buf = c.buf[:4]
	}
	m.copyOut(s[2], s[3], c.buf)
	s[0] = next
	p.copied(len(c.buf))
}

// call(args, len, buf, cap) → len executes a command. With no arguments, it returns the previous
// reply again.
func (p *Program) command(m memory, s []uint64) {
	host, c := p.host(), &p.call
	if uint32(s[1]) == 0 {
		s[0] = m.copyOut(s[2], s[3], c.reply)
		return
	}
	c.buf = append(c.buf[:0], m.view(s[0], s[1])...)
	c.callArgs = c.callArgs[:0]
	for rest := c.buf; len(rest) > 0; {
		if len(rest) < 4 || uint64(binary.LittleEndian.Uint32(rest)) > uint64(len(rest)-4) {
			trap(errors.New("call arguments exceed the given length"))
		}
		n := 4 + int(binary.LittleEndian.Uint32(rest))
		c.callArgs = append(c.callArgs, rest[4:n:n])
		rest = rest[n:]
	}
	c.inHost = host
	reply, pollDue := host.Call(c.callArgs)
	c.inHost = nil
	if c.reply = nil; len(reply) > int(uint32(s[3])) {
		c.reply = append(c.reply, reply...) // the module will retry with a larger buffer
	}
	s[0] = m.copyOut(s[2], s[3], reply)
	if pollDue {
		p.pollHost(time.Now())
	}
}

// The kinds of replies.
const (
	replyInt    = 'i' // data is an 8-byte integer
	replyDouble = 'd' // data is an 8-byte float
	replyString = '$'
	replyStatus = '+'
	replyError  = '-'
	replyNull   = '_'
	replyArray  = '*' // len is the number of elements that follow
	replyMap    = '%' // len is the number of pairs that follow
)

// reply(kind, data, len)
func (p *Program) reply(m memory, s []uint64) {
	p.host()
	kind, n := uint32(s[0]), uint32(s[2])
	r := &p.call.output
	parts := 0
	switch {
	case kind != replyArray && kind != replyMap:
	case n > math.MaxInt32/2:
		trap(errors.New("a reply has too many elements"))
	case kind == replyMap:
		parts = 2 * int(n)
	default:
		parts = int(n)
	}
	top := len(r.open) == 0
	if err := r.next(parts); err != nil {
		trap(err)
	}
	switch kind {
	case replyInt, replyDouble:
		if n != 8 {
			trap(errors.New("a numeric reply must be 8 bytes"))
		}
		if bits := binary.LittleEndian.Uint64(m.view(s[1], s[2])); kind == replyInt {
			r.out.Int(int64(bits))
		} else {
			r.out.Double(math.Float64frombits(bits))
		}
	case replyString:
		r.out.Bulk(m.view(s[1], s[2]))
	case replyStatus:
		r.out.Status(string(m.view(s[1], s[2])))
	case replyError:
		if text := string(m.view(s[1], s[2])); top {
			r.failed = resp.NewError(text)
		} else {
			r.out.Error(text)
		}
	case replyNull:
		r.out.Null()
	case replyArray:
		r.out.Array(int(n))
	case replyMap:
		r.out.Map(int(n))
	default:
		trap(fmt.Errorf("unknown reply kind %d", kind))
	}
	if kind == replyString {
		p.copied(int(n))
	}
}

// block(ms) blocks the command on its keys. It is re-executed when one of them changes.
func (p *Program) block(_ memory, s []uint64) {
	p.host()
	// A negative timeout has already expired. Wait 1 ms, since 0 would mean forever.
	if p.call.wait = int64(s[0]); p.call.wait < 0 {
		p.call.wait = 1
	}
}

// now() → ms
func (p *Program) now(_ memory, s []uint64) {
	if p.call.host == nil {
		s[0] = uint64(time.Now().UnixMilli())
		return
	}
	s[0] = uint64(p.call.host.Now())
}

// levelNotice equals redis.LOG_NOTICE in Lua.
const levelNotice = 2

// maxLogLen is the maximum length of a module's log message, in bytes.
const maxLogLen = 1024

// log(level, text, len)
func (p *Program) logLine(m memory, s []uint64) {
	p.log(int(min(uint32(s[0]), levelNotice+1)), string(m.view(s[1], min(uint64(uint32(s[2])), maxLogLen))))
}

func (p *Program) log(level int, text string) {
	text = "module " + p.Name + ": " + strings.TrimRight(text, "\r\n")
	if p.call.host != nil {
		p.call.host.Log(level, text)
	} else if p.opt.Log != nil {
		p.opt.Log(level, text)
	}
}

// poll is called with the current call depth whenever the module's injected fuel counter reaches zero.
// At most once per millisecond, it asks the server whether the module may continue.
func (p *Program) poll(depth uint32) {
	if depth > maxCallDepth {
		trap(errors.New("stack overflow"))
	}
	c := &p.call
	now := time.Now()
	if c.polled.IsZero() {
		c.polled = now
	}
	if now.Sub(c.polled) >= time.Millisecond {
		p.pollHost(now)
	}
}

// pollHost asks the server whether the module may continue, and traps if not.
func (p *Program) pollHost(now time.Time) {
	c := &p.call
	poll := c.poll
	if poll == nil {
		poll = c.host.Poll
	}
	c.inHost = poll
	err := poll()
	c.inHost = nil
	if err != nil {
		trap(err)
	}
	c.polled = now
}
