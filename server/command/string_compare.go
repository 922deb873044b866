package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"github.com/vedette-ha/vedette/internal/resp"
)

// comparison is IFEQ, IFNE, IFDEQ or IFDNE with its operand. The zero value is no condition.
type comparison struct {
	given, negated, byDigest bool
	operand                  []byte
}

const digestLen = 16

var (
	errDigestLen      = resp.NewError("ERR must be exactly 16 hexadecimal characters")
	errDelExCondition = resp.NewError("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
	errDelExType      = resp.NewError("ERR Key should be of string type if conditions are specified")
)

// parseComparison parses a comparison from the first two of args, if there is one.
func parseComparison(args [][]byte) comparison {
	if len(args) < 2 {
		return comparison{}
	}
	cmp := comparison{given: true, operand: args[1]}
	switch word := args[0]; {
	case resp.Is(word, "IFEQ"):
	case resp.Is(word, "IFNE"):
		cmp.negated = true
	case resp.Is(word, "IFDEQ"):
		cmp.byDigest = true
	case resp.Is(word, "IFDNE"):
		cmp.byDigest, cmp.negated = true, true
	default:
		return comparison{}
	}
	return cmp
}

// holds reports whether the value of an existing key meets the condition.
func (cmp *comparison) holds(val []byte) (bool, error) {
	if !cmp.byDigest {
		return bytes.Equal(val, cmp.operand) != cmp.negated, nil
	}
	if len(cmp.operand) != digestLen {
		return false, errDigestLen
	}
	digest := valueDigest(val)
	return bytes.EqualFold(digest[:], cmp.operand) != cmp.negated, nil
}

// compare reports whether SET may write key. A missing key differs from every value.
func (c *Ctx) compare(key []byte, cmp *comparison) (bool, error) {
	e, exists, err := c.FindString(key)
	if !exists {
		return cmp.negated, err
	}
	return cmp.holds(e.Bytes())
}

func valueDigest(val []byte) (text [digestLen]byte) {
	var sum [8]byte
	binary.BigEndian.PutUint64(sum[:], xxh3.Hash(val))
	hex.Encode(text[:], sum[:])
	return text
}

// DIGEST key
func cmdDigest(c *Ctx) error {
	val, exists, err := c.ReadString(c.Args[1])
	if err != nil {
		return err
	}
	digest := valueDigest(val)
	c.bulkOrNull(digest[:], exists)
	return nil
}

// DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]
func cmdDelEx(c *Ctx) error {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		return resp.BadArity("delex")
	}
	if len(c.Args) == 2 {
		c.deleteIf(true)
		return nil
	}
	e, exists, err := c.FindString(c.Args[1])
	if err != nil {
		return errDelExType
	}
	cmp := parseComparison(c.Args[2:])
	if exists && !cmp.given {
		return errDelExCondition
	}
	met := false
	if exists {
		if met, err = cmp.holds(e.Bytes()); err != nil {
			return err
		}
	}
	c.deleteIf(met)
	return nil
}

// DELIFEQ key value
func cmdDelIfEq(c *Ctx) error {
	met, err := c.compare(c.Args[1], &comparison{given: true, operand: c.Args[2]})
	if err == nil {
		c.deleteIf(met)
	}
	return err
}

// deleteIf deletes the command's key if the condition is met, and replies with 1 or 0.
func (c *Ctx) deleteIf(met bool) {
	key := c.Args[1]
	if !met || !c.remove(key, c.Opt.LazyUserDel) {
		c.Out.Int(0)
		return
	}
	c.Effect(wordDEL, key)
	c.Changed(Generic, "del", key)
	c.Out.Int(1)
}
