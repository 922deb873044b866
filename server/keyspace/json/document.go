package json

import (
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Doc is a mutable JSON document. Large documents are stored in the keyspace as a Doc, which implements
// [keyspace.Object]. It is not safe for concurrent use; see [Doc.Freeze].
type Doc struct {
	root    Value
	owner   *owner // copy-on-write token; nil until the first Freeze
	scratch []byte // caller's buffer; see Editable
}

// New returns a document for the canonical JSON text produced by [Append]. A small text is retained,
// not copied.
func New(text []byte) *Doc { return &Doc{root: buildValue(text, nil)} }

// Editable is like New, for a document that will be modified once. The result may be built in scratch,
// which must have length zero.
func Editable(text, scratch []byte) *Doc { return &Doc{root: buildValue(text, nil), scratch: scratch} }

// Root returns the whole document.
func (d *Doc) Root() Value { return d.root }

// Text returns the text of a flat document, or nil if it is stored as a tree.
func (d *Doc) Text() []byte { return d.root.text }

// Of returns a Value for the canonical JSON text produced by [Append]. It may be inserted at several
// positions and in several documents. A small text is retained, not copied.
func Of(text []byte) Value {
	if len(text) <= TextMax {
		return Text(text)
	}
	// No document holds this new copy-on-write token, so each must copy the value before modifying it.
	return buildValue(text, new(owner))
}

// Kind implements [keyspace.Object].
func (d *Doc) Kind() keyspace.Kind { return keyspace.JSON }

// Encoding implements [keyspace.Object].
func (d *Doc) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object]: the number of members.
func (d *Doc) Len() int {
	if !d.root.IsContainer() {
		return 1
	}
	return d.root.Len()
}

// chunkOverhead is the approximate size of a chunk excluding its text, in bytes.
const chunkOverhead = int64(unsafe.Sizeof(chunk{})) + 128

// MemoryUsage implements [keyspace.Object]. It is exact if samples is zero, and a constant-time
// estimate otherwise.
func (d *Doc) MemoryUsage(samples int) int64 {
	own := int64(unsafe.Sizeof(*d))
	switch {
	case d.root.node == nil:
		return own + int64(cap(d.root.text))
	case samples == 0:
		return own + d.root.node.memory()
	}
	size := int64(d.root.node.size)
	return own + size + size/targetChunkBytes*chunkOverhead
}

// FreeEffort implements [keyspace.Object].
func (d *Doc) FreeEffort() int {
	if d.root.node == nil {
		return 1
	}
	return d.root.node.size / targetChunkBytes
}

// Freeze returns a copy-on-write snapshot in constant time.
func (d *Doc) Freeze() keyspace.Object {
	d.owner = new(owner)
	return &Doc{root: d.root, owner: new(owner)}
}
