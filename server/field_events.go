package server

import (
	"bytes"
	"fmt"

	"github.com/vedette-ha/vedette/server/command"
)

// fieldEventClasses are the letters S, T, I and V of notify-keyspace-events.
const fieldEventClasses = command.Subkeyspace | command.Subkeyevent | command.SubkeyspaceItem | command.SubkeyspaceEvent

// NotifyFields publishes field-level keyspace notifications for a hash.
func (s *Server) NotifyFields(event string, key []byte, fields [][]byte, db int) {
	on := s.notify
	if on&command.Hash == 0 || on&fieldEventClasses == 0 || s.replaying && s.restore != nil || s.cluster != nil && s.cluster.Arriving(key) {
		return
	}
	var list []byte
	for _, field := range fields {
		list = fmt.Appendf(list, ",%d:%s", len(field), field)
	}
	list = list[1:]
	if on&command.Subkeyspace != 0 {
		s.publish(fmt.Appendf(nil, "__subkeyspace@%d__:%s", db, key), fmt.Appendf(nil, "%s|%s", event, list))
	}
	if on&command.Subkeyevent != 0 {
		s.publish(fmt.Appendf(nil, "__subkeyevent@%d__:%s", db, event), fmt.Appendf(nil, "%d:%s|%s", len(key), key, list))
	}
	// A line feed in the key would make the channel ambiguous.
	if on&command.SubkeyspaceItem != 0 && bytes.IndexByte(key, '\n') < 0 {
		for _, field := range fields {
			s.publish(fmt.Appendf(nil, "__subkeyspaceitem@%d__:%s\n%s", db, key, field), []byte(event))
		}
	}
	if on&command.SubkeyspaceEvent != 0 {
		s.publish(fmt.Appendf(nil, "__subkeyspaceevent@%d__:%s|%s", db, event, key), list)
	}
}
