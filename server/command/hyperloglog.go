package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/hll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// HyperLogLogCommands returns the HyperLogLog commands. See
// https://redis.io/docs/latest/commands/?group=hyperloglog
func HyperLogLogCommands() []Row {
	return []Row{
		{Name: "PFADD", Run: cmdPFAdd},
		{Name: "PFCOUNT", Run: cmdPFCount},
		{Name: "PFMERGE", Run: cmdPFMerge},
		{Name: "PFDEBUG", Run: cmdPFDebug},
		{Name: "PFSELFTEST", Run: cmdPFSelfTest},
	}
}

var (
	errNotHLL      = resp.NewError("WRONGTYPE Key is not a valid HyperLogLog string value.")
	errCorruptHLL  = resp.NewError("INVALIDOBJ Corrupted HLL object detected")
	errPFNoKey     = resp.NewError("ERR The specified key does not exist")
	errPFNotSparse = resp.NewError("ERR HLL encoding is not sparse")
)

// hllOf validates a lookup result and returns its HyperLogLog, or false if the key is missing.
func hllOf(e keyspace.Entry, exists bool) ([]byte, bool, error) {
	if !exists {
		return nil, false, nil
	}
	if e.Kind() != keyspace.String {
		return nil, false, resp.ErrWrongType
	}
	if e.Encoding() == keyspace.Int || !hll.Valid(e.Bytes()) {
		return nil, false, errNotHLL
	}
	return e.Bytes(), true, nil
}

func (c *Ctx) readHLL(key []byte) ([]byte, bool, error) { return hllOf(c.Read(key)) }

// findHLL looks up a HyperLogLog for writing. As in Redis, this converts the string to the raw encoding
// even if the command changes nothing.
func (c *Ctx) findHLL(key []byte) ([]byte, bool, error) {
	e, exists := c.Find(key)
	return c.unsharedHLL(key, e, exists)
}

func (c *Ctx) unsharedHLL(key []byte, e keyspace.Entry, exists bool) ([]byte, bool, error) {
	b, exists, err := hllOf(e, exists)
	if exists && e.Encoding() != keyspace.Raw {
		b, err = c.unshare(key, len(b))
	}
	return b, exists, err
}

// storeHLL stores b as the HyperLogLog at key. b must not alias keyspace memory.
func (c *Ctx) storeHLL(key, b []byte, exists bool) error {
	if !exists {
		return c.StoreAs(key, b, keyspace.Raw, keyspace.SetOpt{})
	}
	val, _, err := c.DB.Update(key, len(b), keyspace.Raw)
	if err != nil {
		return err
	}
	copy(val, b)
	return nil
}

// unshare returns the string at key for writing and converts it to the raw encoding, as Redis does
// before modifying a string.
func (c *Ctx) unshare(key []byte, size int) ([]byte, error) {
	val, _, err := c.DB.Update(key, size, keyspace.Raw)
	return val, err
}

// PFADD key [element [element ...]]
func cmdPFAdd(c *Ctx) error {
	key := c.Args[1]
	b, exists, err := c.findHLL(key)
	if err != nil {
		return err
	}
	var changes int
	switch {
	case exists && hll.IsDense(b):
		changes, err = c.addToDense(key, b)
	case exists:
		changes, err = c.addToCopy(key, b, true)
	default:
		changes, err = c.addToCopy(key, hll.New(), false)
		changes++
	}
	if err != nil {
		return err
	}
	if changes > 0 {
		c.Changed(String, "pfadd", key)
		c.AddDirty(changes - 1)
	}
	c.Out.Int(min(int64(changes), 1))
	return nil
}

// addToDense adds the elements to a dense HyperLogLog in place. Most additions change no register, so
// the value is made writable only on the first change.
func (c *Ctx) addToDense(key, b []byte) (changes int, err error) {
	writable := false
	for _, element := range c.Args[2:] {
		p := hll.UpdateFor(element)
		if !hll.Raises(b, p) {
			continue
		}
		if !writable {
			if b, err = c.unshare(key, len(b)); err != nil {
				return 0, err
			}
			writable = true
		}
		hll.Set(b, p, 0)
		changes++
	}
	if writable {
		hll.Invalidate(b)
	}
	return changes, nil
}

// addToCopy adds the elements to a copy of b, and stores it if anything changed.
func (c *Ctx) addToCopy(key, b []byte, exists bool) (changes int, err error) {
	c.Scratch = append(c.Scratch[:0], b...)
	b = c.Scratch
	for _, element := range c.Args[2:] {
		var changed bool
		if b, changed, err = hll.Set(b, hll.UpdateFor(element), c.Opt.HLLSparseMaxBytes); err != nil {
			return 0, errCorruptHLL
		}
		if changed {
			changes++
		}
	}
	c.Scratch = b
	if changes > 0 || !exists {
		hll.Invalidate(b)
	}
	return changes, c.storeHLL(key, b, exists)
}

