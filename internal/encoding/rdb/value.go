package rdb

// Meta is a key's expiry and eviction metadata.
type Meta struct {
	ExpireAt    int64 // Unix time in ms at which the key expires; -1: never
	IdleSeconds int64 // LRU idle time; -1 if absent
	Freq        int   // logarithmic LFU counter, 0–255; -1 if absent
}

// NoMeta returns a Meta with all fields absent.
func NoMeta() Meta { return Meta{ExpireAt: -1, IdleSeconds: -1, Freq: -1} }

// Value is a decoded value of any kind. Compact encodings are not expanded. Type determines which other
// fields are set:
//
//	TypeString                             String
//	TypeSetIntset                          Blob, an intset
//	TypeHashListpack, TypeZSetListpack,
//	TypeSetListpack                        Blob, a listpack
//	TypeListQuicklist2                     Nodes
//	TypeList, TypeSet, TypeHash, TypeZSet2 Elements
//	TypeHashMetadata, TypeHashListpackEx   Elements and Times
//	the stream types                       Stream
//	TypeArray                              Elements, Indexes and Next
//	TypeModule2                            Parts, or Packed, and ModuleVersion
//
// Legacy encodings are converted on reading: ziplists and zipmaps to listpacks, and text scores to
// doubles. Blobs and nodes are fully validated: a hash, set or sorted set blob has no duplicates, and a
// sorted set blob is in order. Elements may contain duplicates. Any collection may be empty.
type Value struct {
	Kind   Kind
	Type   Type
	String []byte
	Blob   []byte
	Nodes  []ListNode

	// Elements holds a list's elements in order, the members of a set or sorted set, or a hash's
	// alternating fields and values.
	Elements [][]byte

	Scores []float64 // sorted set scores, one per element; never NaN
	Times  []int64   // hash field expiry times in Unix ms; -1 for no TTL
	Stream *Stream

	Indexes []uint64 // array indexes, one per element, ascending
	Next    uint64   // array index that ARINSERT writes next

	Parts         []ModulePart // contents of a module value
	ModuleVersion int          // the module type's encoding version
	ModuleName    string       // type name of a KindCustom value
	// Packed and EachPart replace Parts for KindVectors and later module kinds, which may have a
	// hundred million parts. The Reader fills Packed. The Writer calls EachPart, if set, and writes
	// each part passed to put.
	Packed   *PackedParts
	EachPart func(put func(*ModulePart))
}

// TypeName returns the name that the TYPE command reports for v.
func (v *Value) TypeName() string {
	if v.Kind == KindCustom {
		return v.ModuleName
	}
	return v.Kind.String()
}

// ListNode is a quicklist node: a listpack or, if Plain is set, a single large element.
type ListNode struct {
	Plain bool
	Bytes []byte
}

// Stream is a stream with its consumer groups.
type Stream struct {
	Nodes        []StreamNode // in ID order; a node may contain only deleted entries
	Length       uint64       // number of valid entries in the nodes
	LastID       StreamID
	FirstID      StreamID // id of the oldest valid entry; zero when there is none
	MaxDeletedID StreamID
	EntriesAdded uint64 // entries ever added
	Groups       []StreamGroup
	Idempotence  *StreamIdempotence // nil before TypeStreamIdempotent
}

// StreamIdempotence is the state of XADD IDMP.
type StreamIdempotence struct {
	Seconds, MaxSize  uint64 // how long ids are kept, and how many for each producer
	Producers         []StreamProducer
	Added, Duplicates uint64 // ids ever recorded; duplicates ever detected
}

// StreamProducer holds the idempotency ids of one producer, oldest first.
type StreamProducer struct {
	Name    []byte
	Records []StreamRecord
}

// StreamRecord maps an idempotency id to the entry that it added.
type StreamRecord struct {
	IID   []byte
	Entry StreamID
}

// StreamNode holds consecutive stream entries, possibly including deleted ones, in a listpack. See
// stream.go for the layout.
type StreamNode struct {
	ID       StreamID // base ID; entry IDs are stored as deltas from it
	Listpack []byte
}

// StreamID is the id of an entry: ms-seq.
type StreamID struct{ MS, Seq uint64 }

// StreamGroup is a consumer group.
type StreamGroup struct {
	Name        []byte
	LastID      StreamID // last id delivered
	EntriesRead int64    // -1: not known
	Pending     []StreamPending
	Consumers   []StreamConsumer
	Released    []StreamID // pending entries without a consumer, in release order
}

// StreamPending is an entry delivered to a consumer of a group and not yet
// acknowledged.
type StreamPending struct {
	ID          StreamID
	DeliveredAt int64 // Unix time in ms
	Deliveries  uint64
}

// StreamConsumer is a consumer in a group. Its Pending IDs are a subset of the group's.
type StreamConsumer struct {
	Name     []byte
	SeenAt   int64 // Unix time in ms of its last attempt to read
	ActiveAt int64 // Unix time in ms of its last read that returned entries; -1: never
	Pending  []StreamID
}
