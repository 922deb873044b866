package runner

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// executor executes drill actions.
type executor struct {
	d                   *admin.Deployment
	name                string // master name
	slots               []int  // slots to migrate
	scenario            string // name of the current scenario
	faultHook, healHook *Hook  // nil if there is none
	aofEnabled          func(ctx context.Context, addr string) bool
}

const (
	// shutdownTimeout is how long to wait for an error reply to SHUTDOWN. A server that is saving a
	// large dataset may take longer to exit.
	shutdownTimeout = 2 * time.Second
)

// do executes an action and blocks until it completes or fails.
func (h *executor) do(ctx context.Context, o drill.Action) error {
	switch o.Kind {
	case drill.InjectFault:
		return h.runHook(ctx, h.faultHook, o)
	case drill.Heal:
		return h.runHook(ctx, h.healHook, o)
	case drill.Stop, drill.StopSentinel:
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
		if err := h.send(ctx, o, c); err != nil {
			return err
		}
	}
	return nil
}

func (h *executor) runHook(ctx context.Context, t *Hook, o drill.Action) error {
	return t.Run(ctx, Target{Addr: o.Node, Role: o.Role, Master: h.name, Scenario: h.scenario})
}

// commands returns the Redis commands that implement an action, or nil if it has no fixed commands.
func (h *executor) commands(ctx context.Context, o drill.Action) [][]any {
	host, port, _ := net.SplitHostPort(o.To)
	switch o.Kind {
	case drill.Failover:
		if o.Zone != "" { // FORCE, because the way back follows sooner than failover-min-interval
			return [][]any{{"SENTINEL", "FAILOVER", h.name, "ZONE", o.Zone, "FORCE"}}
		}
		return [][]any{{"SENTINEL", "FAILOVER", h.name}}
	case drill.Stop:
		stop := []any{"SHUTDOWN", "SAVE"}
		if h.aofEnabled(ctx, o.Node) { // the AOF already has all the data
			stop[1] = "NOSAVE"
		}
		if v, _ := h.d.Data(ctx, o.Node, "INFO", "replication"); info.ParseServer(v.Text(), time.Now()).NoLoss.Leads {
			stop = append(stop, "NOW") // a handover would not test the detection of a failure
		}
		return [][]any{stop}
	case drill.StopSentinel:
		return [][]any{{"SHUTDOWN"}}
	case drill.Freeze:
		return [][]any{{"CLIENT", "PAUSE", o.For.Milliseconds()}}
	case drill.PauseWrites:
		return [][]any{{"CLIENT", "PAUSE", o.For.Milliseconds(), "WRITE"}}
	case drill.ResumeWrites:
		return [][]any{{"CLIENT", "UNPAUSE"}}
	case drill.ReplicaOf:
		// Disconnect clients, as Sentinel does, since their writes would now fail.
		return [][]any{{"REPLICAOF", host, port}, {"CLIENT", "KILL", "TYPE", "normal"}}
	case drill.ArmCrash:
		return [][]any{{"SENTINEL", "SIMULATE-FAILURE", "crash-after-election"}}
	case drill.DisarmCrash:
		return [][]any{{"SENTINEL", "SIMULATE-FAILURE", "help"}} // clears earlier simulation flags
	}
	return nil
}

// freeze makes a data server unresponsive. Vedette keeps replying to sentinels during CLIENT PAUSE
// unless SILENT is given. Redis rejects that option and does not need it.
func (h *executor) freeze(ctx context.Context, o drill.Action) error {
	ctx, cancel := context.WithTimeout(ctx, admin.SwitchReplyTimeout)
	defer cancel()
	pause := h.commands(ctx, o)[0]
	err := h.send(ctx, o, append(slices.Clip(pause), "SILENT"))
	if errors.As(err, new(*resp.Error)) {
		return h.send(ctx, o, pause)
	}
	return err
}

func (h *executor) send(ctx context.Context, o drill.Action, command []any) error {
	do := h.d.Data
	if o.Role == "sentinel" {
		do = h.d.Sentinel
	}
	_, err := do(ctx, o.Node, command...)
	return err
}

// stop shuts down a process. SHUTDOWN replies only on failure.
func (h *executor) stop(ctx context.Context, o drill.Action) error {
	ctx, cancel := context.WithTimeout(ctx, shutdownTimeout)
	defer cancel()
	if err := h.send(ctx, o, []any{"PING"}); err != nil {
		return err
	}
	err := h.send(ctx, o, h.commands(ctx, o)[0])
	if errors.As(err, new(*resp.Error)) {
		return err
	}
	return nil
}
