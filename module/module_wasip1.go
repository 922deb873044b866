package module

import (
	"encoding/binary"
	"unsafe"
)

//go:wasmimport vedette args
func hostArgs(buf unsafe.Pointer, capacity uint32) uint32

//go:wasmimport vedette open
func hostOpen(key unsafe.Pointer, size, typ uint32) int32

//go:wasmimport vedette version
func hostVersion(value int32) uint32

//go:wasmimport vedette size
func hostSize(value int32) uint32

//go:wasmimport vedette get
func hostGet(value int32, field unsafe.Pointer, size uint32, buf unsafe.Pointer, capacity uint32) int32

//go:wasmimport vedette put
func hostPut(value int32, field unsafe.Pointer, size uint32, data unsafe.Pointer, length uint32)

//go:wasmimport vedette del
func hostDel(value int32, field unsafe.Pointer, size uint32) uint32

//go:wasmimport vedette scan
func hostScan(value int32, cursor uint64, buf unsafe.Pointer, capacity uint32) uint64

//go:wasmimport vedette call
func hostCall(args unsafe.Pointer, size uint32, buf unsafe.Pointer, capacity uint32) uint32

//go:wasmimport vedette reply
func hostReply(kind uint32, data unsafe.Pointer, size uint32)

//go:wasmimport vedette block
func hostBlock(ms int64)

//go:wasmimport vedette now
func hostNow() int64

//go:wasmimport vedette random
func hostRandom() uint64

//go:wasmimport vedette log
func hostLog(level uint32, text unsafe.Pointer, size uint32)

func ptrLen(b []byte) (unsafe.Pointer, uint32) {
	return unsafe.Pointer(unsafe.SliceData(b)), uint32(len(b))
}

// Args returns the command's arguments, including its name.
func Args() (args [][]byte) {
	buf := make([]byte, hostArgs(nil, 0))
	p, capacity := ptrLen(buf)
	hostArgs(p, capacity)
	for len(buf) > 0 {
		n := 4 + binary.LittleEndian.Uint32(buf)
		args = append(args, buf[4:n])
		buf = buf[n:]
	}
	return args
}

// Value is a handle to a custom-type value: a map of byte strings that the server stores under a key.
// Changes are committed when the command succeeds.
type Value int32

// Open returns the value at key. typ is the zero-based index of its {"type": …} line in the module
// description. If ok is false, the command fails with the server's error.
func Open(key []byte, typ int) (v Value, ok bool) {
	p, n := ptrLen(key)
	v = Value(hostOpen(p, n, uint32(typ)))
	return v, v >= 0
}

// Version returns the layout version of the stored value.
func (v Value) Version() int { return int(hostVersion(int32(v))) }

// Len returns the number of fields.
func (v Value) Len() int { return int(hostSize(int32(v))) }

// Get returns the data of a field.
func (v Value) Get(field []byte) (data []byte, ok bool) {
	p, n := ptrLen(field)
	size := hostGet(int32(v), p, n, nil, 0)
	if size < 0 {
		return nil, false
	}
	data = make([]byte, size)
	to, capacity := ptrLen(data)
	hostGet(int32(v), p, n, to, capacity)
	return data, true
}

// Put sets a field.
func (v Value) Put(field, data []byte) {
	p, n := ptrLen(field)
	from, size := ptrLen(data)
	hostPut(int32(v), p, n, from, size)
}

// Del deletes a field and reports whether it existed.
func (v Value) Del(field []byte) bool {
	p, n := ptrLen(field)
	return hostDel(int32(v), p, n) == 1
}

// Scan visits a batch of fields and returns the next cursor. Iteration starts and ends with cursor 0.
func (v Value) Scan(cursor uint64, visit func(field, data []byte)) uint64 {
	buf := make([]byte, 64<<10)
	p, capacity := ptrLen(buf)
	next := hostScan(int32(v), cursor, p, capacity)
	if need := 4 + binary.LittleEndian.Uint32(buf); need > capacity {
		buf = make([]byte, need)
		p, capacity = ptrLen(buf)
		next = hostScan(int32(v), cursor, p, capacity)
	}
	nextItem := func() []byte {
		n := 4 + binary.LittleEndian.Uint32(buf)
		w := buf[4:n]
		buf = buf[n:]
		return w
	}
	for buf = buf[4 : 4+binary.LittleEndian.Uint32(buf)]; len(buf) > 0; {
		field := nextItem()
		visit(field, nextItem())
	}
	return next
}

// Call runs a command and returns its reply in RESP.
func Call(args ...[]byte) []byte {
	var request []byte
	for _, w := range args {
		request = append(binary.LittleEndian.AppendUint32(request, uint32(len(w))), w...)
	}
	p, n := ptrLen(request)
	reply := make([]byte, 256)
	to, capacity := ptrLen(reply)
	size := hostCall(p, n, to, capacity)
	if size > capacity {
		reply = make([]byte, size)
		to, capacity = ptrLen(reply)
		hostCall(nil, 0, to, capacity)
	}
	return reply[:size]
}

// Each Reply function writes the command's reply, or the next element of an array or map.

// ReplyInt replies with an integer.
func ReplyInt(v int64) { hostReply('i', unsafe.Pointer(&v), 8) }

// ReplyDouble replies with a floating point number.
func ReplyDouble(v float64) { hostReply('d', unsafe.Pointer(&v), 8) }

// ReplyBytes replies with a string.
func ReplyBytes(s []byte) { replyText('$', s) }

// ReplyStatus replies with a simple string such as OK.
func ReplyStatus(s string) { replyText('+', []byte(s)) }

// ReplyError replies with an error, which starts with an upper-case prefix such as ERR. If the error is
// the whole reply, and not an array element, the command's uncommitted changes to a [Value] are discarded.
func ReplyError(s string) { replyText('-', []byte(s)) }

// ReplyNull replies with a null.
func ReplyNull() { hostReply('_', nil, 0) }

// ReplyArray begins an array: n replies must follow.
func ReplyArray(n int) { hostReply('*', nil, uint32(n)) }

// ReplyMap begins a map: n pairs of replies must follow.
func ReplyMap(n int) { hostReply('%', nil, uint32(n)) }

func replyText(kind uint32, s []byte) {
	p, n := ptrLen(s)
	hostReply(kind, p, n)
}

// Block blocks the command on its keys for up to ms milliseconds (0 means forever). The command is
// re-executed when one of the keys changes.
func Block(ms int64) { hostBlock(ms) }

// Now returns the command's timestamp in Unix milliseconds.
func Now() int64 { return hostNow() }

// Random returns a random number.
func Random() uint64 { return hostRandom() }

// Log writes a line into the server's log; level is 0 (debug) to 3 (warning).
func Log(level int, text string) {
	p, n := ptrLen([]byte(text))
	hostLog(uint32(level), p, n)
}
