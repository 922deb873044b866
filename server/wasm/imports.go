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

// What modules can call. Each function gets its parameters in a stack, and leaves its result there.
// Bytes are an address in the module's memory and a length; where a function gives some, it writes
// as many as there is room for, and returns how many there are.

// function is one that modules import.
type function struct {
	name    string
	params  string // i: 32 bits, l: 64 bits
	results string
	run     func(*Program, memory, []uint64)
}

func functions() []function {
	return []function{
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

// offer makes the functions known to the runtime.
func (p *Program) offer(ctx context.Context) error {
	b := p.runtime.NewHostModuleBuilder(hostModule)
	for _, f := range functions() {
		run := f.run
		b.NewFunctionBuilder().WithGoModuleFunction(api.GoModuleFunc(func(_ context.Context, m api.Module, stack []uint64) {
			defer p.keepStack()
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

// keepStack keeps where the server stopped, if it did: what it had begun is half done, and goes on
// as a panic when the engine has returned.
func (p *Program) keepStack() {
	if p.call.away != nil {
		p.call.stack = debug.Stack()
	}
}

// stop ends the module's run.
func stop(cause error) { panic(&ended{cause}) }

// host is the server, for a function that needs a command to run.
func (p *Program) host() Host {
	if p.call.host == nil {
		stop(errors.New("the module asks for data while it starts"))
	}
	return p.call.host
}

// memory is the memory of a module.
type memory struct{ api.Memory }

// view returns bytes of the module, which are its own: they are valid until it runs again.
func (m memory) view(at, n uint64) []byte {
	if uint32(n) == 0 {
		return nil
	}
	if m.Memory != nil {
		if b, ok := m.Read(uint32(at), uint32(n)); ok {
			return b
		}
	}
	stop(fmt.Errorf("%d bytes at address %#x are outside of its memory", uint32(n), uint32(at)))
	return nil
}

// give writes what there is room for, and returns how much there is.
func (m memory) give(at, room uint64, data []byte) uint64 {
	copy(m.view(at, min(uint64(uint32(room)), uint64(len(data)))), data)
	return uint64(len(data))
}

// args(buf, cap) → len: all words of the command, each after its length in four bytes
func (p *Program) args(m memory, s []uint64) {
	need := 0
	for _, a := range p.call.args {
		need += 4 + len(a)
	}
	if room := int(uint32(s[1])); room >= need {
		buf := m.view(s[0], uint64(need))[:0]
		for _, a := range p.call.args {
			buf = append(binary.LittleEndian.AppendUint32(buf, uint32(len(a))), a...)
		}
	}
	s[0] = uint64(need)
}

const none = math.MaxUint32 // -1 for the module

// open(key, len, type) → value: -1 if the server refuses
func (p *Program) open(m memory, s []uint64) {
	host, t := p.host(), uint32(s[2])
	if int64(t) >= int64(len(p.Types)) {
		stop(fmt.Errorf("it has no type %d", t))
	}
	if len(p.call.values) >= valuesMost {
		stop(errors.New("it opens too many values"))
	}
	key := m.view(s[0], s[1])
	p.call.away = host
	v, err := host.Open(key, p.Types[t])
	p.call.away = nil
	if err != nil {
		p.call.refuse(err)
		s[0] = none
		return
	}
	s[0] = uint64(len(p.call.values))
	p.call.values = append(p.call.values, v)
}

// valuesMost is how many values a call may open.
const valuesMost = 1 << 20

// value is what open returned a number for; nil if it refused.
func (p *Program) value(number uint64) script.Value {
	n := uint32(number)
	if n == none && p.call.refused != nil {
		return nil
	}
	if int64(n) >= int64(len(p.call.values)) {
		stop(fmt.Errorf("it has opened no value %d", int32(n)))
	}
	return p.call.values[n]
}

// version(value) → version of the layout in which the value is stored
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

// get(value, field, len, buf, cap) → len: -1 if it is not there
func (p *Program) get(m memory, s []uint64) {
	v, field := p.value(s[0]), m.view(s[1], s[2])
	s[0] = none
	if v == nil {
		return
	}
	p.call.away = v
	data, there := v.Get(field)
	p.call.away = nil
	if there {
		s[0] = m.give(s[3], s[4], data)
		p.copied(min(len(data), int(uint32(s[4]))))
	}
}

// put(value, field, len, data, len)
func (p *Program) put(m memory, s []uint64) {
	v, field, data := p.value(s[0]), m.view(s[1], s[2]), m.view(s[3], s[4])
	if v == nil {
		return
	}
	p.call.away = v
	err := v.Put(field, data)
	p.call.away = nil
	if err != nil {
		p.call.refuse(err)
	}
	p.copied(len(data))
}

// copiedMost is how many bytes the server copies for a module before others may speak.
const copiedMost = 4 << 20

// copied counts bytes that a function has copied: a few calls can take as long as many rounds.
func (p *Program) copied(n int) {
	if p.call.moved += n; p.call.moved >= copiedMost {
		p.call.moved = 0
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
	p.call.away = v
	there, err := v.Del(field)
	p.call.away = nil
	if err != nil {
		p.call.refuse(err)
	} else if there {
		s[0] = 1
	}
}

// scan(value, cursor, buf, cap) → cursor. The buffer begins with the number of bytes that follow:
// fields and data, each after its length. If there is no room for them, nothing but this number is
// written, and the cursor is the same.
func (p *Program) scan(m memory, s []uint64) {
	v, cursor, room := p.value(s[0]), s[1], int(uint32(s[3]))
	if room < 4 {
		stop(errors.New("scan needs room for four bytes"))
	}
	c := &p.call
	c.buf = append(c.buf[:0], 0, 0, 0, 0)
	next := uint64(0)
	if v != nil {
		c.away = v
		next = v.Scan(cursor, func(field, data []byte) {
			for _, b := range [][]byte{field, data} {
				c.buf = append(binary.LittleEndian.AppendUint32(c.buf, uint32(len(b))), b...)
			}
		})
		c.away = nil
	}
	binary.LittleEndian.PutUint32(c.buf, uint32(len(c.buf)-4))
	if len(c.buf) > room {
		next = cursor
		c.buf = c.buf[:4]
	}
	m.give(s[2], s[3], c.buf)
	s[0] = next
	p.copied(len(c.buf))
}

// call(words, len, buf, cap) → len. Without words it gives the last reply once more.
func (p *Program) command(m memory, s []uint64) {
	host, c := p.host(), &p.call
	if uint32(s[1]) == 0 {
		s[0] = m.give(s[2], s[3], c.reply)
		return
	}
	c.buf = append(c.buf[:0], m.view(s[0], s[1])...)
	c.words = c.words[:0]
	for rest := c.buf; len(rest) > 0; {
		if len(rest) < 4 || uint64(binary.LittleEndian.Uint32(rest)) > uint64(len(rest)-4) {
			stop(errors.New("the words of a call are longer than it says"))
		}
		n := 4 + int(binary.LittleEndian.Uint32(rest))
		c.words = append(c.words, rest[4:n:n])
		rest = rest[n:]
	}
	c.away = host
	reply, due := host.Call(c.words)
	c.away = nil
	if c.reply = nil; len(reply) > int(uint32(s[3])) {
		c.reply = append(c.reply, reply...) // the module will ask for it again
	}
	s[0] = m.give(s[2], s[3], reply)
	if due {
		p.ask(time.Now())
	}
}

// The kinds of replies.
const (
	replyInt    = 'i' // eight bytes
	replyDouble = 'd' // likewise
	replyString = '$'
	replyStatus = '+'
	replyError  = '-'
	replyNull   = '_'
	replyArray  = '*' // the length is the number of replies that follow
	replyMap    = '%' // likewise, of pairs
)

// reply(kind, data, len)
func (p *Program) reply(m memory, s []uint64) {
	p.host()
	kind, n := uint32(s[0]), uint32(s[2])
	r := &p.call.answer
	parts := 0
	switch {
	case kind != replyArray && kind != replyMap:
	case n > math.MaxInt32/2:
		stop(errors.New("a reply has too many parts"))
	case kind == replyMap:
		parts = 2 * int(n)
	default:
		parts = int(n)
	}
	top := len(r.open) == 0
	if err := r.next(parts); err != nil {
		stop(err)
	}
	switch kind {
	case replyInt, replyDouble:
		if n != 8 {
			stop(errors.New("a number has eight bytes"))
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
		stop(fmt.Errorf("there is no reply of kind %d", kind))
	}
	if kind == replyString {
		p.copied(int(n))
	}
}

// block(ms): the command waits for its keys, and runs again
func (p *Program) block(_ memory, s []uint64) {
	p.host()
	if p.call.wait = int64(s[0]); p.call.wait < 0 { // a deadline that has passed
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

// Levels of the log, as scripts have them.
const levelNotice = 2

// textMost is how long a line of a module is in the log, in bytes.
const textMost = 1024

// log(level, text, len)
func (p *Program) logLine(m memory, s []uint64) {
	p.log(int(min(uint32(s[0]), levelNotice+1)), string(m.view(s[1], min(uint64(uint32(s[2])), textMost))))
}

func (p *Program) log(level int, text string) {
	text = "module " + p.Name + ": " + strings.TrimRight(text, "\r\n")
	if p.call.host != nil {
		p.call.host.Log(level, text)
	} else if p.opt.Log != nil {
		p.opt.Log(level, text)
	}
}

// poll is called every ten thousand rounds, with the number of functions that are within each other. It
// asks the server once in a millisecond or less often whether the module may go on.
func (p *Program) poll(depth uint32) {
	if depth > depthMost {
		stop(errors.New("stack overflow"))
	}
	c := &p.call
	now := time.Now()
	if c.polled.IsZero() {
		c.polled = now
	}
	if now.Sub(c.polled) >= time.Millisecond {
		p.ask(now)
	}
}

// ask asks the server whether the module may go on.
func (p *Program) ask(now time.Time) {
	c := &p.call
	ask := c.poll
	if ask == nil {
		ask = c.host.Poll
	}
	c.away = ask
	err := ask()
	c.away = nil
	if err != nil {
		stop(err)
	}
	c.polled = now
}
