// Package listpack reads and edits listpacks: sequences of strings and integers in contiguous memory.
// Redis uses them for small collections, list and stream nodes, and their RDB encodings.
//
//	lp := listpack.New()
//	lp = listpack.Append(lp, []byte("hello"))
//	lp = listpack.Append(lp, []byte("17")) // stored as an integer
//	for off := listpack.First(lp); off >= 0; off = listpack.Next(lp, off) {
//		e := listpack.Get(lp, off)
//	}
//
// A listpack is a plain []byte. Elements are addressed by byte offset, with -1 for none; offsets are
// valid until the next edit. Like append, edits work in place if capacity allows and return the slice.
// Functions assume a well-formed listpack, so untrusted input must pass [Validate] first.
//
// Layout: the total size (4 bytes, little endian), the element count (2 bytes; 65535 means unknown),
// the elements, and 0xff. Each element ends with a backlen, which allows reverse traversal: the
// element's size in 1 to 5 bytes of seven bits, most significant first, with the top bit set in all but
// the first.
package listpack
