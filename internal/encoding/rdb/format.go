package rdb

// Type is the byte in front of a key that says how its value is laid out.
type Type byte

// The types of values. Redis 7.0 and 7.2 write String, Set, Hash, ZSet2 and
// those from SetIntset on that hold listpacks; the others are of older files.
const (
	TypeString           Type = 0
	TypeList             Type = 1
	TypeSet              Type = 2
	TypeZSet             Type = 3 // scores as text
	TypeHash             Type = 4
	TypeZSet2            Type = 5 // scores as binary doubles
	TypeModulePreGA      Type = 6
	TypeModule2          Type = 7
	TypeHashZipmap       Type = 9
	TypeListZiplist      Type = 10
	TypeSetIntset        Type = 11
	TypeZSetZiplist      Type = 12
	TypeHashZiplist      Type = 13
	TypeListQuicklist    Type = 14 // nodes are ziplists
	TypeStreamListpacks  Type = 15
	TypeHashListpack     Type = 16
	TypeZSetListpack     Type = 17
	TypeListQuicklist2   Type = 18 // nodes are listpacks or plain strings
	TypeStreamListpacks2 Type = 19
	TypeSetListpack      Type = 20 // from version 11 on
	TypeStreamListpacks3 Type = 21 // from version 11 on
	TypeHashMetadataPre  Type = 22 // 22 to 25: Redis 7.4, hashes whose fields expire
	TypeHashListpackPre  Type = 23
	TypeHashMetadata     Type = 24
	TypeHashListpackEx   Type = 25
	TypeStreamIdempotent Type = 26 // Redis 8.6: a stream with idempotency ids
	TypeStreamReleased   Type = 27 // Redis 8.8: the same, with released pending entries
	TypeArray            Type = 28 // Redis 8.8

	// TypeValkeyHash is a hash with field TTLs in Valkey 9. Types from 22 on depend on the
	// family that the version names.
	TypeValkeyHash Type = 22
)

// The opcodes: bytes where a type could stand that announce something else.
const (
	opHashTemplate  = 242 // Redis 8.10: field names that hashes share
	opKeyMeta       = 243 // Redis 8.6: module metadata of the next key
	opSlotImport    = 243 // Valkey 9: a slot migration in progress
	opSlotInfo      = 244 // Valkey, Redis from 7.4 on
	opFunction      = 245
	opFunctionPreGA = 246
	opModuleAux     = 247
	opIdle          = 248 // seconds without access, of the key that follows
	opFreq          = 249 // LFU counter, of the key that follows
	opAux           = 250
	opResizeDB      = 251
	opExpireMS      = 252
	opExpireS       = 253
	opSelectDB      = 254
	opEOF           = 255
)

// The special strings: low six bits of a length byte whose top bits are 11.
const (
	encInt8  = 0
	encInt16 = 1
	encInt32 = 2
	encLZF   = 3
)

// The length forms that take more than the low bits of the first byte.
const (
	len32Bit = 0x80
	len64Bit = 0x81
)

// Kind is a data type as a client sees it.
type Kind byte

// The kinds, in the order TYPE's documentation lists them.
const (
	KindString Kind = iota
	KindList
	KindSet
	KindZSet
	KindHash
	KindStream
	KindJSON
	KindBloom
	KindCuckoo
	KindCounts
	KindTop
	KindDigest
	KindSeries
	KindVectors
	KindSuggestions
	KindOwn // of a type that clients brought: see [Value.TypeName]
	KindArray
)

// String returns the word TYPE answers.
func (k Kind) String() string {
	return [...]string{"string", "list", "set", "zset", "hash", "stream", "ReJSON-RL",
		"MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE", "TSDB-TYPE", "vectorset", "trietype0", "module", "array"}[k]
}
