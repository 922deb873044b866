package stream

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/bitpack"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/lzf"
)

// A full node uses the columnar encoding if it has no tombstones and every entry has the fields of the
// master entry. The format is:
//
//	uvarint  number of entries
//	uvarint  number of fields
//	run      millisecond parts of the IDs
//	varint   sequence reset value, see encodeSeqResiduals
//	run      sequence number residuals
//	run      field name lengths
//	columns  one per field
//	uvarint  text length
//	uvarint  LZF-compressed text length, 0 if uncompressed
//	text     the field names, then the text of each column
//
// A run is an integer array encoded by package bitpack. Each column starts with a kind byte.
const (
	// A kind k from 0 to maxDecimals is a numeric column with at most k decimal places. It holds a run
	// of the values times 10^k and, if k > 0, a run of each value's number of decimal places.

	// kindDict is dictionary-encoded: a uvarint dictionary size, a run of string lengths and a run of
	// indexes. The strings are in the text section.
	kindDict = 0xfe
	// kindText is a run of value lengths. The values are in the text section.
	kindText = 0xff
)

const (
	// Nodes with fewer entries do not benefit from the columnar encoding.
	minColumnarRows = 8
	// maxCells limits a node's field values plus ID parts (two per entry), to bound the scratch
	// buffers.
	maxCells          = 8 << 10
	maxDictSize       = 16 // a column with more distinct values uses kindText
	minCompressedText = 64 // shorter text is not compressed
	maxDecimals       = 18 // 10^18 is the largest power of ten that an int64 holds
)

// columnCodec converts nodes between listpacks and the columnar encoding. Its fields are reusable
// scratch buffers.
type columnCodec struct {
	lp    []byte // the node being encoded
	cells []cell // in column-major order
	run   []int64
	aux   []int64
	dict  []listpack.Element
	text  []byte

	cols []column // the columns being decoded
	nums []int64
}

// cell is one field value: the fixed-point number n/10^decimals, or text.
type cell struct {
	n        int64
	at       uint32 // offset in the listpack
	decimals int8   // decimal places; negative if the value is text
}

// pack appends the columnar encoding of lp to dst. It returns false if the node is not eligible.
func (c *columnCodec) pack(z *lzf.Compressor, dst, lp []byte) ([]byte, bool) {
	m := masterOf(lp)
	rows := int(m.valid)
	if m.deleted != 0 || rows < minColumnarRows || rows > maxCells/(m.fields+2) {
		return dst, false
	}
	c.lp, c.text = lp, c.text[:0]
	c.run, c.aux = resize(c.run, rows), resize(c.aux, rows)
	ms, seq := c.run, c.aux
	if !c.read(&m, ms, seq) {
		return dst, false
	}
	dst = binary.AppendUvarint(dst, uint64(rows))
	dst = binary.AppendUvarint(dst, uint64(m.fields))
	dst = bitpack.Append(dst, ms)
	dst = binary.AppendVarint(dst, encodeSeqResiduals(ms, seq))
	dst = bitpack.Append(dst, seq)
	dst = c.names(dst, &m)
	for cells := c.cells; len(cells) > 0; cells = cells[rows:] {
		dst = c.column(dst, cells[:rows])
	}
	c.lp = nil // do not retain the node
	clear(c.dict)
	return c.packText(z, dst), true
}

// read extracts the IDs and values of all entries. It returns false if an entry's fields differ from
// the master entry's.
func (c *columnCodec) read(m *masterEntry, ms, seq []int64) bool {
	lp, rows := c.lp, len(ms)
	c.cells = resize(c.cells, rows*m.fields)
	at := listpack.Next(lp, m.end)
	for i := range rows {
		var flags int64
		flags, at = intAt(lp, at)
		if flags != flagSameFields {
			return false
		}
		ms[i], at = intAt(lp, at)
		seq[i], at = intAt(lp, at)
		for to := i; to < len(c.cells); to += rows {
			e, next := listpack.Step(lp, at)
			n, decimals := parseDecimal(&e)
			c.cells[to] = cell{n, uint32(at), decimals}
			at = next
		}
		_, at = intAt(lp, at) // skip the trailing element count
	}
	return at < 0
}

// encodeSeqResiduals replaces each sequence number after the first with its difference from a
// prediction: the previous number plus one or, when the millisecond changes, reset. reset is the
// sequence number at the first such change. For server-generated IDs all residuals are zero.
func encodeSeqResiduals(ms, seq []int64) (reset int64) {
	for i := len(ms) - 1; i > 0; i-- {
		if ms[i] != ms[i-1] {
			reset = seq[i]
		}
	}
	for i := len(ms) - 1; i > 0; i-- {
		if ms[i] == ms[i-1] {
			seq[i] -= seq[i-1] + 1
		} else {
			seq[i] -= reset
		}
	}
	return reset
}

