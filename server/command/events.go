package command

import "github.com/vedette-ha/vedette/server/keyspace"

// kindBefore returns the type of the value that a write is about to replace, for notifyOverwritten. It
// returns 0 if the key is missing or the "overwritten" and "type_changed" events are disabled.
func (c *Ctx) kindBefore(db *keyspace.DB, key []byte) keyspace.Kind {
	if !c.Opt.NotifyOverwrites {
		return 0
	}
	if e, exists := db.Peek(key); exists {
		return e.Kind()
	}
	return 0
}

// notifyOverwritten publishes the "overwritten" event for key, and "type_changed" if its type is no
// longer oldKind.
func (c *Ctx) notifyOverwritten(db *keyspace.DB, key []byte, oldKind keyspace.Kind) {
	if oldKind == 0 {
		return
	}
	c.Host.Notify(Overwritten, "overwritten", key, db.Index())
	if e, exists := db.Stored(key); exists && e.Kind() != oldKind {
		c.Host.Notify(TypeChanged, "type_changed", key, db.Index())
	}
}

// fieldNotifier is implemented by a Host that supports field-level hash notifications.
type fieldNotifier interface {
	NotifyFields(event string, key []byte, fields [][]byte, db int)
}

func notifyFields(host Host, db int, event string, key []byte, fields [][]byte) {
	if n, ok := host.(fieldNotifier); ok && len(fields) > 0 {
		n.NotifyFields(event, key, fields, db)
	}
}

// changedFields is like [Ctx.Changed] for a hash, and also reports which fields changed. The fields are
// every step-th element of args.
func (c *Ctx) changedFields(event string, key []byte, args [][]byte, step int) {
	c.Changed(Hash, event, key)
	if !c.Opt.NotifyFields {
		return
	}
	var fields [][]byte
	for i := 0; i < len(args); i += step {
		fields = append(fields, args[i])
	}
	notifyFields(c.Host, c.DBIndex, event, key, fields)
}

// existingFields returns the given fields that exist in the hash, without duplicates. It returns nil if
// field-level notifications are disabled.
func (c *Ctx) existingFields(v *hashView, fields [][]byte) (found [][]byte) {
	if !c.Opt.NotifyFields {
		return nil
	}
	seen := make(map[string]bool)
	for _, field := range fields {
		if _, exists := v.get(field); exists && !seen[string(field)] {
			seen[string(field)] = true
			found = append(found, field)
		}
	}
	return found
}
