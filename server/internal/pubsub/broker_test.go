package pubsub

import (
	"bytes"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// subscriber is the only client of a fake server, and that server's Host.
type subscriber struct {
	subs     frontend.Subscriptions
	out      resp.Writer
	count    int // number of subscriptions at the last call of Changed
	received []string
}

func (c *subscriber) Client(*command.Ctx) *subscriber                         { return c }
func (c *subscriber) MaySubscribe(*subscriber, frontend.Topic) bool           { return true }
func (c *subscriber) Subscriptions(*subscriber) *frontend.Subscriptions       { return &c.subs }
func (c *subscriber) Changed(*subscriber)                                     { c.count = c.subs.Count() }
func (c *subscriber) PushUnsubscribe(_ *subscriber, write func(*resp.Writer)) { write(&c.out) }

func subscribe(t *testing.T, topic frontend.Topic, names string) (*Broker[*subscriber], *subscriber) {
	c := new(subscriber)
	b := New(c, func(c *subscriber, m frontend.Message) {
		c.received = append(c.received, string(m.Channel)+" "+string(m.Text))
	})
	ctx := &command.Ctx{Args: bytes.Fields([]byte("SUBSCRIBE " + names)), Out: new(resp.Writer)}
	if err := b.subscribeHandler(topic)(ctx); err != nil {
		t.Fatal(err)
	}
	return b, c
}

func TestNotificationsUseEnabledChannels(t *testing.T) {
	for on, want := range map[command.Class][]string{
		command.Keyspace:         {"__keyspace@3__:k hset"},
		command.Keyevent:         {"__keyevent@3__:hset k"},
		command.Subkeyspace:      {"__subkeyspace@3__:k hset|1:a,2:bc"},
		command.Subkeyevent:      {"__subkeyevent@3__:hset 1:k|1:a,2:bc"},
		command.SubkeyspaceItem:  {"__subkeyspaceitem@3__:k\na hset", "__subkeyspaceitem@3__:k\nbc hset"},
		command.SubkeyspaceEvent: {"__subkeyspaceevent@3__:hset|k 1:a,2:bc"},
	} {
		b, c := subscribe(t, frontend.Patterns, "*")
		b.NotifyKey(on, "hset", []byte("k"), 3)
		b.NotifyFields(on, "hset", []byte("k"), bytes.Fields([]byte("a bc")), 3)
		if !slices.Equal(c.received, want) {
			t.Errorf("received %q, want %q", c.received, want)
		}
	}
}

func TestMovedShardChannelIsUnsubscribed(t *testing.T) {
	b, c := subscribe(t, frontend.Shards, "stays moves")
	b.DropShardChannels(func(name string) bool { return name == "moves" })
	if want := "*3\r\n$12\r\nsunsubscribe\r\n$5\r\nmoves\r\n:1\r\n"; string(c.out.Buf) != want || c.count != 1 {
		t.Errorf("pushed %q with %d subscriptions left, want %q and 1", c.out.Buf, c.count, want)
	}
	b.PublishShard([]byte("moves"), []byte("1"))
	b.PublishShard([]byte("stays"), []byte("2"))
	b.UnsubscribeAll(c)
	b.PublishShard([]byte("stays"), []byte("3"))
	if !slices.Equal(c.received, []string{"stays 2"}) || c.count != 0 {
		t.Errorf("received %q with %d subscriptions left", c.received, c.count)
	}
}
