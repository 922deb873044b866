package pubsub

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/vedette-ha/vedette/server/command"
)

// FieldClasses are the letters S, T, I and V of notify-keyspace-events.
const FieldClasses = command.Subkeyspace | command.Subkeyevent | command.SubkeyspaceItem | command.SubkeyspaceEvent

// NotifyKey publishes a keyspace notification on the kinds of channel that are enabled in on.
func (b *Broker[C]) NotifyKey(on command.Class, event string, key []byte, db int) {
	var buf [64]byte
	if on&command.Keyspace != 0 {
		ch := append(buf[:0], "__keyspace@"...)
		ch = strconv.AppendInt(ch, int64(db), 10)
		ch = append(append(ch, "__:"...), key...)
		b.Notify(ch, []byte(event))
	}
	if on&command.Keyevent != 0 {
		ch := append(buf[:0], "__keyevent@"...)
		ch = strconv.AppendInt(ch, int64(db), 10)
		ch = append(append(ch, "__:"...), event...)
		b.Notify(ch, key)
	}
}

// NotifyFields is like NotifyKey for the fields of a hash, of which there must be at least one.
func (b *Broker[C]) NotifyFields(on command.Class, event string, key []byte, fields [][]byte, db int) {
	var list []byte
	for _, field := range fields {
		list = fmt.Appendf(list, ",%d:%s", len(field), field)
	}
	list = list[1:]
	if on&command.Subkeyspace != 0 {
		b.Notify(fmt.Appendf(nil, "__subkeyspace@%d__:%s", db, key), fmt.Appendf(nil, "%s|%s", event, list))
	}
	if on&command.Subkeyevent != 0 {
		b.Notify(fmt.Appendf(nil, "__subkeyevent@%d__:%s", db, event), fmt.Appendf(nil, "%d:%s|%s", len(key), key, list))
	}
	// A line feed in the key would make the channel ambiguous.
	if on&command.SubkeyspaceItem != 0 && bytes.IndexByte(key, '\n') < 0 {
		for _, field := range fields {
			b.Notify(fmt.Appendf(nil, "__subkeyspaceitem@%d__:%s\n%s", db, key, field), []byte(event))
		}
	}
	if on&command.SubkeyspaceEvent != 0 {
		b.Notify(fmt.Appendf(nil, "__subkeyspaceevent@%d__:%s|%s", db, event, key), list)
	}
}
