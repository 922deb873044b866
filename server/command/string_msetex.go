package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

var (
	errPairsNumber = resp.NewError("ERR invalid numkeys value")
	errPairsCount  = resp.NewError("ERR wrong number of key-value pairs")
)

// MSETEX numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT unix-s | PXAT unix-ms | KEEPTTL]
//
// It is propagated as one SET for each key.
func cmdMSetEX(c *Ctx) error {
	n, ok := resp.ParseInt(c.Args[1])
	if !ok || n < 1 {
		return errPairsNumber
	}
	if n > int64(len(c.Args)-2)/2 {
		return errPairsCount
	}
	pairs := c.Args[2 : 2+2*n]
	o, err := parseStringOptions(c.Args[2+2*n:], true)
	if err != nil || o.get || o.comparison.given {
		return resp.ErrSyntax
	}
	var when int64
	if o.expireArg != nil {
		if when, err = c.unixMS(o.expireArg, o.form, true); err != nil {
			return err
		}
	}
	for i := 0; (o.nx || o.xx) && i < len(pairs); i += 2 {
		if _, exists := c.Find(pairs[i]); exists == o.nx {
			c.Out.Int(0)
			return nil
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		key, val := pairs[i], pairs[i+1]
		c.touchForOverwrite(key)
		if err := c.Store(key, val, keyspace.SetOpt{KeepTTL: o.keepTTL, ExpireAt: when}); err != nil {
			return err
		}
		c.plainSetEffect(key, val, when, o.keepTTL)
		if when != 0 {
			c.Host.Notify(Generic, "expire", key, c.DBIndex)
		}
		c.Changed(String, "set", key)
	}
	c.Out.Int(1)
	return nil
}
