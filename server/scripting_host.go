package server

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/script"
)

// This file implements the extensions.Host methods that are not in scripting.go or busy.go.

func (h scriptHost) Table() *command.Table { return h.table }
func (h scriptHost) IsReplica() bool       { return h.isReplica() }
func (h scriptHost) ByClient() bool        { return h.running != nil && h.running.class != classMaster }
func (h scriptHost) Now() int64            { return h.execNow }

func (h scriptHost) Monitor(ctx *command.Ctx) {
	if len(h.monitors) > 0 && !h.loads.Active() {
		h.showMonitors(sessionOf(ctx), ctx.Cmd, ctx.Args)
	}
}

// Offer registers module commands in the command table and with the ACL users, so that existing ACL
// rules apply to them.
func (h scriptHost) Offer(owner string, all []command.Added) error {
	if err := h.table.Offer(owner, all); err != nil {
		return err
	}
	h.users.Add(h.table.AddedACL())
	return nil
}

func (h scriptHost) Tell(db int, command [][]byte) {
	h.snap.Changes++
	h.Effect(db, command...)
	h.flushEffects()
}

func (h scriptHost) Postpone(ctx *command.Ctx) (again func()) {
	c, b := sessionOf(ctx), &blocked{kind: blockedDeferred}
	c.blockFor(b, 0)
	return func() { c.runPostponed(b) }
}

var errNoScriptRunning = resp.Errorf("ERR a value can only be opened while a command is running")

func (h scriptHost) Open(key []byte, t script.Type) (script.Value, error) {
	if h.scripts.run.client == nil {
		return nil, errNoScriptRunning
	}
	return h.scripts.customValues.Open(&h.scripts.caller.ctx, key, t)
}

// RefusalOfKey returns an error if the running code may not access key. It applies the same checks as
// for an equivalent read or write command.
func (h scriptHost) RefusalOfKey(key []byte, writes bool) error {
	x := &h.scripts
	if c := x.run.client; c.limited() {
		r := x.run.cmd.ACLRequest(x.run.args, nil)
		r.Keys = append(r.Keys[:0], acl.Key{Name: key, Read: true, Write: writes})
		if d := c.user.Check(&r); d.Reason != acl.Allowed {
			c.deny(d, c.user.Name(), "lua")
			return errScriptKey
		}
	}
	as := x.read
	if writes {
		as = x.apply
	}
	x.checkArgs = [3][]byte{1: key, 2: key} // the command name is unused
	err := h.checkScriptState(as, x.checkArgs[:max(2, 1+as.Slots.First)])
	clear(x.checkArgs[:])
	return err
}

func (h scriptHost) Apply(db int, argv [][]byte) error {
	c := h.scripts.caller
	defer c.selectDB(c.ctx.DBIndex)
	h.scripts.run.wrote = true
	c.selectDB(db)
	c.out.Buf = c.out.Buf[:0]
	h.call(c, h.scripts.apply, argv)
	if reply := c.out.Buf; len(reply) > 0 && reply[0] == '-' {
		return errors.New(string(reply)) // unexpected: the change was validated earlier
	}
	return nil
}
