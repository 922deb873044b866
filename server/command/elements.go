package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
)

// writeElement writes a listpack element as a bulk string.
func (c *Ctx) writeElement(e listpack.Element) {
	if e.IsInt {
		c.Out.BulkInt(e.Int)
		return
	}
	c.Out.Bulk(e.Str)
}

// writeElements writes up to n listpack elements, starting at offset, and returns how many of the n
// remain unwritten. With everyOther it skips alternate elements, such as scores or hash values.
func (c *Ctx) writeElements(lp []byte, offset, n int, everyOther bool) (remaining int) {
	buf := c.Out.Buf // a local copy can stay in registers
	for ; n > 0 && offset >= 0; n-- {
		if from, size, ok := listpack.Short(lp, offset); ok {
			buf = resp.AppendShort(buf, lp, from, size)
		} else {
			c.Out.Buf = buf
			c.writeElement(listpack.Get(lp, offset))
			buf = c.Out.Buf
		}
		if offset = listpack.Next(lp, offset); everyOther && offset >= 0 {
			offset = listpack.Next(lp, offset)
		}
	}
	c.Out.Buf = buf
	return n
}
