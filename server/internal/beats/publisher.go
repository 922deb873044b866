package beats

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/platform/rawsock"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tick"
)

const (
	// Each user has a share of the subscriptions, so that proxies cannot lock out the sentinels.
	maxPerUser, maxSubscriptions = 500, 2000
	// maxInputBytes limits what a subscriber may send between two heartbeats.
	maxInputBytes = 64
)

var (
	errNotPermitted = resp.NewError("NOPERM heartbeats need the permission for PING, and for INFO or PSYNC")
	errTooMany      = resp.NewError("ERR too many heartbeat subscribers")
)

// Publisher serves the subscriptions. It is safe for concurrent use.
type Publisher struct {
	Vitals *Vitals
	// Permits reports whether a user has the permissions for heartbeats.
	Permits func(*acl.User) bool
	// MayOrder reports whether a user may send [heartbeat.RestartOrder], which Restart executes.
	MayOrder func(*acl.User) bool
	Restart  func(requestID string)

	running sync.WaitGroup
	mu      sync.Mutex // guards the fields below
	total   int
	byUser  map[*acl.User]int
	open    map[*subscription]struct{}
}

// Admit reserves a subscription for u. Unless it fails, the caller must call [Publisher.Serve].
func (p *Publisher) Admit(u *acl.User) error {
	if !p.entitled(u) {
		return errNotPermitted
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.total >= maxSubscriptions || p.byUser[u] >= maxPerUser {
		return errTooMany
	}
	if p.byUser == nil {
		p.byUser = map[*acl.User]int{}
	}
	p.total++
	p.byUser[u]++
	return nil
}

func (p *Publisher) entitled(u *acl.User) bool { return !u.Deleted() && u.Enabled() && p.Permits(u) }

func (p *Publisher) release(u *acl.User) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total--
	if p.byUser[u]--; p.byUser[u] == 0 {
		delete(p.byUser, u)
	}
}

// Len returns the number of subscriptions.
func (p *Publisher) Len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.total
}

// Serve starts a goroutine that obtains a connection from open, and sends it the pending replies and then
// heartbeats. It ends with ctx, the connection or u's permission.
func (p *Publisher) Serve(ctx context.Context, u *acl.User, replies []byte, open func() (net.Conn, error)) {
	p.running.Go(func() {
		defer p.release(u)
		nc, err := open()
		if err != nil {
			return
		}
		defer nc.Close()
		defer context.AfterFunc(ctx, func() { nc.Close() })()
		rawsock.DeferReads(nc) // acknowledgements matter only when the next heartbeat is due
		s := subscription{nc: nc, out: replies, credit: heartbeat.FirstWindow, heardAt: time.Now()}
		s.onInput = func(input []byte) { p.handleRestartOrder(u, input) }
		defer p.track(&s)()
		for p.entitled(u) && s.send(p.Vitals) && s.wait() {
		}
	})
}

// handleRestartOrder executes the order in a subscriber's input, if there is one. The subscriber repeats an order
// that was split.
func (p *Publisher) handleRestartOrder(u *acl.User, input []byte) {
	_, rest, _ := bytes.Cut(input, []byte(heartbeat.RestartOrder))
	if id, _, complete := bytes.Cut(rest, []byte{'\n'}); complete && p.MayOrder(u) {
		p.Restart(string(id))
	}
}

// Wait returns once all subscriptions have ended.
func (p *Publisher) Wait() { p.running.Wait() }

// subscription is the state of one subscriber's connection.
type subscription struct {
	nc      net.Conn
	out     []byte
	in      [maxInputBytes + 1]byte
	onInput func(input []byte)
	credit  int // heartbeats that may be sent before the next acknowledgement
	heardAt time.Time
	late    bool // this process was not running when the heartbeat was due
	early   bool // an announcement has ended the wait; its heartbeat costs no credit

	announced atomic.Int64 // the announcement that the last call of send has handled
}

// send writes a heartbeat if the subscriber has credit, and reports whether the connection is intact.
func (s *subscription) send(v *Vitals) bool {
	defer s.announced.Store(int64(v.announced.current()))
	if s.credit == 0 || v.State().Silent {
		return true
	}
	if !s.early {
		s.credit--
	}
	b := v.Beat()
	if s.late {
		b.MasterSilence = 0 // the master's heartbeats may be unread
	}
	s.out = append(b.Append(append(s.out, '+')), "\r\n"...)
	_ = s.nc.SetWriteDeadline(time.Now().Add(heartbeat.AbandonedAfter)) // Write reports a closed connection
	_, err := s.nc.Write(s.out)
	s.out = s.out[:0]
	return err == nil
}

// wait reads acknowledgements until the next heartbeat is due, and reports whether the subscription
// continues.
func (s *subscription) wait() bool {
	now := time.Now()
	due := now.Add(tick.Delay(now, heartbeat.Interval))
	_ = s.nc.SetReadDeadline(due) // Read reports a closed connection
	for total := 0; total <= maxInputBytes; {
		n, err := s.nc.Read(s.in[:])
		if total += n; n > 0 {
			s.credit, s.heardAt = heartbeat.Window, time.Now()
			s.onInput(s.in[:n])
		}
		if err != nil {
			s.early, s.late = time.Now().Before(due), time.Since(due) > heartbeat.Interval
			return errors.Is(err, os.ErrDeadlineExceeded) && (s.late || time.Since(s.heardAt) < heartbeat.AbandonedAfter)
		}
	}
	return false
}
