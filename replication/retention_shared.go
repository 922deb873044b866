package replication

import (
	"fmt"
	"strings"
)

// In no-loss mode, replicas retain what their master retains, so that a server's absence can span a failover. The
// master lists its slots in the argument of a REPLCONF GETACK, one per line, which older versions ignore.
const (
	retainPrefix = "RETAIN:"
	slotFormat   = "%q %q %d\n"
)

// announcement returns that argument, or "" if the replicas need no update.
func (t *retention) announcement() string {
	var list []byte
	for _, s := range t.slots {
		if t.spool != nil && s.name != unknownConsumers {
			list = fmt.Appendf(list, slotFormat, s.name, s.copyID, s.from)
		}
	}
	wasShared := t.shared
	if t.shared = len(list) > 0; !t.shared && !wasShared {
		return ""
	}
	return retainPrefix + string(list)
}

// adopt replaces a replica's slots with those of its master. oldest is the start of its own stream.
func (t *retention) adopt(list string, oldest Offset) {
	t.slots = t.slots[:0]
	for line := range strings.Lines(list) {
		var s slot
		if _, err := fmt.Sscanf(line, slotFormat, &s.name, &s.copyID, &s.from); err == nil && t.space != nil && len(t.slots) < maxSlots {
			s.from = max(s.from, oldest)
			t.slots = append(t.slots, s)
		}
	}
	t.shared = len(t.slots) > 0
}
