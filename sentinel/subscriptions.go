package sentinel

import (
	"context"
	"sync"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

// subscribers are the sessions with subscriptions. A publisher never waits: it appends the message to the
// outbox of each, and a client that does not read is disconnected.
type subscribers struct {
	mu sync.Mutex // guards the rest and session.subs; held while appending to outboxes
	frontend.Subscribers[*session]
}

// publish sends an event to its subscribers.
func (s *subscribers) publish(channel, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var w resp.Writer
	s.Publish([]byte(channel), []byte(text), func(c *session, m frontend.Message) {
		w = resp.Writer{Buf: w.Buf[:0], RESP3: c.protocol() == 3}
		m.Write(&w)
		if err := c.out.push(w.Buf); err != nil {
			c.drop(err)
		}
	})
}

// counts returns how many channels and patterns have subscribers.
func (s *subscribers) counts() (channels, patterns int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Len(frontend.Channels), s.Len(frontend.Patterns)
}

// of returns how many channels and patterns a session has subscribed to.
func (s *subscribers) of(c *session) (channels, patterns int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.subs.Of(frontend.Channels), c.subs.Of(frontend.Patterns)
}

// mostSubscriptions is how many subscriptions one client may have.
const mostSubscriptions = 1 << 12

// changeSubscriptions runs change, which writes confirmations into c.w, and sends these before any event
// that follows the change.
func (c *session) changeSubscriptions(change func(*frontend.Subscribers[*session])) error {
	if !c.said.Reply.Silent() && c.flush() != nil {
		return errSessionDone
	}
	all := &c.s.subscribers
	all.mu.Lock()
	defer all.mu.Unlock()
	change(&all.Subscribers)
	if c.said.Reply.Silent() {
		return nil // execute takes them back
	}
	defer c.flushed()
	if err := c.out.push(c.w.Buf); err != nil {
		c.drop(err)
		return errSessionDone
	}
	return nil
}

// subscribes returns the handler of SUBSCRIBE channel [channel ...], or of PSUBSCRIBE.
func subscribes(t frontend.Topic) handler {
	return func(_ context.Context, c *session, args [][]byte) error {
		if c.subs.Count()+len(args)-1 > mostSubscriptions {
			return resp.Errorf("ERR too many subscriptions")
		}
		return c.changeSubscriptions(func(all *frontend.Subscribers[*session]) { all.Subscribe(&c.w, c, &c.subs, t, args[1:]) })
	}
}

// unsubscribes returns the handler of UNSUBSCRIBE [channel ...], or of PUNSUBSCRIBE.
func unsubscribes(t frontend.Topic) handler {
	return func(_ context.Context, c *session, args [][]byte) error {
		return c.changeSubscriptions(func(all *frontend.Subscribers[*session]) { all.Unsubscribe(&c.w, c, &c.subs, t, args[1:]) })
	}
}

// listensTooFar reports whether the session has a subscription that its user may no longer have.
func (c *session) listensTooFar(u *acl.User) bool {
	c.s.subscribers.mu.Lock()
	defer c.s.subscribers.mu.Unlock()
	return c.subs.Exceed(u)
}

// unsubscribeAll ends all subscriptions without confirmations.
func (c *session) unsubscribeAll() {
	c.s.subscribers.mu.Lock()
	defer c.s.subscribers.mu.Unlock()
	c.s.subscribers.Leave(c, &c.subs)
}
