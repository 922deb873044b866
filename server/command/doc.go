// Package command holds the commands that work on keys, one file a family.
//
// What a command is (arity, flags, key positions, ACL categories, arguments) is data, which
// package frontend has. What it does is a [Row]: a name and a function. Dispatch reads the
// description; a handler contains only its own work.
//
// A handler gets a [Ctx]. It writes its reply to Ctx.Out, or returns an error and
// writes nothing; it reports what it changed with [Ctx.Changed]. If replicas must do
// something else than the command as received, it says so with [Ctx.Effect].
//
// Handlers run on the server's loop: no locks, no waiting. A command that finds
// nothing to do and may wait for it calls [Ctx.Block] and returns:
//
//	timeout, err := c.TimeoutSeconds(c.Args[len(c.Args)-1])
//	if err != nil {
//		return err
//	}
//	… // serve the first key that has something, and return
//	if !c.Block(Wait{Kind: keyspace.List, Keys: keys, Timeout: timeout}) {
//		c.Out.NullArray()
//	}
//	return nil
//
// The server keeps the command. When [Ctx.Changed] (or the end of a load, SWAPDB, …)
// leaves a value of that kind under one of the keys, the handler runs again from its
// start; there is no second code path that serves a wait. What it declares with
// [Ctx.Effect] must therefore be the plain pop, as if a client had sent that.
package command
