package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// SwitchRequest is a failover by hand. Redis's sentinels know only Name.
type SwitchRequest struct {
	Name        string
	Sentinel    string        // host:port of who is asked: [Master.Source]
	To          string        // host:port of the replica; "": the best one
	CatchUp     time.Duration // how long the replica may take to catch up; 0: as the sentinel thinks
	Coordinated bool          // never without the old master's part in it
	Force       bool          // in spite of failover-min-interval
	AcceptLoss  bool          // also to a replica that lacks data
	TakeOver    bool          // without a majority of the sentinels
}

func (r SwitchRequest) command() ([]any, error) {
	args := []any{"SENTINEL", "FAILOVER", r.Name}
	if r.To != "" {
		host, port, err := net.SplitHostPort(r.To)
		if err != nil {
			return nil, fmt.Errorf("%q is no host:port", r.To)
		}
		args = append(args, "TO", host, port)
	}
	if r.CatchUp > 0 {
		args = append(args, "TIMEOUT", r.CatchUp.Milliseconds())
	}
	for _, o := range []struct {
		on   bool
		word string
	}{{r.Coordinated, "COORDINATED"}, {r.Force, "FORCE"}, {r.AcceptLoss, "ACCEPT-DATA-LOSS"}, {r.TakeOver, "TAKEOVER"}} {
		if o.on {
			args = append(args, o.word)
		}
	}
	return args, nil
}

// SwitchAnswer is how long a sentinel may take to say yes or no: one that has just started
// waits for the others.
const SwitchAnswer = 25 * time.Second

// switchPoll spaces the questions how far it is.
const switchPoll = 50 * time.Millisecond

// Switch has a replica take over, and waits until that is done, given up, or ctx ends. told,
// which may be nil, hears of each step once. The record is nil if the sentinel refused, and has
// only Old, New and Switched if it is one of Redis's.
func (d *Deployment) Switch(ctx context.Context, r SwitchRequest, told func(Step)) (*Failover, error) {
	if told == nil {
		told = func(Step) {}
	}
	command, err := r.command()
	if err != nil {
		return nil, err
	}
	old, err := d.where(ctx, r)
	if err != nil {
		return nil, err
	}
	before, noHistory := d.newest(ctx, r)
	asking, cancel := context.WithTimeout(ctx, SwitchAnswer)
	defer cancel()
	reply, err := d.Sentinel(asking, r.Sentinel, command...)
	if err != nil {
		return nil, err
	}
	if but, is := strings.CutPrefix(reply.Text(), "OK "); is { // a takeover without a failover
		return nil, errors.New(Printable(but))
	}
	if noHistory != nil { // one of Redis's
		return d.followRedis(ctx, r, old)
	}
	return d.follow(ctx, r, before, told)
}

// mark tells a record from later ones.
type mark struct{ id, repeats int64 }

// newest returns the mark of the last complete record.
func (d *Deployment) newest(ctx context.Context, r SwitchRequest) (mark, error) {
	list, err := d.recent(ctx, r)
	for _, f := range list {
		if f.Outcome != "running" {
			return mark{f.ID, f.Repeats}, err
		}
	}
	return mark{}, err
}

func (d *Deployment) recent(ctx context.Context, r SwitchRequest) ([]Failover, error) {
	v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "HISTORY", r.Name, "COUNT", 2)
	if err != nil {
		return nil, err
	}
	raft, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "RAFT", "STATUS")
	if err != nil && raft.Err() == nil {
		return nil, err
	}
	return records(v, sentinelNames(raft)), nil
}

// follow waits for the record of the failover. A sentinel that does not answer for a moment
// is asked again.
func (d *Deployment) follow(ctx context.Context, r SwitchRequest, before mark, told func(Step)) (*Failover, error) {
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
			if !running && (mark{f.ID, f.Repeats}) == before {
				break // it and all that follow are older
			}
			if diagnosis.KeepsMaster(f.Outcome) {
				continue
			}
			for ; seen < len(f.Steps); seen++ {
				told(f.Steps[seen])
			}
			if !running {
				return f, nil
			}
			break
		}
		if err := pause(ctx, switchPoll); err != nil {
			return nil, errors.Join(errors.New("the failover is not over yet"), last)
		}
	}
}

// where returns the master's address as the sentinel tells it to clients.
func (d *Deployment) where(ctx context.Context, r SwitchRequest) (string, error) {
	v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", r.Name)
	if err != nil {
		return "", err
	}
	if len(v.Array) != 2 {
		return "", fmt.Errorf("the sentinel knows no master %q", r.Name)
	}
	return net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), nil
}

// ErrGivenUp says that a sentinel of Redis has given a failover up. Its log says why.
var ErrGivenUp = errors.New("the sentinel gave the failover up; its log says why")

// followRedis waits until the address changes, or the failover has ended without that.
func (d *Deployment) followRedis(ctx context.Context, r SwitchRequest, old string) (*Failover, error) {
	began := time.Now()
	for {
		addr, err := d.where(ctx, r)
		if err == nil && addr != old {
			return &Failover{Master: r.Name, Kind: "manual", Outcome: "done", Old: old, New: addr,
				Started: began, Switched: time.Now(), Lost: -1}, nil
		}
		v, err := d.Sentinel(ctx, r.Sentinel, "SENTINEL", "MASTER", r.Name)
		if err == nil && !pairs(v).flag("failover_in_progress") && addr == old {
			if addr, err = d.where(ctx, r); err == nil && addr == old { // it may have ended in between
				return nil, ErrGivenUp
			}
		}
		if err := pause(ctx, switchPoll); err != nil {
			return nil, errors.New("the failover is not over yet")
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// Unknown reports whether an error says that a sentinel does not know a command: Redis's lack ours.
func Unknown(err error) bool {
	var refused *resp.Error
	return errors.As(err, &refused) && strings.Contains(strings.ToLower(refused.Error()), "unknown")
}
