package replication

import (
	"strings"
	"testing"
	"time"
)

// In no-loss mode with appendfsync always, a replica acknowledges no write that is not on its disk.
func TestAcknowledgesAfterFsync(t *testing.T) {
	for _, tt := range []struct {
		noLoss, complete bool
		synced           Offset
		want             string
	}{
		{true, true, 4, "4"},
		{true, true, 10, "15"}, // only a PING follows
		{true, false, 10, "0"},
		{false, true, 4, "15"},
	} {
		n := NewNode(Config{Durable: true}, Options{AOFOffset: func() (Offset, bool) { return tt.synced, tt.complete }})
		n.noLoss.enabled, n.link.state = tt.noLoss, LinkConnected
		n.stream.Activate()
		n.Applied(make([]byte, 10), 0)
		n.AppliedMessages(make([]byte, 5), 0)
		if got := strings.Fields(string(n.ackCommand()))[6]; got != tt.want {
			t.Errorf("%+v: acknowledged %s", tt, got)
		}
	}
}

func TestMarkedMessageWaitsForFsync(t *testing.T) {
	for synced, want := range map[Offset]Offset{4: 4, 10: 15} {
		n := NewNode(Config{Durable: true}, Options{AOFOffset: func() (Offset, bool) { return synced, true }})
		n.noLoss.enabled = true
		n.stream.Activate()
		n.stream.SyncNext()
		n.AppliedMessages(make([]byte, 10), 0)
		n.AppliedMessages(make([]byte, 5), 0)
		if got := n.durableOffset(); got != want || n.stream.Written() != 0 {
			t.Errorf("synced to %d: acknowledged %d, and the last write ends at %d", synced, got, n.stream.Written())
		}
	}
}

// A replica that reconnects with the same dataset (copy ID) replaces its old connection, which might
// otherwise stay half-open.
func TestReconnectReplacesStaleConnection(t *testing.T) {
	n := NewNode(Config{}, Options{})
	n.stream.Activate()
	for _, id := range []string{"a", "b", "a", "", ""} {
		psync := [][]byte{[]byte("PSYNC"), []byte(n.stream.ID()), []byte("1")}
		r, err := n.Sync(Caller{}, Peer{copyID: id}, psync, time.Time{})
		if err != nil || id != "" && n.replicaByCopyID(id) != r {
			t.Fatalf("copy ID %q does not map to its new connection: %v", id, err)
		}
	}
	if got := len(n.Replicas()); got != 4 {
		t.Errorf("%d replicas, want 4", got)
	}
}
