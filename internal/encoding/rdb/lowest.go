package rdb

import (
	"bytes"
	"fmt"
	"slices"
)

// Encoded is a value as a snapshot or a DUMP payload stores it.
type Encoded struct {
	Type    Type
	Body    []byte
	Version int // the RDB version that defines Type
}

// MaxRedisFieldExpiry is the latest expiry time of a hash field that Redis allows, in Unix ms.
const MaxRedisFieldExpiry = 1<<46 - 1

// The settings of a stream that uses no idempotency ids.
const (
	defaultIdempotenceSeconds = 100
	defaultIdempotenceSize    = 100
)

// IsPortable reports whether t exists, with one meaning, in [Version] and all later versions.
func (t Type) IsPortable() bool { return t <= TypeStreamListpacks2 }

// PayloadOverhead is the size of a payload without the body of its value.
const PayloadOverhead = 1 + dumpTrailer

// Payload returns e as the argument of RESTORE.
func (e Encoded) Payload() []byte {
	return AppendDumpRaw(make([]byte, 0, len(e.Body)+PayloadOverhead), e.Type, e.Body, e.Version)
}

// ModuleType returns the name of a module value's type, and "" for any other value.
func (e Encoded) ModuleType() string {
	if e.Type != TypeModule2 {
		return ""
	}
	return moduleName(e.input().count())
}

func (e Encoded) input() *input {
	return &input{buf: e.Body, end: len(e.Body), size: int64(len(e.Body)), version: e.Version}
}

// Dialect describes what a server can read.
type Dialect struct {
	// Version is the newest RDB version. [VersionValkey] excludes Redis's versions above [VersionShared].
	Version int
	// Redis limits the expiry times of hash fields to [MaxRedisFieldExpiry].
	Redis bool
}

// UnsupportedError means that a dialect cannot represent a value.
type UnsupportedError struct{ What string }

func (e *UnsupportedError) Error() string { return e.What }

// Lowest returns e in the lowest version of d that holds its data. Statistics that d cannot store, such as
// the time at which a stream consumer was last active, are omitted. The result may alias e. The error is an
// *UnsupportedError if d cannot represent the data.
func (e Encoded) Lowest(d Dialect) (_ Encoded, err error) {
	if e.Type.IsPortable() {
		return Encoded{e.Type, e.Body, Version}, nil
	}
	defer Contain(&err)
	var v Value
	in := e.input()
	if !in.known(e.Type) {
		in.failUnknown(0, "the value", e.Type)
	} else if e.Type == TypeArray {
		v.Kind, v.Type = KindArray, TypeArray
	} else {
		in.value(0, e.Type, &v, nil)
	}
	if in.err != nil {
		return e, in.err
	}
	version := v.lower(d.Version)
	switch {
	case !Holds(d.Version, version):
		return e, &UnsupportedError{Requirement(version)}
	case d.Redis && len(v.Times) > 0 && slices.Max(v.Times) > MaxRedisFieldExpiry:
		return e, &UnsupportedError{"a hash with a field that expires after the year 4199, which Redis does not allow"}
	case version == VersionFieldTTL && d.Version >= VersionValkey:
		version = VersionValkey
	}
	if t := v.Type.In(version); t != e.Type {
		var body bytes.Buffer
		w := NewWriter(&body, Options{Version: version, Compress: true, NoChecksum: true})
		if w.PutValue(v); w.Flush() != nil {
			return e, fmt.Errorf("rdb: encode type %d: %w", t, w.Err())
		}
		e.Type, e.Body = t, body.Bytes()
	}
	e.Version = version
	return e, nil
}

// lower sets v.Type to the oldest type that holds v, and returns Redis's RDB version for it. It keeps
// statistics only if the version newest can hold them.
func (v *Value) lower(newest int) (version int) {
	switch s := v.Stream; {
	case v.Kind == KindArray:
		return VersionArrays
	case v.Kind == KindHash && slices.ContainsFunc(v.Times, func(ms int64) bool { return ms >= 0 }):
		return VersionFieldTTL
	case v.Kind == KindHash:
		v.Type = TypeHash
	case s == nil:
	case slices.ContainsFunc(s.Groups, func(g StreamGroup) bool { return len(g.Released) > 0 }):
		return VersionArrays
	case s.Idempotence.isUsed(), s.Idempotence != nil && s.Idempotence.Added > 0 && Holds(newest, VersionIdempotence):
		v.Type = TypeStreamIdempotent
		return VersionIdempotence
	default:
		if v.Type = TypeStreamListpacks3; newest >= VersionShared && slices.ContainsFunc(s.Groups, hasActiveTimes) {
			return VersionShared
		}
	}
	return Version
}

// isUsed reports whether i, which may be nil, affects later commands.
func (i *StreamIdempotence) isUsed() bool {
	return i != nil && (len(i.Producers) > 0 || i.Seconds != defaultIdempotenceSeconds || i.MaxSize != defaultIdempotenceSize)
}

// hasActiveTimes reports whether g would change if its consumers' active times were not stored.
func hasActiveTimes(g StreamGroup) bool {
	return slices.ContainsFunc(g.Consumers, func(c StreamConsumer) bool { return c.ActiveAt != c.SeenAt })
}
