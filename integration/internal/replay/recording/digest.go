package recording

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"reflect"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// digestBytes is the size of a digest per event. Each entry covers all outputs so far, so a collision
// only delays the detection of a difference by one event.
const digestBytes = 2

// Digest replays a recording and returns a digest of the Machine's outputs.
func Digest(in io.Reader) (digest []byte, err error) {
	h := hasher{fields: map[reflect.Type][]string{}}
	var sum uint32
	err = Replay(in, func(_ failover.Event, out *Output) {
		h.buf = h.buf[:0]
		h.add(reflect.ValueOf(out))
		sum = crc32.Update(sum, crc32.IEEETable, h.buf)
		digest = binary.LittleEndian.AppendUint16(digest, uint16(sum))
	})
	return digest, err
}

// Events returns the number of events that a digest covers.
func Events(digest []byte) int { return len(digest) / digestBytes }

// FirstDifference returns the number of the first event, counting from 1, at which two digests differ. It
// returns 0 if they are equal.
func FirstDifference(a, b []byte) int {
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || a[i] != b[i] {
			return i/digestBytes + 1
		}
	}
	return 0
}

// hasher serializes values. It omits package names and zero fields, so that moving a type or adding an
// unused field does not change a digest.
type hasher struct {
	buf    []byte
	fields map[reflect.Type][]string // exported field names by index; "" for other fields
}

func (h *hasher) number(n uint64) { h.buf = binary.AppendUvarint(h.buf, n) }

func (h *hasher) text(s string) {
	h.number(uint64(len(s)))
	h.buf = append(h.buf, s...)
}

func (h *hasher) add(v reflect.Value) {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		h.text(v.String())
	case v.CanInt():
		h.number(uint64(v.Int()))
	case v.CanUint():
		h.number(v.Uint())
	case v.CanFloat():
		h.number(math.Float64bits(v.Float()))
	case kind == reflect.Struct:
		h.addStruct(v)
	case kind == reflect.Slice, kind == reflect.Array:
		h.number(uint64(v.Len()))
		for i := range v.Len() {
			h.add(v.Index(i))
		}
	case kind == reflect.Map:
		h.addMap(v)
	case v.IsZero():
		h.number(0)
	case kind == reflect.Interface:
		h.addDynamic(v)
	case kind == reflect.Pointer:
		h.add(v.Elem())
	default: // true
		h.number(1)
	}
}

// addDynamic adds the value in an interface, with its type if that carries meaning.
func (h *hasher) addDynamic(v reflect.Value) {
	switch v.Type() {
	case reflect.TypeFor[failover.Action]():
		h.text(v.Elem().Type().Name())
	case reflect.TypeFor[failover.Body]():
		h.text(failover.Command{Body: v.Interface().(failover.Body)}.Kind())
	}
	h.add(v.Elem())
}

func (h *hasher) addStruct(v reflect.Value) {
	if t, ok := reflect.TypeAssert[time.Time](v); ok {
		h.number(uint64(t.UnixNano()))
		return
	}
	names, known := h.fields[v.Type()]
	if !known {
		names = make([]string, v.NumField())
		for i := range names {
			if f := v.Type().Field(i); f.IsExported() {
				names[i] = f.Name
			}
		}
		h.fields[v.Type()] = names
	}
	for i, name := range names {
		if f := v.Field(i); name != "" && !f.IsZero() {
			h.text(name)
			h.add(f)
		}
	}
	h.number(0)
}

// addMap adds the sum of the entries' checksums, which does not depend on their order.
func (h *hasher) addMap(v reflect.Value) {
	start, sum := len(h.buf), uint64(0)
	for key, value := range v.Seq2() {
		h.add(key)
		h.add(value)
		sum += uint64(crc32.ChecksumIEEE(h.buf[start:]))
		h.buf = h.buf[:start]
	}
	h.number(sum)
}
