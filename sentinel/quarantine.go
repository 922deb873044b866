package sentinel

import (
	"context"
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/resp"
)

// SENTINEL QUARANTINE name LIST | LIFT [id] | EXEMPT job milliseconds [user]
//
// name may be a supervised Redis Cluster. 0 milliseconds end an exemption.
func sentinelQuarantine(ctx context.Context, c *session, args [][]byte) error {
	name := string(args[2])
	shards, err := c.shardsOf(ctx, name)
	if err != nil {
		return err
	}
	if len(shards) > 0 {
		name = shards[0] // they share one quarantine
	}
	switch action, operands := args[3], args[4:]; {
	case resp.Is(action, "list") && len(operands) == 0:
		return c.replyQuarantine(ctx, name)
	case resp.Is(action, "lift") && len(operands) == 0:
		return c.changeQuarantine(ctx, failover.LiftQuarantine{Name: name})
	case resp.Is(action, "lift") && len(operands) == 1:
		id, ok := resp.ParseInt(operands[0])
		if !ok || id < 1 {
			return resp.NewError("ERR Invalid ID of a refusal")
		}
		return c.changeQuarantine(ctx, failover.LiftQuarantine{Name: name, ID: uint64(id)})
	case resp.Is(action, "exempt") && (len(operands) == 2 || len(operands) == 3):
		return c.exemptJob(ctx, name, operands)
	}
	return resp.NewError("ERR syntax error, expected SENTINEL QUARANTINE <name> LIST, LIFT [<id>] or EXEMPT <job> <milliseconds> [<user>]")
}

func (c *session) replyQuarantine(ctx context.Context, name string) error {
	var status quarantine.Status
	if err := c.s.withMaster(ctx, name, func(lp *loop, _ *failover.Master) { status = lp.m.Facts(time.Now(), name).Quarantine }); err != nil {
		return err
	}
	text, err := json.Marshal(status)
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}

// exemptJob takes the operands job, milliseconds and, optionally, user.
func (c *session) exemptJob(ctx context.Context, name string, operands [][]byte) error {
	job, err := quarantine.ParseJob(string(operands[0]))
	if err != nil {
		return resp.Errorf("ERR Invalid job: %v", err)
	}
	ms, ok := resp.ParseInt(operands[1])
	if !ok || ms < 0 || ms > quarantine.MaxAllowance.Milliseconds() {
		return resp.Errorf("ERR Invalid allowance: expected at most %d milliseconds", quarantine.MaxAllowance.Milliseconds())
	}
	change := failover.ExemptJob{Name: name, Job: job, Allowance: time.Duration(ms) * time.Millisecond}
	if len(operands) == 3 {
		change.User = string(operands[2][:min(len(operands[2]), info.MaxRequestText)])
	}
	var settings failover.Settings
	if err := c.s.withMaster(ctx, name, func(_ *loop, m *failover.Master) { settings = m.Settings.Clone() }); err != nil {
		return err
	}
	switch {
	case ms == 0:
	case !settings.UsesHeartbeats():
		return resp.NewError("ERR An exemption would have no effect, because fast-detection is not in effect")
	case change.Allowance <= settings.DownAfter:
		return resp.Errorf("ERR An exemption must allow more than down-after-milliseconds, which is %d", settings.DownAfter.Milliseconds())
	}
	return c.changeQuarantine(ctx, change)
}

func (c *session) changeQuarantine(ctx context.Context, change failover.Body) error {
	switch result, err := c.s.quorum.Propose(ctx, failover.Command{From: c.s.id, At: time.Now(), Body: change}); {
	case err != nil:
		return proposalError(err)
	case result.Reason == failover.UnknownCommand:
		return resp.NewError("ERR The Raft leader runs an older version, so only the upgraded sentinels have applied this change")
	case result.Reason == failover.BadValue:
		return resp.NewError("ERR Nothing was changed: " + result.Text)
	default:
		return c.ok(resultError(result))
	}
}
