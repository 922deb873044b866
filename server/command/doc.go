// Package command implements the commands that operate on keys, grouped into files by data type.
//
// Command metadata (arity, flags, key positions, ACL categories, arguments) lives in package frontend
// and is checked by the dispatcher. This package supplies only the handlers, each as a [Row]: a command
// name and a function.
//
// A handler receives a [Ctx]. It either writes its reply to Ctx.Out, or returns an error and writes
// nothing. It reports each modified key with [Ctx.Changed]. If the command must not be propagated
// verbatim, the handler supplies the commands to propagate with [Ctx.Effect].
//
// Handlers run on the event loop, so they need no locks and must never sleep. A blocking command that
// finds no data calls [Ctx.Block] and returns:
//
//	timeout, err := c.TimeoutSeconds(c.Args[len(c.Args)-1])
//	if err != nil {
//		return err
//	}
//	… // pop from the first non-empty key, and return
//	if !c.Block(Wait{Kind: keyspace.List, Keys: keys, Timeout: timeout}) {
//		c.Out.NullArray()
//	}
//	return nil
//
// The server saves the command. When one of the keys receives a value of that type (signaled by
// [Ctx.Changed], the end of a load, SWAPDB, …), the handler runs again from the start; blocked
// clients have no separate code path. The handler must therefore propagate the non-blocking form of the
// pop.
package command
