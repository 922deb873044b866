package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]
func cmdHScan(c *Ctx) error {
	cursor, ok := parseCursor(c.Args[2])
	if !ok {
		return resp.Errorf("ERR invalid cursor")
	}
	v, exists, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		c.scanReply(0)
		c.Out.Array(0)
		return nil
	}
	args, noValues := cutFlag(c.Args[3:], "NOVALUES")
	o, err := parseScanOptions(args, false)
	if err != nil {
		return err
	}
	found := hashScanResult{match: o.match, noValues: noValues}
	next := v.scan(cursor, o.count, found.add)
	c.scanReply(next)
	c.Out.Array(len(found.elements))
	for _, e := range found.elements {
		c.writeElement(e)
	}
	return nil
}

// cutFlag removes a valueless option from a list of option-value pairs. It matches only option names,
// never values.
func cutFlag(args [][]byte, word string) (rest [][]byte, found bool) {
	for i := 0; i < len(args); i += 2 {
		if resp.Is(args[i], word) {
			rest = append(append(rest, args[:i]...), args[i+1:]...)
			return rest, true
		}
	}
	return args, false
}

// scanReply writes the header and cursor of a scan reply. The caller must then write the array of
// elements.
func (c *Ctx) scanReply(next uint64) {
	c.Out.Array(2)
	c.Out.BulkString(strconv.FormatUint(next, 10))
}

// hashScanResult collects the elements of an HSCAN reply.
type hashScanResult struct {
	match    []byte // nil matches everything
	noValues bool
	elements []listpack.Element
	intBuf   [20]byte
}

func (s *hashScanResult) add(field, val listpack.Element) {
	if s.match != nil && !glob.Match(s.match, field.Bytes(s.intBuf[:])) {
		return
	}
	s.elements = append(s.elements, field)
	if !s.noValues {
		s.elements = append(s.elements, val)
	}
}

// scan visits all fields of a listpack, or about count fields of a hash Object, and returns the next
// cursor.
func (v *hashView) scan(cursor uint64, count int, visit func(field, val listpack.Element)) uint64 {
	if v.big == nil {
		for at := v.first(); at >= 0; at = listpack.Next(v.lp, at) {
			field := listpack.Get(v.lp, at)
			at = listpack.Next(v.lp, at)
			visit(field, listpack.Get(v.lp, at))
		}
		return 0
	}
	visited := 0
	for {
		cursor = v.big.Scan(cursor, func(field, val []byte) {
			visited++
			if !v.big.Expired(field, v.now) {
				visit(listpack.Element{Str: field}, listpack.Element{Str: val})
			}
		})
		if cursor == 0 || visited >= count {
			return cursor
		}
	}
}
