package server

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/internal/shards"
)

// This file is the shard side of scatter-gather commands; see package fanout.

// fanoutState is the per-session fan-out state.
type fanoutState struct {
	local bool // commands run on this node only
	part  *fanout.Part

	// Set between CLUSTER FANOUT BEGIN and END. The permissions of user are checked in addition to the
	// session's own, so naming a user cannot escalate privileges.
	user  *acl.User
	slots []byte // bitmap of slots the coordinator expects here; empty means any
}

// FanoutPart returns the role of the session's current command in a cluster-wide fan-out, or nil
// outside one. fanout.PartOf calls it.
func (c *session) FanoutPart() *fanout.Part { return c.fanout.part }

// permits reports whether check passes for both the session's user and the fan-out user, if any.
func (c *session) permits(check func(*acl.User) bool) bool {
	other := c.fanout.user
	return (!c.limited() || check(c.user)) && (other == nil || other.Unlimited() || check(other))
}

// CLUSTER FANOUT LOCAL | BEGIN user slots | END | IDLE index
func (s *Server) cmdClusterFanout(ctx *command.Ctx) error {
	c, args := sessionOf(ctx), ctx.Args[2:]
	switch {
	case s.cluster == nil:
		return resp.Errorf("ERR This instance has cluster support disabled")
	case resp.Is(args[0], "LOCAL") && len(args) == 1:
		c.fanout = fanoutState{local: true}
	case resp.Is(args[0], "BEGIN") && len(args) == 3 && c.fanout.local:
		if err := c.beginPart(string(args[1]), args[2]); err != nil {
			return err
		}
	case resp.Is(args[0], "END") && len(args) == 1 && c.fanout.part != nil:
		return c.endPart()
	case resp.Is(args[0], "IDLE") && len(args) == 2:
		ctx.Out.Int(s.indexes.Idle(string(args[1])).Milliseconds())
		return nil
	default:
		return resp.ErrSyntax
	}
	ctx.Out.Status("OK")
	return nil
}

func (c *session) beginPart(name string, slots []byte) error {
	s := c.srv
	user := s.users.Get(name)
	if user == nil {
		return resp.Errorf("NOPERM User %s does not exist on shard %s", name, s.shards.Addr(s.cluster.Myself()))
	}
	if err := s.shards.CheckSlots(slots); err != nil {
		return err
	}
	c.fanout = fanoutState{local: true, part: new(fanout.Part), user: user, slots: bytes.Clone(slots)}
	return nil
}

func (c *session) endPart() error {
	s, ended := c.srv, c.fanout
	c.fanout = fanoutState{local: true}
	if err := s.shards.CheckSlots(ended.slots); err != nil {
		return err
	}
	if ended.part.Export != nil {
		ended.part.Export(&c.out)
	} else {
		c.out.Status("OK")
	}
	return nil
}

// runPart runs a coordinator's command on this shard.
func (c *session) runPart(plan fanoutPlan, local func(*command.Ctx) error) error {
	ctx, user := &c.ctx, c.fanout.user
	request := ctx.Cmd.ACLRequest(ctx.Args, nil)
	if d := user.Check(&request); d.Reason != acl.Allowed {
		c.deny(d, user.Name(), "toplevel")
		return resp.NewError(d.Error(user))
	}
	if plan.counts && ctx.DB.HiddenKeys() != nil {
		return shards.ErrSlotsChanging
	}
	err := local(ctx)
	if err != nil && plan.defines && c.srv.indexes.Applied(ctx, err) {
		ctx.Out.Status(fanout.Unchanged + err.Error())
		return nil
	}
	return err
}