// PFCOUNT key [key ...]
func cmdPFCount(c *Ctx) error {
	if len(c.Args) == 2 {
		return c.countHLL(c.Args[1])
	}
	var u hll.Union
	for _, key := range c.Args[1:] {
		if err := c.addToUnion(&u, key); err != nil {
			return err
		}
	}
	c.Out.Int(int64(u.Count()))
	return nil
}

// addToUnion merges the HyperLogLog at key, if it exists, into u.
func (c *Ctx) addToUnion(u *hll.Union, key []byte) error {
	b, exists, err := c.readHLL(key)
	if err != nil || !exists {
		return err
	}
	if u.Add(b) != nil {
		return errCorruptHLL
	}
	return nil
}

// countHLL replies with the cached cardinality. If the cache is invalid, it recomputes and stores the
// cardinality; that update is propagated although PFCOUNT is a read command.
func (c *Ctx) countHLL(key []byte) error {
	e, exists := c.Read(key)
	b, exists, err := c.unsharedHLL(key, e, exists)
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Int(0)
		return nil
	}
	n, cached := hll.Cached(b)
	if cached {
		c.Out.Int(int64(n))
		return nil
	}
	if n, err = hll.Count(b); err != nil {
		return errCorruptHLL
	}
	if b, err = c.unshare(key, len(b)); err != nil {
		return err
	}
	hll.Cache(b, n)
	c.Host.Touch(c.DBIndex, key)
	c.AddDirty(1)
	c.Out.Int(int64(n))
	return nil
}

// PFMERGE destkey [sourcekey [sourcekey ...]]
func cmdPFMerge(c *Ctx) error {
	var u hll.Union
	toDense := false
	for _, key := range c.Args[1:] {
		if err := c.addToUnion(&u, key); err != nil {
			return err
		}
		if e, ok := c.DB.Peek(key); ok {
			toDense = toDense || hll.IsDense(e.Bytes())
		}
	}
	dst := c.Args[1]
	b, exists, err := c.findHLL(dst)
	if err != nil {
		return err
	}
	if !exists {
		b = hll.New()
	}
	c.Scratch = append(c.Scratch[:0], b...)
	b = c.Scratch
	if toDense {
		if b, err = hll.ToDense(b); err != nil {
			return errCorruptHLL
		}
	}
	if b, err = u.MergeInto(b, c.Opt.HLLSparseMaxBytes); err != nil {
		return errCorruptHLL
	}
	hll.Invalidate(b)
	if err := c.storeHLL(dst, b, exists); err != nil {
		return err
	}
	c.Changed(String, "pfadd", dst)
	c.Out.Status("OK")
	return nil
}

// PFDEBUG <GETREG | DECODE | ENCODING | TODENSE> key
func cmdPFDebug(c *Ctx) error {
	key := c.Args[2]
	b, exists, err := c.findHLL(key)
	if err != nil {
		return err
	}
	if !exists {
		return errPFNoKey
	}
	switch word := c.Args[1]; {
	case resp.Is(word, "GETREG"):
		return c.replyRegisters(key, b)
	case resp.Is(word, "DECODE"):
		if hll.IsDense(b) {
			return errPFNotSparse
		}
		c.Scratch = hll.Decode(c.Scratch[:0], b)
		c.Out.Bulk(c.Scratch)
	case resp.Is(word, "ENCODING"):
		if hll.IsDense(b) {
			c.Out.Status("dense")
		} else {
			c.Out.Status("sparse")
		}
	case resp.Is(word, "TODENSE"):
		_, converted, err := c.makeDense(key, b)
		if err != nil {
			return err
		}
		c.Out.Int(int64(converted))
	default:
		return resp.Errorf("ERR Unknown PFDEBUG subcommand '%s'", word)
	}
	return nil
}

// makeDense converts the HyperLogLog b at key to the dense encoding and returns it. converted is 1 if
// it was sparse, otherwise 0.
func (c *Ctx) makeDense(key, b []byte) (_ []byte, converted int, err error) {
	if hll.IsDense(b) {
		return b, 0, nil
	}
	if b, err = hll.ToDense(b); err != nil {
		return nil, 0, errCorruptHLL
	}
	if err := c.storeHLL(key, b, true); err != nil {
		return nil, 0, err
	}
	c.AddDirty(1)
	return b, 1, nil
}

func (c *Ctx) replyRegisters(key, b []byte) error {
	b, _, err := c.makeDense(key, b)
	if err != nil {
		return err
	}
	c.Out.Array(hll.Registers)
	for i := range hll.Registers {
		c.Out.Int(int64(hll.Register(b, i)))
	}
	return nil
}

// PFSELFTEST
func cmdPFSelfTest(c *Ctx) error {
	if err := hll.SelfTest(); err != nil {
		return resp.Errorf("TESTFAILED %s", err)
	}
	c.Out.Status("OK")
	return nil
}
