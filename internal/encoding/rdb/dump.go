package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// ErrDumpTrailer says that a DUMP payload is too short, or that
// its checksum does not match: what RESTORE answers with "DUMP payload version or
// checksum are wrong".
var ErrDumpTrailer = errors.New("rdb: dump payload version or checksum are wrong")

// dumpTrailer is the length of what stands behind the value: the version in two
// bytes and the checksum in eight, both little endian.
const dumpTrailer = 10

// AppendDump appends the DUMP payload of v in the given version of the format.
func (a *Appender) AppendDump(dst []byte, v Value, version int) []byte {
	if v.Kind == KindString {
		return a.AppendDumpString(dst, v.String, version)
	}
	var body bytes.Buffer
	w := NewWriter(&body, Options{Version: version, Compress: a.Compress, NoChecksum: true})
	w.PutValue(v)
	if err := w.Flush(); err != nil {
		panic("rdb: a buffer refused bytes: " + err.Error())
	}
	return AppendDumpRaw(dst, v.Type.In(version), body.Bytes(), version)
}

// AppendDumpString appends the DUMP payload of a string in the given version of
// the format.
func (a *Appender) AppendDumpString(dst, s []byte, version int) []byte {
	start := len(dst)
	dst = append(dst, byte(TypeString))
	dst = a.AppendString(dst, s)
	return appendDumpTrailer(dst, start, version)
}

// AppendDumpRaw appends the DUMP payload of a value whose layout, as t has it, is
// body.
func AppendDumpRaw(dst []byte, t Type, body []byte, version int) []byte {
	start := len(dst)
	dst = append(dst, byte(t))
	dst = append(dst, body...)
	return appendDumpTrailer(dst, start, version)
}

func appendDumpTrailer(dst []byte, start, version int) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, uint16(version))
	return binary.LittleEndian.AppendUint64(dst, CRC64(0, dst[start:]))
}

// ParseDump returns the value of a DUMP payload, in memory of its own. The error
// is ErrDumpTrailer, or an *Error when the trailer is right but the value is not:
// "Bad data format" to a client. A checksum of zero means none only in the
// versions of Redis 7.4 and later, which send such payloads when they migrate slots.
// Bytes between the value and the trailer are ignored, as in Redis.
func ParseDump(payload []byte) (Value, error) { return parseDump(payload, true) }

// ParseDumpUnsummed is ParseDump for a payload whose checksum does not matter.
func ParseDumpUnsummed(payload []byte) (Value, error) { return parseDump(payload, false) }

// DumpVersion returns the version in a payload's trailer, 0 if it has none.
func DumpVersion(payload []byte) int {
	if len(payload) < dumpTrailer {
		return 0
	}
	return int(binary.LittleEndian.Uint16(payload[len(payload)-dumpTrailer:]))
}

// Relabel returns a valid payload with [Version] in its trailer, if that version has its type.
func Relabel(payload []byte) ([]byte, bool) {
	t := Type(payload[0])
	if t > TypeStreamListpacks2 {
		return nil, false
	}
	return AppendDumpRaw(make([]byte, 0, len(payload)), t, payload[1:len(payload)-dumpTrailer], Version), true
}

// openDump checks what stands behind a payload, and returns what stands before that.
func openDump(payload []byte, summed bool) (*input, error) {
	n := len(payload) - dumpTrailer
	if n < 0 {
		return nil, ErrDumpTrailer
	}
	version := DumpVersion(payload)
	stored := binary.LittleEndian.Uint64(payload[n+2:])
	if stored == 0 && version > VersionShared && version < VersionValkey {
		summed = false
	}
	if summed && stored != CRC64(0, payload[:n+2]) {
		return nil, ErrDumpTrailer
	}
	return &input{buf: payload, end: n, size: int64(n), version: version}, nil
}

func parseDump(payload []byte, summed bool) (v Value, err error) {
	defer Contain(&err)
	in, err := openDump(payload, summed)
	if err != nil {
		return Value{}, err
	}
	if t := Type(in.byte()); in.known(t) {
		in.value(0, t, &v, nil)
	} else {
		in.failUnknown(0, "the value", t)
	}
	if in.err != nil {
		return Value{}, in.err
	}
	return v, nil
}

// AppendFunctionDump appends the payload of FUNCTION DUMP: the sources of all libraries.
func (a *Appender) AppendFunctionDump(dst []byte, libraries [][]byte, version int) []byte {
	start := len(dst)
	for _, code := range libraries {
		dst = a.AppendString(append(dst, opFunction), code)
	}
	return appendDumpTrailer(dst, start, version)
}

// ParseFunctionDump returns the libraries of such a payload, in memory of their own.
// The checksum matters if summed says so.
func ParseFunctionDump(payload []byte, summed bool) (libraries [][]byte, err error) {
	defer Contain(&err)
	in, err := openDump(payload, summed)
	if err != nil {
		return nil, err
	}
	for in.pos < in.end {
		if op := in.byte(); op != opFunction {
			in.failf(in.offset(), "opcode %d is no function", op)
		}
		code := in.string(nil)
		if in.err != nil {
			return nil, in.err
		}
		libraries = append(libraries, code)
	}
	return libraries, nil
}
