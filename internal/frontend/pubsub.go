package frontend

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Topic is a kind of subscription: channel, pattern or shard channel.
type Topic int

const (
	Channels Topic = iota // SUBSCRIBE
	Patterns              // PSUBSCRIBE
	Shards                // SSUBSCRIBE
	numTopics
)

// pushTypes returns the first element of each Pub/Sub push message for t.
func (t Topic) pushTypes() (subscribe, unsubscribe, message string) {
	switch t {
	case Patterns:
		return "psubscribe", "punsubscribe", "pmessage"
	case Shards:
		return "ssubscribe", "sunsubscribe", "smessage"
	}
	return "subscribe", "unsubscribe", "message"
}

// Subscribers maps channels and patterns to their subscribed sessions, of type S. An operation's cost
// is independent of the subscribers of other channels. The zero value is ready to use. It is not safe
// for concurrent use.
type Subscribers[S comparable] struct {
	byName [numTopics]ordered.Map[string, *subscriberSet[S]]
}

type subscriberSet[S comparable] = ordered.Map[S, struct{}]

// Subscriptions holds one session's subscriptions. The zero value is empty.
type Subscriptions struct{ all *subscriptions }

type subscriptions struct {
	names [numTopics]ordered.Map[string, struct{}]
	count int
	bytes int // total length of the names
}

// Count returns the number of subscriptions. A RESP2 client with at least one is in subscriber mode and
// restricted to a few commands.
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

// Of returns the number of subscriptions of kind t.
func (u *Subscriptions) Of(t Topic) int {
	if u.all == nil {
		return 0
	}
	return u.all.names[t].Len()
}

// names returns the channels or patterns of kind t, in subscription order.
func (u *Subscriptions) names(t Topic) []string {
	if u.all == nil {
		return nil
	}
	return u.all.names[t].Keys()
}

// total returns the subscription count reported in (un)subscribe confirmations.
func (u *Subscriptions) total(t Topic) int64 {
	if t == Shards {
		return int64(u.Of(Shards))
	}
	return int64(u.Of(Channels) + u.Of(Patterns))
}

// AnyDenied reports whether the user's ACL forbids any of the subscriptions.
func (u *Subscriptions) AnyDenied(user *acl.User) bool {
	for t := range numTopics {
		for _, name := range u.names(t) {
			if !user.MaySubscribe(acl.Channel{Name: []byte(name), Pattern: t == Patterns}) {
				return true
			}
		}
	}
	return false
}

// Names returns the channels or patterns of kind t that have subscribers.
func (p *Subscribers[S]) Names(t Topic) []string { return p.byName[t].Keys() }

// Len returns the number of channels or patterns of kind t that have subscribers.
func (p *Subscribers[S]) Len(t Topic) int { return p.byName[t].Len() }

// Sessions returns the subscribers of a channel or pattern.
func (p *Subscribers[S]) Sessions(t Topic, name string) []S {
	if to := p.byName[t].Get(name); to != nil {
		return to.Keys()
	}
	return nil
}

// Count returns the number of subscribers of a channel or pattern.
func (p *Subscribers[S]) Count(t Topic, name string) int {
	if to := p.byName[t].Get(name); to != nil {
		return to.Len()
	}
	return 0
}

// Subscribe implements SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE for session s, whose subscriptions are u.
func (p *Subscribers[S]) Subscribe(o *resp.Writer, s S, u *Subscriptions, t Topic, names [][]byte) {
	word, _, _ := t.pushTypes()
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
	to := p.byName[t].Get(name)
	if to == nil {
		to = new(subscriberSet[S])
		p.byName[t].Set(name, to)
	}
	to.Set(s, struct{}{})
}

// Unsubscribe implements UNSUBSCRIBE, PUNSUBSCRIBE and SUNSUBSCRIBE. Without names it removes all
// subscriptions of kind t, and sends one confirmation even if there were none.
func (p *Subscribers[S]) Unsubscribe(o *resp.Writer, s S, u *Subscriptions, t Topic, names [][]byte) {
	_, word, _ := t.pushTypes()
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
	to := p.byName[t].Get(name)
	if to.Delete(s); to.Len() == 0 {
		p.byName[t].Delete(name)
	}
}

// UnsubscribeAll removes all of a session's subscriptions without sending confirmations.
func (p *Subscribers[S]) UnsubscribeAll(s S, u *Subscriptions) {
	for t := range numTopics {
		for _, name := range u.names(t) {
			p.remove(s, u, t, name)
		}
	}
}

// confirm writes an (un)subscribe confirmation. A nil name is encoded as null.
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

// Message is a Pub/Sub message to be delivered to one subscriber.
type Message struct {
	topic         Topic
	pattern       string // the matching pattern, for pmessage
	Channel, Text []byte
}

// Write encodes m as a push message.
func (m *Message) Write(o *resp.Writer) {
	m.WriteHeader(o)
	o.Bulk(m.Text)
}

// WriteHeader encodes what precedes the bulk string of m.Text.
func (m *Message) WriteHeader(o *resp.Writer) {
	_, _, word := m.topic.pushTypes()
	if m.topic == Patterns {
		o.Push(4)
		o.BulkString(word)
		o.BulkString(m.pattern)
	} else {
		o.Push(3)
		o.BulkString(word)
	}
	o.Bulk(m.Channel)
}

// Publish delivers a message to the channel's subscribers, and once per matching pattern subscription.
// It returns the number of deliveries.
func (p *Subscribers[S]) Publish(channel, text []byte, send func(S, Message)) int {
	m := Message{topic: Channels, Channel: channel, Text: text}
	n := deliver(p.byName[Channels].Get(string(channel)), m, send)
	m.topic = Patterns
	for _, m.pattern = range appendMatching(make([]string, 0, 4), &p.byName[Patterns], channel) {
		n += deliver(p.byName[Patterns].Get(m.pattern), m, send)
	}
	return n
}

// appendMatching appends the patterns that match channel. It sorts them, so that all servers deliver in the same
// order, and a subscriber behind a proxy can resume between two deliveries of one message.
func appendMatching[V any](dst []string, patterns *ordered.Map[string, V], channel []byte) []string {
	for pattern := range patterns.All() {
		if glob.Match(pattern, channel) {
			dst = append(dst, pattern)
		}
	}
	slices.Sort(dst)
	return dst
}

// Match calls send with what Publish, or PublishShard if sharded is set, would deliver to u, in the same order.
func (u *Subscriptions) Match(channel, text []byte, sharded bool, send func(Message)) {
	if u.all == nil {
		return
	}
	m := Message{topic: Channels, Channel: channel, Text: text}
	if sharded {
		m.topic = Shards
	}
	if u.all.names[m.topic].Has(string(channel)) {
		send(m)
	}
	if m.topic = Patterns; !sharded {
		for _, m.pattern = range appendMatching(make([]string, 0, 4), &u.all.names[Patterns], channel) {
			send(m)
		}
	}
}

// PublishShard delivers a message to a shard channel's subscribers and returns their number.
func (p *Subscribers[S]) PublishShard(channel, text []byte, send func(S, Message)) int {
	return deliver(p.byName[Shards].Get(string(channel)), Message{topic: Shards, Channel: channel, Text: text}, send)
}

func deliver[S comparable](to *subscriberSet[S], m Message, send func(S, Message)) int {
	if to == nil {
		return 0
	}
	for s := range to.All() {
		send(s, m)
	}
	return to.Len()
}
