package rdb

// Type is the byte before a key that identifies the value's type and encoding.
type Type byte

// Value types. Redis 7.0 and 7.2 write String, Set, Hash, ZSet2, SetIntset and the listpack-based
// types. The ziplist, zipmap, List and ZSet types occur in older files.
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
	TypeHashMetadataPre  Type = 22 // 22 to 25: Redis 7.4, hashes with field TTLs
	TypeHashListpackPre  Type = 23
	TypeHashMetadata     Type = 24
	TypeHashListpackEx   Type = 25
	TypeStreamIdempotent Type = 26 // Redis 8.6: a stream with idempotency ids
	TypeStreamReleased   Type = 27 // Redis 8.8: also has pending entries without a consumer
	TypeArray            Type = 28 // Redis 8.8

	// TypeValkeyHash is a hash with field TTLs in Valkey 9. Redis and Valkey assign different meanings
	// to types 22 and above; the RDB version tells which applies.
	TypeValkeyHash Type = 22
)

// Opcodes appear in place of a type byte and introduce items other than keys.
const (
	opHashTemplate  = 242 // Redis 8.10: field names that hashes share
	opKeyMeta       = 243 // Redis 8.6: module metadata of the next key
	opSlotImport    = 243 // Valkey 9: a slot migration in progress
	opSlotInfo      = 244 // Valkey, Redis from 7.4 on
	opFunction      = 245
	opFunctionPreGA = 246
	opModuleAux     = 247
	opIdle          = 248 // LRU idle time of the next key, in seconds
	opFreq          = 249 // LFU counter of the next key
	opAux           = 250
	opResizeDB      = 251
	opExpireMS      = 252
	opExpireS       = 253
	opSelectDB      = 254
	opEOF           = 255
)

// Special string encodings: the low six bits of a length byte whose top bits are 11.
const (
	encInt8  = 0
	encInt16 = 1
	encInt32 = 2
	encLZF   = 3
)

// Marker bytes for 32- and 64-bit lengths.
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
	KindCustom // a user-defined type; see [Value.TypeName]
	KindArray
)

// String returns the type name that the TYPE command reports.
func (k Kind) String() string {
	return [...]string{"string", "list", "set", "zset", "hash", "stream", "ReJSON-RL",
		"MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE", "TSDB-TYPE", "vectorset", "trietype0", "module", "array"}[k]
}
