package sentinel

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// pause delays the commands of clients after CLIENT PAUSE. Safe for concurrent use.
type pause struct {
	mu    sync.Mutex     // guards what follows; never held while waiting
	state frontend.Pause // WRITE mode has no effect: a sentinel has no write commands
	ended chan struct{}  // closed by end; nil if there are no waiters
}

func (p *pause) extend(by frontend.Pause) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.Extend(by, time.Now().UnixMilli())
}

func (p *pause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = frontend.Pause{}
	if p.ended != nil {
		close(p.ended)
		p.ended = nil
	}
}

// remaining returns the time left in the pause (0 if none) and a channel that is closed if the pause
// ends early.
func (p *pause) remaining() (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state.Now(time.Now().UnixMilli()) != frontend.PauseAll {
		return 0, nil
	}
	if p.ended == nil {
		p.ended = make(chan struct{})
	}
	return time.Until(time.UnixMilli(p.state.Until)), p.ended
}

// waitWhilePaused blocks while CLIENT PAUSE is in effect. An error closes the session.
func (c *session) waitWhilePaused(ctx context.Context) error {
	for {
		d, over := c.s.clients.pause.remaining()
		if d <= 0 {
			return nil
		}
		if err := c.flush(); err != nil {
			return err
		}
		select {
		case <-time.After(d):
		case <-over:
		case <-ctx.Done():
			return errSessionDone
		case <-c.out.closed:
			return errSessionDone
		}
	}
}

// CLIENT PAUSE milliseconds [ALL|WRITE]. Traffic between sentinels is exempt; see runsInPause.
func clientPause(_ context.Context, c *session, args [][]byte) error {
	p, err := frontend.ParsePause(args, time.Now().UnixMilli())
	if err != nil {
		return err
	}
	c.s.clients.pause.extend(p)
	c.w.Status("OK")
	return nil
}

// CLIENT UNPAUSE. Unlike in Redis, this command is not itself delayed by the pause.
func clientUnpause(_ context.Context, c *session, _ [][]byte) error {
	c.s.clients.pause.end()
	c.w.Status("OK")
	return nil
}
