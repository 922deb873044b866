package command

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
)

// HRANDFIELD key [count [WITHVALUES]]
func cmdHRandField(c *Ctx) error {
	if len(c.Args) == 2 {
		return hashRandomOne(c)
	}
	count, err := randomCount(c.Args[2])
	if err != nil {
		return err
	}
	withValues := len(c.Args) == 4 && resp.Is(c.Args[3], "WITHVALUES")
	if len(c.Args) > 3 && !withValues {
		return resp.ErrSyntax
	}
	if withValues && (count < -math.MaxInt64/2 || count > math.MaxInt64/2) {
		return resp.ErrOutOfRange
	}
	v, exists, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	if !exists || count == 0 || v.len() == 0 {
		c.Out.Array(0)
		return nil
	}
	return c.hashRandom(&v, count, withValues)
}

// randomCount parses a count argument. It rejects MinInt64, which cannot be negated.
func randomCount(arg []byte) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	if n < -math.MaxInt64 {
		return 0, resp.Errorf("ERR value is out of range, value must between %d and %d", -math.MaxInt64, math.MaxInt64)
	}
	return n, nil
}

func hashRandomOne(c *Ctx) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	if v.len() == 0 {
		c.Out.Null()
		return nil
	}
	field, _ := v.random(c.Space.Draws())
	c.writeElement(field)
	return nil
}

// random returns a uniformly chosen unexpired field and its value. At least one such field must exist.
func (v *hashView) random(r rand.Source) (field, val listpack.Element) {
	if v.big == nil {
		return v.pairAt(listpack.Seek(v.lp, 2*rand.IntN(v.len())))
	}
	for {
		f, s := v.big.Random(r)
		if !v.big.Expired(f, v.now) {
			return listpack.Element{Str: f}, listpack.Element{Str: s}
		}
	}
}

// pairAt returns the field at the given listpack offset, and its value.
func (v *hashView) pairAt(at int) (field, val listpack.Element) {
	return listpack.Get(v.lp, at), listpack.Get(v.lp, listpack.Next(v.lp, at))
}

// hashRandom replies with up to count distinct random fields or, if count is negative, with -count
// fields that may repeat.
func (c *Ctx) hashRandom(v *hashView, count int64, withValues bool) error {
	if count < 0 {
		return c.hashRandomWithRepeats(v, -count, withValues)
	}
	n := int64(v.len())
	count = min(count, n)
	c.pairsHeader(count, withValues)
	emit := func(field, val listpack.Element) { c.writeFieldValue(field, val, withValues) }
	if v.big != nil {
		v.distinct(c.Space.Draws(), count, n, emit)
		return nil
	}
	fields := v.fieldOffsets()
	for _, i := range distinct(int(count), int(n)) {
		emit(v.pairAt(fields[i]))
	}
	return nil
}

// hashRandomWithRepeats replies with n fields sampled with replacement.
func (c *Ctx) hashRandomWithRepeats(v *hashView, n int64, withValues bool) error {
	fields := v.fieldOffsets()
	return c.writeBounded(n, func() { c.pairsHeader(n, withValues) }, func() {
		field, val := listpack.Element{}, listpack.Element{}
		if fields != nil {
			field, val = v.pairAt(fields[rand.IntN(len(fields))])
		} else {
			field, val = v.random(c.Space.Draws())
		}
		c.writeFieldValue(field, val, withValues)
	})
}

// pairsHeader writes the array header for n fields or field-value pairs. RESP2 flattens the pairs.
func (c *Ctx) pairsHeader(n int64, withValues bool) {
	if withValues && !c.Out.RESP3 {
		n *= 2
	}
	c.Out.Array(int(n))
}

func (c *Ctx) writeFieldValue(field, val listpack.Element, withValues bool) {
	if withValues && c.Out.RESP3 {
		c.Out.Array(2)
	}
	c.writeElement(field)
	if withValues {
		c.writeElement(val)
	}
}

// fieldOffsets returns the listpack offsets of all fields, or nil if the hash is an Object.
func (v *hashView) fieldOffsets() (offsets []int) {
	if v.big != nil {
		return nil
	}
	offsets = make([]int, 0, v.len())
	for at := v.first(); at >= 0; at = listpack.Next(v.lp, at) {
		offsets = append(offsets, at)
		at = listpack.Next(v.lp, at)
	}
	return offsets
}

// distinct returns count distinct random integers in [0, n), in ascending order.
func distinct(count, n int) []int {
	if count == n {
		all := make([]int, n)
		for i := range all {
			all[i] = i
		}
		return all
	}
	taken := make(map[int]bool, count)
	for i := n - count; i < n; i++ { // Floyd's sampling algorithm
		k := rand.IntN(i + 1)
		if taken[k] {
			k = i
		}
		taken[k] = true
	}
	picked := make([]int, 0, count)
	for k := range taken {
		picked = append(picked, k)
	}
	slices.Sort(picked)
	return picked
}

// Requests for fewer than 1/rejectionSamplingRatio of the fields use rejection sampling. Larger
// requests scan the whole hash.
const rejectionSamplingRatio = 3

// distinct calls emit for count distinct random fields of a hash Object that has n fields.
func (v *hashView) distinct(r rand.Source, count, n int64, emit func(field, val listpack.Element)) {
	if count*rejectionSamplingRatio < n {
		taken := make(map[string]bool, count)
		for int64(len(taken)) < count {
			field, val := v.random(r)
			if !taken[string(field.Str)] {
				taken[string(field.Str)] = true
				emit(field, val)
			}
		}
		return
	}
	remaining := n // selection sampling: pick count of the remaining fields
	for field, val := range v.live {
		if rand.Int64N(remaining) < count {
			emit(listpack.Element{Str: field}, listpack.Element{Str: val})
			count--
		}
		remaining--
	}
}
