package frontend

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Topic is one of the three kinds of names that a client may listen to.
type Topic int

const (
	Channels Topic = iota // SUBSCRIBE
	Patterns              // PSUBSCRIBE, of channels
	Shards                // SSUBSCRIBE
	topics
)

// words are the first ones of what a client hears.
func (t Topic) words() (subscribe, unsubscribe, message string) {
	switch t {
	case Patterns:
		return "psubscribe", "punsubscribe", "pmessage"
	case Shards:
		return "ssubscribe", "sunsubscribe", "smessage"
	}
	return "subscribe", "unsubscribe", "message"
}

// Subscribers are the sessions that listen to something. S is the role's own type of one. The zero
// value is empty; not safe for concurrent use. The cost of a message or a change does not depend on
// the subscribers of other names.
type Subscribers[S comparable] struct {
	heard [topics]ordered.Map[string, *audience[S]]
}

type audience[S comparable] = ordered.Map[S, struct{}]

// Subscriptions are what one session listens to. The zero value is nothing.
type Subscriptions struct{ all *subscriptions }

type subscriptions struct {
	names [topics]ordered.Map[string, struct{}]
	count int
	bytes int // of the names
}

// Count returns how many names there are. With at least one, a client of RESP2 is a subscriber, and may
// only use few commands.
func (u *Subscriptions) Count() int {
	if u.all == nil {
		return 0
	}
	return u.all.count
}

// Bytes returns how much memory the names take.
func (u *Subscriptions) Bytes() int {
	if u.all == nil {
		return 0
	}
	return u.all.bytes
}

// Of is how many names there are of one kind.
func (u *Subscriptions) Of(t Topic) int {
	if u.all == nil {
		return 0
	}
	return u.all.names[t].Len()
}

// names are those of one kind, in the order of subscribing.
func (u *Subscriptions) names(t Topic) []string {
	if u.all == nil {
		return nil
	}
	return u.all.names[t].Keys()
}

// total is the number in the replies to SUBSCRIBE and its relatives.
func (u *Subscriptions) total(t Topic) int64 {
	if t == Shards {
		return int64(u.Of(Shards))
	}
	return int64(u.Of(Channels) + u.Of(Patterns))
}

// Exceed reports whether there is one among them that a user may not have.
func (u *Subscriptions) Exceed(user *acl.User) bool {
	for t := range topics {
		for _, name := range u.names(t) {
			if !user.MaySubscribe(acl.Channel{Name: []byte(name), Pattern: t == Patterns}) {
				return true
			}
		}
	}
	return false
}

// Names are what somebody listens to.
func (p *Subscribers[S]) Names(t Topic) []string { return p.heard[t].Keys() }

// Len is how many names these are.
func (p *Subscribers[S]) Len(t Topic) int { return p.heard[t].Len() }

// Audience has the sessions that listen to a name.
func (p *Subscribers[S]) Audience(t Topic, name string) []S {
	if to := p.heard[t].Get(name); to != nil {
		return to.Keys()
	}
	return nil
}

// Count returns how many sessions listen to a name.
func (p *Subscribers[S]) Count(t Topic, name string) int {
	if to := p.heard[t].Get(name); to != nil {
		return to.Len()
	}
	return 0
}

// Subscribe answers SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE of a session that has the subscriptions u.
func (p *Subscribers[S]) Subscribe(o *resp.Writer, s S, u *Subscriptions, t Topic, names [][]byte) {
	word, _, _ := t.words()
	for _, name := range names {
		p.add(s, u, t, string(name))
		confirm(o, word, name, u.total(t))
	}
}

func (p *Subscribers[S]) add(s S, u *Subscriptions, t Topic, name string) {
	if u.all == nil {
		u.all = new(subscriptions)
	}
	own := &u.all.names[t]
	if own.Has(name) {
		return
	}
	own.Set(name, struct{}{})
	u.all.count++
	u.all.bytes += len(name)
	to := p.heard[t].Get(name)
	if to == nil {
		to = new(audience[S])
		p.heard[t].Set(name, to)
	}
	to.Set(s, struct{}{})
}

// Unsubscribe answers UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE. Without names it ends all of that
// kind, and confirms once even if there is none.
func (p *Subscribers[S]) Unsubscribe(o *resp.Writer, s S, u *Subscriptions, t Topic, names [][]byte) {
	_, word, _ := t.words()
	if len(names) == 0 {
		for _, name := range u.names(t) {
			names = append(names, []byte(name))
		}
	}
	if len(names) == 0 {
		confirm(o, word, nil, u.total(t))
	}
	for _, name := range names {
		p.remove(s, u, t, string(name))
		confirm(o, word, name, u.total(t))
	}
}

func (p *Subscribers[S]) remove(s S, u *Subscriptions, t Topic, name string) {
	if u.all == nil || !u.all.names[t].Delete(name) {
		return
	}
	u.all.bytes -= len(name)
	if u.all.count--; u.all.count == 0 {
		u.all = nil
	}
	to := p.heard[t].Get(name)
	if to.Delete(s); to.Len() == 0 {
		p.heard[t].Delete(name)
	}
}

// Leave ends all subscriptions of a session without sending it anything.
func (p *Subscribers[S]) Leave(s S, u *Subscriptions) {
	for t := range topics {
		for _, name := range u.names(t) {
			p.remove(s, u, t, name)
		}
	}
}

// confirm writes what a client hears of one subscription; a nil name is null.
func confirm(o *resp.Writer, word string, name []byte, total int64) {
	o.Push(3)
	o.BulkString(word)
	if name == nil {
		o.Null()
	} else {
		o.Bulk(name)
	}
	o.Int(total)
}

// Message is one on its way to one listener.
type Message struct {
	topic         Topic
	pattern       string // that matched
	Channel, Text []byte
}

// Write writes what the listener hears.
func (m *Message) Write(o *resp.Writer) {
	_, _, word := m.topic.words()
	if m.topic == Patterns {
		o.Push(4)
		o.BulkString(word)
		o.BulkString(m.pattern)
	} else {
		o.Push(3)
		o.BulkString(word)
	}
	o.Bulk(m.Channel)
	o.Bulk(m.Text)
}

// Publish sends a message to those who listen to a channel, and to a session once more for each of
// its patterns that matches. It returns the number of deliveries.
func (p *Subscribers[S]) Publish(channel, text []byte, send func(S, Message)) int {
	m := Message{topic: Channels, Channel: channel, Text: text}
	n := tell(p.heard[Channels].Get(string(channel)), m, send)
	m.topic = Patterns
	for pattern, to := range p.heard[Patterns].All() {
		if glob.Match(pattern, channel) {
			m.pattern = pattern
			n += tell(to, m, send)
		}
	}
	return n
}

// PublishShard sends a message to those who listen to a channel of a shard, and returns their number.
func (p *Subscribers[S]) PublishShard(channel, text []byte, send func(S, Message)) int {
	return tell(p.heard[Shards].Get(string(channel)), Message{topic: Shards, Channel: channel, Text: text}, send)
}

func tell[S comparable](to *audience[S], m Message, send func(S, Message)) int {
	if to == nil {
		return 0
	}
	for s := range to.All() {
		send(s, m)
	}
	return to.Len()
}
