package replication

import (
	"strings"
	"testing"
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
		n.keep.on, n.link.state = tt.noLoss, LinkConnected
		n.stream.Activate()
		n.Applied(make([]byte, 10), 0)
		n.AppliedMessages(make([]byte, 5), 0)
		if got := strings.Fields(string(n.acknowledgement()))[6]; got != tt.want {
			t.Errorf("%+v: acknowledged %s", tt, got)
		}
	}
}
