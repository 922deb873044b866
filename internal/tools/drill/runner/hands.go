package runner

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
)

// hands carry out orders.
type hands struct {
	d             *admin.Deployment
	name          string // of the master
	slots         []int  // that can be moved
	scenario      string // under way
	breaks, mends *Tool  // nil if there is none
	keepsAOF      func(ctx context.Context, addr string) bool
}

const (
	// shutdownPatience is how long to listen for a refusal. A server that saves much data
	// says nothing for longer.
	shutdownPatience = 2 * time.Second
)

// do returns once the order has been carried out, or refused.
func (h *hands) do(ctx context.Context, o drill.Order) error {
	switch o.Do {
	case drill.Break:
		return h.use(ctx, h.breaks, o)
	case drill.Mend:
		return h.use(ctx, h.mends, o)
	case drill.Stop, drill.StopGuard:
		return h.stop(ctx, o)
	case drill.Freeze:
		return h.freeze(ctx, o)
	case drill.Move:
		return h.move(ctx, o, o.To)
	case drill.MoveBack:
		return h.moveBack(ctx, o)
	}
	ctx, cancel := context.WithTimeout(ctx, admin.SwitchReplyTimeout)
	defer cancel()
	for _, c := range h.commands(ctx, o) {
		if err := h.tell(ctx, o, c); err != nil {
			return err
		}
	}
	return nil
}

func (h *hands) use(ctx context.Context, t *Tool, o drill.Order) error {
	return t.Use(ctx, Target{Addr: o.Node, Role: o.Role, Master: h.name, Scenario: h.scenario})
}

// commands returns the commands of Redis that carry out an order; none if a [Tool] does.
func (h *hands) commands(ctx context.Context, o drill.Order) [][]any {
	host, port, _ := net.SplitHostPort(o.To)
	switch o.Do {
	case drill.Failover:
		return [][]any{{"SENTINEL", "FAILOVER", h.name}}
	case drill.Stop:
		if h.keepsAOF(ctx, o.Node) { // which is complete without a snapshot
			return [][]any{{"SHUTDOWN", "NOSAVE"}}
		}
		return [][]any{{"SHUTDOWN", "SAVE"}}
	case drill.StopGuard:
		return [][]any{{"SHUTDOWN"}}
	case drill.Freeze:
		return [][]any{{"CLIENT", "PAUSE", o.For.Milliseconds()}}
	case drill.HoldWrites:
		return [][]any{{"CLIENT", "PAUSE", o.For.Milliseconds(), "WRITE"}}
	case drill.FreeWrites:
		return [][]any{{"CLIENT", "UNPAUSE"}}
	case drill.Follow:
		// Clients that are still connected would get errors from now on; sentinels close them, too.
		return [][]any{{"REPLICAOF", host, port}, {"CLIENT", "KILL", "TYPE", "normal"}}
	case drill.Arm:
		return [][]any{{"SENTINEL", "SIMULATE-FAILURE", "crash-after-election"}}
	case drill.Disarm:
		return [][]any{{"SENTINEL", "SIMULATE-FAILURE", "help"}} // which ends what was asked for before
	}
	return nil
}

// freeze makes a data server silent. Ours answers sentinels in a usual pause; Redis does not, and refuses
// the word SILENT.
func (h *hands) freeze(ctx context.Context, o drill.Order) error {
	ctx, cancel := context.WithTimeout(ctx, admin.SwitchReplyTimeout)
	defer cancel()
	usual := h.commands(ctx, o)[0]
	err := h.tell(ctx, o, append(slices.Clip(usual), "SILENT"))
	if errors.As(err, new(*resp.Error)) {
		return h.tell(ctx, o, usual)
	}
	return err
}

func (h *hands) tell(ctx context.Context, o drill.Order, command []any) error {
	ask := h.d.Data
	if o.Role == "sentinel" {
		ask = h.d.Sentinel
	}
	_, err := ask(ctx, o.Node, command...)
	return err
}

// stop ends a process. Redis answers SHUTDOWN only if it refuses.
func (h *hands) stop(ctx context.Context, o drill.Order) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownPatience)
	defer cancel()
	if err := h.tell(ctx, o, []any{"PING"}); err != nil {
		return err
	}
	err := h.tell(ctx, o, h.commands(ctx, o)[0])
	if errors.As(err, new(*resp.Error)) {
		return err
	}
	return nil
}
