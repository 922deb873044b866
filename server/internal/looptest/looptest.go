// Package looptest runs an event loop without a server, for the tests of components.
package looptest

import (
	"bytes"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loop"
)

// New returns a loop that ends with the test, which must run in a synctest bubble.
func New(t *testing.T) *loop.Loop {
	l := &loop.Loop{Poller: netpoll.NewChannelPoller()}
	l.Init(func(now time.Time) time.Time { return now })
	l.StartTurn()
	t.Cleanup(func() {
		l.End()
		l.Wait()
		l.Poller.Close()
	})
	return l
}

// Run runs one iteration per millisecond of d, with the given steps after the posted work and the timers.
func Run(l *loop.Loop, d time.Duration, steps ...func()) {
	for end := l.Mono() + d; l.Mono() < end && !l.Stopped; {
		time.Sleep(time.Millisecond)
		l.StartTurn()
		l.RunInbox()
		l.RunTimers()
		for _, step := range steps {
			step()
		}
	}
}

// Command returns the context of a command with space-separated arguments.
func Command(l *loop.Loop, line string) *command.Ctx {
	return &command.Ctx{Args: bytes.Fields([]byte(line)), Out: new(resp.Writer), Now: l.TurnWall}
}
