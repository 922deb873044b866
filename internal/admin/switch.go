package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
)

// SwitchRequest describes a manual failover. The fields from To onward are Vedette extensions, which
// Redis Sentinel does not support.
type SwitchRequest struct {
	Name        string
	Sentinel    string        // host:port to send the request to, usually [Master.Source]
	To          string        // host:port of the replica to promote; empty selects the best
	Zone        string        // promote only in this zone, and make its site the active one
	CatchUp     time.Duration // time allowed for the replica to catch up; 0 uses the sentinel's default
	Coordinated bool          // abort unless the old master takes part in the handover
	Force       bool          // ignore failover-min-interval
	AcceptLoss  bool          // allow promoting a replica that lacks data
	TakeOver    bool          // proceed without a majority of the sentinels
	SiteStopped bool          // the active site of distant-zones is stopped; implies TakeOver
}

func (r SwitchRequest) command() ([]any, error) {
	args := []any{"SENTINEL", "FAILOVER", r.Name}
	if r.To != "" {
		host, port, err := net.SplitHostPort(r.To)
		if err != nil {
			return nil, fmt.Errorf("invalid address %q: expected host:port", r.To)
		}
		args = append(args, "TO", host, port)
	}
	if r.Zone != "" {
		args = append(args, "ZONE", r.Zone)
	}
	if r.CatchUp > 0 {
		args = append(args, "TIMEOUT", r.CatchUp.Milliseconds())
	}
	for _, o := range []struct {
		on   bool
		word string
	}{{r.Coordinated, "COORDINATED"}, {r.Force, "FORCE"}, {r.AcceptLoss, "ACCEPT-DATA-LOSS"}, {r.TakeOver, "TAKEOVER"},
		{r.SiteStopped, "OLD-SITE-STOPPED"}} {
		if o.on {
			args = append(args, o.word)
		}
	}
	return args, nil
}

// SwitchReplyTimeout is how long a sentinel may take to accept or reject a failover. One that has just
// started first waits for its peers.
const SwitchReplyTimeout = 25 * time.Second

// switchPollInterval is the time between progress queries.
const switchPollInterval = 50 * time.Millisecond

// Switch starts a manual failover and waits until it completes, is aborted, or ctx is done. onStep, if
// not nil, is called once per step. The record is nil if the sentinel rejects the request. Redis
// Sentinel keeps no history, so a minimal record is synthesized for it.
func (d *Deployment) Switch(ctx context.Context, r SwitchRequest, onStep func(Step)) (*Failover, error) {
	if onStep == nil {
		onStep = func(Step) {}
	}
	command, err := r.command()
	if err != nil {
		return nil, err
	}
	old, err := d.currentMaster(ctx, r)
	if err != nil {
		return nil, err
	}
	before, noHistory := d.lastFinished(ctx, r)
	replyCtx, cancel := context.WithTimeout(ctx, SwitchReplyTimeout)
	defer cancel()
	reply, err := d.Sentinel(replyCtx, r.Sentinel, command...)
	if err != nil {
		return nil, err
	}
	// The sentinel accepted TAKEOVER, to continue without its peers, but started no failover. Report
	// its explanation.
	if note, ok := strings.CutPrefix(reply.Text(), "OK "); ok {
		return nil, errors.New(Printable(note))
	}
	// Redis Sentinel has no SENTINEL HISTORY, so poll the master's address instead.
	if noHistory != nil {
		return d.awaitRedisFailover(ctx, r, old)
	}
	return d.awaitFailover(ctx, r, before, onStep)
}

// historyMark identifies a history record, to distinguish it from later ones.
type historyMark struct{ id, repeats int64 }

// lastFinished returns the mark of the most recent finished record.
func (d *Deployment) lastFinished(ctx context.Context, r SwitchRequest) (historyMark, error) {
	list, err := d.recent(ctx, r)
	for _, f := range list {
		if f.Outcome != "running" {
			return historyMark{f.ID, f.Repeats}, err
		}
	}
	return historyMark{}, err
}

func (d *Deployment) recent(ctx context.Context, r SwitchRequest) ([]Failover, error) {
	v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "HISTORY", r.Name, "COUNT", 2)
	if err != nil {
		return nil, err
	}
	raft, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "RAFT-STATUS")
	if err != nil && raft.Err() == nil {
		return nil, err
	}
	return d.markOverRedis(ctx, []string{r.Sentinel}, records(v, sentinelAddrs(raft))), nil
}

// awaitFailover polls SENTINEL HISTORY until it shows a finished failover that is newer than the record
// given in before. Failed queries are retried.
func (d *Deployment) awaitFailover(ctx context.Context, r SwitchRequest, before historyMark, onStep func(Step)) (*Failover, error) {
	seen := 0
	var last error
	for {
		list, err := d.recent(ctx, r)
		if err != nil {
			last = err
		}
		for i := range list {
			f := &list[i]
			running := f.Outcome == "running"
			if !running && (historyMark{f.ID, f.Repeats}) == before {
				break // this record and the rest predate the request
			}
			if topology.KeepsMaster(f.Outcome) {
				continue
			}
			for ; seen < len(f.Steps); seen++ {
				onStep(f.Steps[seen])
			}
			if !running {
				return f, nil
			}
			break
		}
		if err := sleep(ctx, switchPollInterval); err != nil {
			return nil, errors.Join(errors.New("the failover has not finished yet"), last)
		}
	}
}

// currentMaster returns the master address that the sentinel gives to clients.
func (d *Deployment) currentMaster(ctx context.Context, r SwitchRequest) (string, error) {
	v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", r.Name)
	if err != nil {
		return "", err
	}
	if len(v.Array) != 2 {
		return "", fmt.Errorf("the sentinel does not monitor a master named %q", r.Name)
	}
	return net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), nil
}

// ErrAborted is returned when a Redis Sentinel aborts the failover.
var ErrAborted = errors.New("the sentinel aborted the failover; see its log file")

// awaitRedisFailover polls a Redis Sentinel until the master address changes or the failover is
// aborted.
func (d *Deployment) awaitRedisFailover(ctx context.Context, r SwitchRequest, old string) (*Failover, error) {
	began := time.Now()
	for {
		addr, err := d.currentMaster(ctx, r)
		if err == nil && addr != old {
			return &Failover{Master: r.Name, Kind: "manual", Outcome: "done", Old: old, New: addr,
				Started: began, Switched: time.Now(), Lost: -1}, nil
		}
		v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "MASTER", r.Name)
		if err == nil && !toFields(v).flag("failover_in_progress") && addr == old {
			// Read the master's address again, since the failover may have just succeeded.
			if addr, err = d.currentMaster(ctx, r); err == nil && addr == old {
				return nil, ErrAborted
			}
		}
		if err := sleep(ctx, switchPollInterval); err != nil {
			return nil, errors.New("the failover has not finished yet")
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// IsUnknownCommand reports whether err is an "unknown command" reply, as Redis Sentinel gives for
// Vedette's extensions.
func IsUnknownCommand(err error) bool {
	var refused *resp.Error
	return errors.As(err, &refused) && strings.Contains(strings.ToLower(refused.Error()), "unknown")
}
