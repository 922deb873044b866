package server

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// resp3 switches the connection to RESP3.
func (w *wireClient) resp3() {
	w.t.Helper()
	w.send("HELLO 3\r\n")
	w.skipUntil("search\r\n") // the last module listed in the HELLO reply
	w.skipUntil("args\r\n*0\r\n")
}

// trackingClient returns a RESP3 client with CLIENT TRACKING enabled.
func (v *virtualServer) trackingClient(options string) *wireClient {
	v.t.Helper()
	w := v.newClient()
	w.resp3()
	w.send("CLIENT TRACKING on" + options + "\r\n")
	w.expect("+OK\r\n")
	return w
}

// readInvalidation reads a single-key invalidation message and returns the key.
func (w *wireClient) readInvalidation() string {
	w.t.Helper()
	w.expect(">2\r\n$10\r\ninvalidate\r\n*1\r\n")
	w.line()
	return w.line()
}

// Exceeding tracking-table-max-keys invalidates one of the tracked keys.
func TestTrackingTableIsLimited(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.TrackingTableMaxKeys = 3 }, func(t *testing.T, v *virtualServer) {
		w := v.trackingClient("")
		held := map[string]bool{}
		for key := range strings.FieldsSeq("a b c d e f") {
			w.send("EXISTS " + key + "\r\n")
			w.expect(":0\r\n")
			if held[key] = true; len(held) > 3 {
				key := w.readInvalidation()
				if !held[key] {
					t.Errorf("invalidated %q, want one of %v", key, held)
				}
				delete(held, key)
			}
		}
		other := v.newClient()
		if n := other.infoInt("tracking_total_keys"); n != 3 {
			t.Errorf("%d keys are tracked, want 3", n)
		}
		for key := range held {
			other.do("SET %s 1", key)
			if got := w.readInvalidation(); got != key {
				t.Errorf("invalidated %q, want %q", got, key)
			}
		}
	})
}

// The tracking table is freed when the last tracking client disconnects.
func TestTrackingTableIsFreed(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, b, other := v.trackingClient(""), v.trackingClient(" BCAST PREFIX a"), v.newClient()
		w.send("EXISTS k\r\n")
		w.expect(":0\r\n")
		b.send("CLIENT INFO\r\n")
		b.skipUntil(" flags=")
		b.expect("tB ")
		all := func() (n [4]int) {
			for i, name := range []string{"tracking_clients", "tracking_total_keys", "tracking_total_items", "tracking_total_prefixes"} {
				n[i] = other.infoInt(name)
			}
			return n
		}
		if got := all(); got != [4]int{2, 1, 1, 1} {
			t.Errorf("clients, keys, items, prefixes: %v", got)
		}
		other.do("CLIENT KILL TYPE normal")
		w.expectClosed()
		if got := all(); got != [4]int{} {
			t.Errorf("afterwards: %v", got)
		}
	})
}

// A role change invalidates all client-side caches, which may hold writes that the new master never
// received.
func TestRoleChangeInvalidatesAll(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.trackingClient("")
		for _, master := range []string{"127.0.0.1 1", "no one"} {
			v.newClient().do("REPLICAOF %s", master)
			w.expect(">2\r\n$10\r\ninvalidate\r\n_\r\n")
		}
	})
}
