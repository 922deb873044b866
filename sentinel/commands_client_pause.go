package sentinel

import (
	"context"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// pause delays the commands of clients after CLIENT PAUSE. Safe for concurrent use.
type pause struct {
	mu   sync.Mutex     // guards what follows; never held while waiting
	set  frontend.Pause // WRITE delays nobody: a sentinel has no write commands
	over chan struct{}  // closed by end; nil: nobody waits
}

func (p *pause) extend(by frontend.Pause) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.set.Extend(by, time.Now().UnixMilli())
}

func (p *pause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.set = frontend.Pause{}
	if p.over != nil {
		close(p.over)
		p.over = nil
	}
}

// left returns how much longer the pause lasts, 0 if there is none, and a channel that is closed if it
// ends earlier.
func (p *pause) left() (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.set.Now(time.Now().UnixMilli()) != frontend.PauseAll {
		return 0, nil
	}
	if p.over == nil {
		p.over = make(chan struct{})
	}
	return time.Until(time.UnixMilli(p.set.Until)), p.over
}

// waitOut waits while clients are paused; an error ends the session.
func (c *session) waitOut(ctx context.Context) error {
	for {
		d, over := c.s.clients.pause.left()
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
		case <-c.out.gone:
			return errSessionDone
		}
	}
}

// CLIENT PAUSE milliseconds [ALL|WRITE]. What sentinels say to each other goes on: see runsInPause.
func clientPause(_ context.Context, c *session, args [][]byte) error {
	p, err := frontend.ParsePause(args, time.Now().UnixMilli())
	if err != nil {
		return err
	}
	c.s.clients.pause.extend(p)
	c.w.Status("OK")
	return nil
}

// CLIENT UNPAUSE: unlike Redis's it does not wait for the end of the pause itself.
func clientUnpause(_ context.Context, c *session, _ [][]byte) error {
	c.s.clients.pause.end()
	c.w.Status("OK")
	return nil
}
