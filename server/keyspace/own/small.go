package own

import (
	"encoding/binary"
	"iter"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Type identifies a custom type.
type Type struct {
	Name    string // exactly nine characters: letters, digits, '-' or '_'
	Version int    // version of the field layout, 0 to VersionMax
}

// VersionMax is the largest version that the RDB format can encode.
const VersionMax = 1<<10 - 1

// Valid reports whether t has a well-formed name and version and does not name a built-in type.
func (t Type) Valid() bool {
	for _, c := range []byte(t.Name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_' {
			return false
		}
	}
	return len(t.Name) == keyspace.OwnName && t.Version >= 0 && t.Version <= VersionMax && !keyspace.IsType(t.Name)
}

// A small value is encoded as the type name and a two-byte version, followed for each field by the
// field length, data length, field and data.
const (
	smallHead = keyspace.OwnName + 2
	// maxSmallBytes limits the size of the blob encoding, because every change copies the blob.
	maxSmallBytes = 512
)

func appendHead(dst []byte, t Type) []byte {
	return binary.LittleEndian.AppendUint16(append(dst, t.Name...), uint16(t.Version))
}

func typeOf(small []byte) Type {
	return Type{string(small[:keyspace.OwnName]), versionOf(small)}
}

func versionOf(small []byte) int { return int(binary.LittleEndian.Uint16(small[keyspace.OwnName:])) }

// nextField decodes the first field in fields and returns the remaining bytes.
func nextField(fields []byte) (field, data, rest []byte) {
	n, a := binary.Uvarint(fields)
	m, b := binary.Uvarint(fields[a:])
	rest = fields[a+b:]
	return rest[:n:n], rest[n : n+m : n+m], rest[n+m:]
}

func appendField(dst, field, data []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(field)))
	dst = binary.AppendUvarint(dst, uint64(len(data)))
	return append(append(dst, field...), data...)
}

// findSmall returns the data of field and the byte range of its whole encoding. The range is empty if
// the field is missing.
func findSmall(small, field []byte) (data []byte, from, end int) {
	for rest := small[smallHead:]; len(rest) > 0; {
		from = len(small) - len(rest)
		var f, d []byte
		if f, d, rest = nextField(rest); string(f) == string(field) {
			return d, from, len(small) - len(rest)
		}
	}
	return nil, len(small), len(small)
}

// View provides read access to a value. The zero View is a missing value with no fields.
type View struct {
	small []byte
	large *Map
}

// ViewOf returns a read-only view of v, which must be a custom-type value (keyspace.Own).
func ViewOf(v keyspace.Value) View {
	if v.Object != nil {
		return View{large: v.Object.(*Map)}
	}
	return View{small: v.Bytes}
}

// There reports whether the value exists.
func (v View) There() bool { return v.small != nil || v.large != nil }

// Type returns the type of the value, which must exist.
func (v View) Type() Type {
	if v.large != nil {
		return v.large.typ
	}
	return typeOf(v.small)
}

// Is reports whether the value exists and has the named type.
func (v View) Is(name string) bool {
	if v.large != nil {
		return v.large.typ.Name == name
	}
	return v.small != nil && string(v.small[:keyspace.OwnName]) == name
}

// Version returns the layout version of the value, which must exist.
func (v View) Version() int {
	if v.large != nil {
		return v.large.typ.Version
	}
	return versionOf(v.small)
}

// Len returns the number of fields.
func (v View) Len() (n int) {
	if v.large != nil {
		return v.large.Len()
	}
	for range v.All() {
		n++
	}
	return n
}

// Get returns the data of field. The result aliases the value.
func (v View) Get(field []byte) (data []byte, ok bool) {
	switch {
	case v.large != nil:
		return v.large.fields.Get(field)
	case v.small == nil:
		return nil, false
	}
	data, from, end := findSmall(v.small, field)
	return data, from < end
}

// All visits all fields. The loop's body must not change the value.
func (v View) All() iter.Seq2[[]byte, []byte] {
	if v.large != nil {
		return v.large.fields.All()
	}
	return func(yield func(field, data []byte) bool) {
		for rest := v.small[min(smallHead, len(v.small)):]; len(rest) > 0; {
			var field, data []byte
			if field, data, rest = nextField(rest); !yield(field, data) {
				return
			}
		}
	}
}

// Scan visits a batch of fields and returns the next cursor. A scan starts and ends with cursor zero;
// see dict.Dict.Scan.
func (v View) Scan(cursor uint64, visit func(field, data []byte)) (next uint64) {
	if v.large != nil {
		return v.large.fields.Scan(cursor, visit)
	}
	for field, data := range v.All() {
		visit(field, data)
	}
	return 0
}