// names appends the field name lengths to dst and the names to c.text.
func (c *columnCodec) names(dst []byte, m *masterEntry) []byte {
	c.run = resize(c.run, m.fields)
	at := m.fieldsAt
	for i := range c.run {
		e := listpack.Get(c.lp, at)
		at = listpack.Next(c.lp, at)
		c.run[i] = int64(e.Len())
		c.text = e.Append(c.text)
	}
	return bitpack.Append(dst, c.run)
}

// column appends the column of a field.
func (c *columnCodec) column(dst []byte, cells []cell) []byte {
	c.run = resize(c.run, len(cells))
	if decimals, ok := c.scaleNumbers(cells); ok {
		dst = bitpack.Append(append(dst, byte(decimals)), c.run)
		if decimals == 0 {
			return dst
		}
		return bitpack.Append(dst, c.aux)
	}
	if c.buildDict(cells) {
		dst = append(dst, kindDict)
		dst = binary.AppendUvarint(dst, uint64(len(c.dict)))
		c.aux = resize(c.aux, len(c.dict))
		for i, w := range c.dict {
			c.aux[i] = int64(w.Len())
			c.text = w.Append(c.text)
		}
		return bitpack.Append(bitpack.Append(dst, c.aux), c.run)
	}
	for i := range cells {
		e := listpack.Get(c.lp, int(cells[i].at))
		c.run[i] = int64(e.Len())
		c.text = e.Append(c.text)
	}
	return bitpack.Append(append(dst, kindText), c.run)
}

// scaleNumbers converts a numeric column to a common fixed-point scale, which it returns. It stores the
// scaled values in c.run and their original decimal places in c.aux. It fails on text or overflow.
func (c *columnCodec) scaleNumbers(cells []cell) (decimals int8, ok bool) {
	c.aux = resize(c.aux, len(cells))
	for i := range cells {
		if cells[i].decimals < 0 {
			return 0, false
		}
		c.run[i], c.aux[i] = cells[i].n, int64(cells[i].decimals)
		decimals = max(decimals, cells[i].decimals)
	}
	if decimals == 0 {
		return 0, true
	}
	for i, n := range c.run {
		by := powers[decimals-cells[i].decimals]
		if c.run[i] = n * by; by > 1 && c.run[i]/by != n {
			return 0, false
		}
	}
	return decimals, true
}

// powers are the powers of ten.
var powers = [maxDecimals + 1]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9,
	1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// parseDecimal parses e as the fixed-point number n/10^decimals. decimals is -1 if e is not a number or
// would not format back to the same text.
func parseDecimal(e *listpack.Element) (n int64, decimals int8) {
	if e.IsInt {
		return e.Int, 0
	}
	digits := e.Str
	minus := len(digits) > 0 && digits[0] == '-'
	if minus {
		digits = digits[1:]
	}
	if len(digits) < len("0.0") || len(digits) > maxDecimals || digits[0] == '0' && digits[1] != '.' {
		return 0, -1
	}
	point := 0
	for i, d := range digits {
		switch {
		case d-'0' <= 9:
			n = 10*n + int64(d-'0')
		case d == '.' && point == 0 && i > 0:
			point = i
		default:
			return 0, -1
		}
	}
	decimals = int8(len(digits) - 1 - point)
	if point == 0 || decimals == 0 || minus && n == 0 {
		return 0, -1
	}
	if minus {
		n = -n
	}
	return n, decimals
}

// buildDict dictionary-encodes cells, storing the distinct values in c.dict and the indexes in c.run.
// It returns false if there are too many distinct values.
func (c *columnCodec) buildDict(cells []cell) bool {
	clear(c.dict)
	c.dict = c.dict[:0]
	for i := range cells {
		e := listpack.Get(c.lp, int(cells[i].at))
		which := slices.IndexFunc(c.dict, func(w listpack.Element) bool {
			return w.IsInt == e.IsInt && w.Int == e.Int && bytes.Equal(w.Str, e.Str)
		})
		if which < 0 {
			if len(c.dict) == min(maxDictSize, len(cells)/2) {
				return false
			}
			which, c.dict = len(c.dict), append(c.dict, e)
		}
		c.run[i] = int64(which)
	}
	return true
}

// packText appends the text section, LZF-compressed if that saves at least 1/8.
func (c *columnCodec) packText(z *lzf.Compressor, dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(c.text)))
	if len(c.text) >= minCompressedText {
		at := len(dst)
		dst = append(dst, 0, 0, 0) // reserve space for the length
		if out, ok := z.Append(dst, c.text, len(c.text)-len(c.text)/8); ok {
			n := len(out) - len(dst)
			size := binary.PutUvarint(out[at:], uint64(n))
			return append(out[:at+size], out[len(dst):]...)
		}
		dst = dst[:at]
	}
	return append(append(dst, 0), c.text...)
}

// resize returns s with length n and unspecified contents.
func resize[E any](s []E, n int) []E { return slices.Grow(s[:0], n)[:n] }
