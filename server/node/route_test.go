package node

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// The tag {b} is in slot 3300, which A owns; {a} is in slot 15495, which B owns.

func (h *fakeHost) set(keys ...string) {
	for _, key := range keys {
		if err := h.n.space.DB(0).SetString([]byte(key), []byte("v"), keyspace.Raw, keyspace.SetOpt{}); err != nil {
			h.t.Fatal(err)
		}
	}
}

func (h *fakeHost) Delete(keys [][]byte) {
	for _, key := range keys {
		h.n.space.DB(0).Delete(key)
		h.stream = append(h.stream, "DEL "+string(key))
	}
}

// refusal returns the error for a command on these keys, or "served".
func (c *fakeClient) refusal(q Request, keys string) string {
	q.Words = bytes.Fields([]byte(keys))
	if err := c.h.n.Refusal(c, &q); err != nil {
		return err.Error()
	}
	return "served"
}

func TestRouting(t *testing.T) {
	const migrating, importing = "SETSLOT 3300 MIGRATING " + idB, "SETSLOT 15495 IMPORTING " + idB
	for _, tc := range []struct {
		self, setup string
		readOnly    bool
		request     Request
		keys, want  string
	}{
		{self: idA, keys: "{b}new", want: "served"},
		{self: idA, keys: "{a}new", want: "MOVED 15495 127.0.0.1:7001"},
		{self: idA, keys: "{a}new {b}new", want: "CROSSSLOT"},
		{self: idA, setup: "DELSLOTS 3300", keys: "{b}new", want: "CLUSTERDOWN Hash slot not served"},
		{self: idA, setup: migrating, keys: "{b}here", want: "served"},
		{self: idA, setup: migrating, keys: "{b}new", want: "ASK 3300 127.0.0.1:7001"},
		{self: idA, setup: migrating, keys: "{b}here {b}new", want: "TRYAGAIN"},
		{self: idA, setup: migrating, request: Request{Migrates: true}, keys: "{b}new", want: "served"},
		{self: idA, setup: migrating, request: Request{Channels: true}, keys: "{b}new", want: "served"},
		{self: idA, setup: importing, keys: "{a}here", want: "MOVED 15495"},
		{self: idA, setup: importing, request: Request{Asks: true}, keys: "{a}new", want: "served"},
		{self: idA, setup: importing, request: Request{Asks: true}, keys: "{a}here {a}new", want: "TRYAGAIN"},
		{self: idA1, keys: "{b}here", want: "MOVED 3300 127.0.0.1:7000"},
		{self: idA1, readOnly: true, keys: "{b}here", want: "served"},
		{self: idA1, readOnly: true, request: Request{Writes: true}, keys: "{b}here", want: "MOVED 3300"},
		{self: idA1, readOnly: true, keys: "{a}here", want: "MOVED 15495"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeHost(t, tc.self, false).client()
			c.h.set("{a}here", "{b}here")
			if c.state.ReadsReplica = tc.readOnly; tc.setup != "" {
				c.want(tc.setup, "+OK")
			}
			if got := c.refusal(tc.request, tc.keys); !strings.HasPrefix(got, tc.want) {
				t.Errorf("%+v: %s", tc, got)
			}
		})
	}
}

// Replicas have to hide the keys of a lost slot before the first of them is deleted.
func TestLostSlotIsHiddenThenDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, true)
		c := h.client()
		c.want(h.leadCommand(1, "0-8191"), "+OK")
		h.set("{b}lost", "{f}kept") // slots 3300 and 3168
		c.send(h.leadCommand(3, "0-3299,3301-8191"))
		if count := h.n.slotLen(3300); count != 0 {
			t.Errorf("%d keys of the lost slot are visible", count)
		}
		time.Sleep(time.Second)
		h.settle()
		if want := []string{outdatedPrefix + "3300", "DEL {b}lost"}; !slices.Equal(h.stream, want) || h.n.space.DB(0).Len() != 1 {
			t.Errorf("replicas got %q, want %q; %d keys remain", h.stream, want, h.n.space.DB(0).Len())
		}
	})
}

func TestPromotedReplicaContinuesMigrating(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		master, replica := newFakeHost(t, idA, false), newFakeHost(t, idA1, false)
		for _, line := range []string{"SETSLOT 3300 MIGRATING " + idB, "SETSLOT 3168 MIGRATING " + idB, "SETSLOT 3168 STABLE"} {
			master.client().want(line, "+OK")
		}
		for _, message := range master.stream {
			replica.n.Hear(message)
		}
		c := replica.client()
		c.want("FAILOVER TAKEOVER", "+OK")
		for keys, want := range map[string]string{"{b}moved": "ASK 3300", "{f}new": "served"} {
			if got := c.refusal(Request{}, keys); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s, want %s", keys, got, want)
			}
		}
	})
}
