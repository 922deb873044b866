package frontend

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

// fakeSubscriber is a session that records its output.
type fakeSubscriber struct {
	subs Subscriptions
	out  resp.Writer
}

func (l *fakeSubscriber) receive(_ *fakeSubscriber, m Message) { m.Write(&l.out) }

func (l *fakeSubscriber) takeOutput() string {
	defer func() { l.out.Buf = nil }()
	return strings.Join(strings.Fields(string(l.out.Buf)), " ")
}

func split(s string) (words [][]byte) {
	for w := range strings.FieldsSeq(s) {
		words = append(words, []byte(w))
	}
	return words
}

// A subscriber gets one message for the channel, then one per matching pattern. Shard channels are a
// separate namespace.
func TestPubSub(t *testing.T) {
	var p Subscribers[*fakeSubscriber]
	l := new(fakeSubscriber)
	subscribe := func(topic Topic, names string) func() {
		return func() { p.Subscribe(&l.out, l, &l.subs, topic, split(names)) }
	}
	unsubscribe := func(topic Topic, names string) func() {
		return func() { p.Unsubscribe(&l.out, l, &l.subs, topic, split(names)) }
	}
	publish := func(publish func([]byte, []byte, func(*fakeSubscriber, Message)) int, want int) func() {
		return func() {
			if n := publish([]byte("a"), []byte("x"), l.receive); n != want {
				t.Errorf("%d deliveries, want %d", n, want)
			}
		}
	}
	for _, step := range []struct {
		do   func()
		want string
	}{
		{subscribe(Channels, "a a"), "*3 $9 subscribe $1 a :1 *3 $9 subscribe $1 a :1"},
		{subscribe(Patterns, "* b*"), "*3 $10 psubscribe $1 * :2 *3 $10 psubscribe $2 b* :3"},
		{subscribe(Shards, "a"), "*3 $10 ssubscribe $1 a :1"},
		{publish(p.Publish, 2), "*3 $7 message $1 a $1 x *4 $8 pmessage $1 * $1 a $1 x"},
		{publish(p.PublishShard, 1), "*3 $8 smessage $1 a $1 x"},
		{unsubscribe(Channels, "b"), "*3 $11 unsubscribe $1 b :3"},
		{unsubscribe(Patterns, ""), "*3 $12 punsubscribe $1 * :2 *3 $12 punsubscribe $2 b* :1"},
		{unsubscribe(Patterns, ""), "*3 $12 punsubscribe $-1 :1"},
		{publish(p.Publish, 1), "*3 $7 message $1 a $1 x"},
		{func() { p.UnsubscribeAll(l, &l.subs) }, ""},
		{publish(p.Publish, 0), ""},
		{publish(p.PublishShard, 0), ""},
	} {
		if step.do(); l.takeOutput() != step.want {
			t.Errorf("subscriber did not receive %q", step.want)
		}
	}
	if n := p.Len(Channels) + p.Len(Patterns) + p.Len(Shards) + l.subs.Count() + l.subs.Bytes(); n != 0 {
		t.Errorf("leftover subscription state: %d", n)
	}
}

// Subscriptions that the user's channel permissions forbid are detected.
func TestSubscriptionsDeniedByACL(t *testing.T) {
	users := acl.New(RoleSentinel.ACL())
	u, err := users.Set("u", []string{"on", "resetchannels", "&a*"})
	if err != nil {
		t.Fatal(err)
	}
	var p Subscribers[*fakeSubscriber]
	for names, want := range map[string]bool{"a ab": false, "a b": true, "": false} {
		l := new(fakeSubscriber)
		p.Subscribe(&l.out, l, &l.subs, Channels, split(names))
		if l.subs.AnyDenied(u) != want {
			t.Errorf("%q: %v", names, !want)
		}
	}
}

// The cost of publishing and (un)subscribing does not depend on the subscribers of other channels.
func TestCostGrowsWithTheWork(t *testing.T) {
	var o resp.Writer
	name := func(i int) [][]byte { return [][]byte{fmt.Append(nil, i)} }
	for what, work := range map[string]func(p *Subscribers[*fakeSubscriber], n int){
		"subscribe, publish and leave": func(p *Subscribers[*fakeSubscriber], n int) {
			all := make([]fakeSubscriber, n)
			for i := range all {
				p.Subscribe(&o, &all[i], &all[i].subs, Channels, name(i))
			}
			for i := range all {
				if p.Publish(name(i)[0], nil, func(*fakeSubscriber, Message) {}) != 1 {
					t.Error("a message is lost")
				}
			}
			for i := range all {
				p.UnsubscribeAll(&all[i], &all[i].subs)
			}
		},
		"one session with many subscriptions": func(p *Subscribers[*fakeSubscriber], n int) {
			l := new(fakeSubscriber)
			for i := range n {
				p.Subscribe(&o, l, &l.subs, Channels, name(i))
				p.Subscribe(&o, l, &l.subs, Patterns, name(i))
			}
			p.Unsubscribe(&o, l, &l.subs, Channels, nil)
			p.UnsubscribeAll(l, &l.subs)
		},
	} {
		t.Run(what, func(t *testing.T) {
			growth.Linear(t, 100, func(n int) func() {
				return func() {
					o.Buf = o.Buf[:0]
					work(new(Subscribers[*fakeSubscriber]), n)
				}
			})
		})
	}
}
