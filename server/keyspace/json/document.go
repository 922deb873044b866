package json

import (
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Doc is a document that can be changed; a [keyspace.Object] if it is large. Not safe for
// concurrent use; see [Doc.Freeze].
type Doc struct {
	root  Value
	owner *owner // nil until the document is frozen: nobody else has its nodes
	room  []byte // lent: see Editable
}

// New returns the document that text says, which [Append] has written. It may keep text if it
// is small.
func New(text []byte) *Doc { return &Doc{root: whole(text, nil)} }

// Editable returns the document that text says, to change it once. The new text may lie in room, which
// is empty.
func Editable(text, room []byte) *Doc { return &Doc{root: whole(text, nil), room: room} }

// Root returns the whole document.
func (d *Doc) Root() Value { return d.root }

// Text returns the text of a document that is no tree; nil for others.
func (d *Doc) Text() []byte { return d.root.text }

// Of returns the value of a text that [Append] has written. The value may be put into several places
// and documents. A small text is kept, not copied.
func Of(text []byte) Value {
	if len(text) <= TextMax {
		return Text(text)
	}
	// The owner is new, so that each place copies the value before it changes it.
	return whole(text, new(owner))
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

// perPiece is about what a piece takes besides its text.
const perPiece = int64(unsafe.Sizeof(piece{})) + 128

// MemoryUsage implements [keyspace.Object]. It is exact without samples, and else an
// estimate that takes no time.
func (d *Doc) MemoryUsage(samples int) int64 {
	own := int64(unsafe.Sizeof(*d))
	switch {
	case d.root.node == nil:
		return own + int64(cap(d.root.text))
	case samples == 0:
		return own + d.root.node.memory()
	}
	size := int64(d.root.node.size)
	return own + size + size/pieceAim*perPiece
}

// FreeEffort implements [keyspace.Object].
func (d *Doc) FreeEffort() int {
	if d.root.node == nil {
		return 1
	}
	return d.root.node.size / pieceAim
}

// Freeze implements [keyspace.Object]: both documents copy what they change from now on.
func (d *Doc) Freeze() keyspace.Object {
	d.owner = new(owner)
	return &Doc{root: d.root, owner: new(owner)}
}
