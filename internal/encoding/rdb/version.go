package rdb

import (
	"bytes"
	"fmt"
	"strconv"
)

// The versions of the format. A version identifies the writer, not the contents, so readers accept
// any version and refuse only the types that they do not know.
const (
	// Version is written unless the data needs a newer version. Redis 7.0 and all later servers read
	// it.
	Version = 10

	// VersionShared is the Redis 7.2 format, the newest that both Redis and Valkey read.
	VersionShared = 11

	VersionFieldTTL    = 12 // Redis 7.4
	VersionIdempotence = 13 // Redis 8.6
	VersionArrays      = 14 // Redis 8.8; also adds pending stream entries without a consumer

	// VersionValkey is the Valkey 9 format. All higher versions also belong to Valkey.
	VersionValkey = 80
)

// Requirement describes the feature that requires a version above [Version], and the servers that
// support it.
func Requirement(version int) string {
	switch version {
	case VersionFieldTTL:
		return "a hash with field TTLs, which needs Redis 7.4 or Valkey 9"
	case VersionIdempotence:
		return "a stream with idempotency ids or settings, which needs Redis 8.6"
	}
	return "an array or a stream with released entries (XNACK), which needs Redis 8.8"
}

// Holds reports whether the given RDB version can represent a value that requires Redis's RDB version
// need.
func Holds(version, need int) bool {
	if version >= VersionValkey {
		return need <= VersionFieldTTL
	}
	return need <= version
}

const (
	// HeaderLen is the length of the magic and the version.
	HeaderLen = 9
	// MagicLen is how many bytes [HasMagic] needs.
	MagicLen = len(valkeyMagic)

	redisMagic  = "REDIS"
	valkeyMagic = "VALKEY"
)

// HasMagic reports whether p begins like a snapshot.
func HasMagic(p []byte) bool {
	return bytes.HasPrefix(p, []byte(redisMagic)) || bytes.HasPrefix(p, []byte(valkeyMagic))
}

// ParseHeader returns the version in the first [HeaderLen] bytes of a snapshot. The errors begin
// with Redis's text.
func ParseHeader(p []byte) (version int, err error) {
	if len(p) != HeaderLen || !HasMagic(p) {
		return 0, fmt.Errorf("Wrong signature trying to load DB from file: it begins with %q, not with %s or %s", p, redisMagic, valkeyMagic)
	}
	digits, valkey := bytes.CutPrefix(p, []byte(valkeyMagic))
	digits = bytes.TrimPrefix(digits, []byte(redisMagic))
	v, err := strconv.Atoi(string(digits))
	if err != nil || v < 1 || valkey != (v >= VersionValkey) {
		return 0, fmt.Errorf("Can't handle RDB format version %d: %q is not a Redis or Valkey header", v, p)
	}
	return v, nil
}

func appendHeader(dst []byte, version int) []byte {
	if version >= VersionValkey {
		return fmt.Appendf(dst, "%s%03d", valkeyMagic, version)
	}
	return fmt.Appendf(dst, "%s%04d", redisMagic, version)
}

// known reports whether t is a value type in the input's RDB version, even if it is unsupported.
func (in *input) known(t Type) bool {
	if in.valkey() {
		return t <= TypeValkeyHash && t != 8
	}
	return t <= TypeArray && t != 8
}

func (in *input) valkey() bool { return in.version >= VersionValkey }

// UnknownTypeError is the cause of an [Error] about a type that this package cannot read.
type UnknownTypeError struct {
	Type    Type
	Version int // RDB version of the file or payload
}

func (e *UnknownTypeError) Error() string {
	family, probably := "Redis", ""
	switch valkey := e.Version >= VersionValkey; {
	case valkey && e.Type == 23:
		family, probably = "Valkey", ", probably a path value of Valkey 9.2"
	case valkey:
		family = "Valkey"
	case e.Version <= VersionArrays:
	case e.Type >= 29 && e.Type <= 32:
		probably = ", probably a hash with shared field names of Redis 8.10"
	case e.Type == 33:
		probably = ", probably a compressed bitmap of Redis 8.12"
	case e.Type == 34 || e.Type == 35:
		probably = ", probably a set with member TTLs of Redis 8.12"
	}
	return fmt.Sprintf("the unknown type %d (%s RDB version %d%s). Delete the key at the source, "+
		"store it there as another type, or use a Vedette release that reads this type", e.Type, family, e.Version, probably)
}
