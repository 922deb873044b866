package command

import "github.com/vedette-ha/vedette/server/keyspace"

// kindBefore returns the type of the value that a write is about to replace, for
// notifyOverwritten. It returns 0 if the key is missing or those events are disabled.
func (c *Ctx) kindBefore(db *keyspace.DB, key []byte) keyspace.Kind {
	if !c.Opt.NotifyOverwrites {
		return 0
	}
	if e, there := db.Peek(key); there {
		return e.Kind()
	}
	return 0
}

// notifyOverwritten publishes that the whole value of key, of type was, has been replaced.
func (c *Ctx) notifyOverwritten(db *keyspace.DB, key []byte, was keyspace.Kind) {
	if was == 0 {
		return
	}
	c.Host.Notify(Overwritten, "overwritten", key, db.Index())
	if e, there := db.Stored(key); there && e.Kind() != was {
		c.Host.Notify(TypeChanged, "type_changed", key, db.Index())
	}
}

// fieldNotifier is a Host that publishes which fields of a hash an event concerns.
type fieldNotifier interface {
	NotifyFields(event string, key []byte, fields [][]byte, db int)
}

func notifyFields(host Host, db int, event string, key []byte, fields [][]byte) {
	if n, ok := host.(fieldNotifier); ok && len(fields) > 0 {
		n.NotifyFields(event, key, fields, db)
	}
}

// changedFields is Changed for a hash. The fields are every step-th element of args.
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

// existingFields returns those of fields that the hash has, once each, if events name fields.
func (c *Ctx) existingFields(v *hashView, fields [][]byte) (found [][]byte) {
	if !c.Opt.NotifyFields {
		return nil
	}
	seen := make(map[string]bool)
	for _, field := range fields {
		if _, there := v.get(field); there && !seen[string(field)] {
			seen[string(field)] = true
			found = append(found, field)
		}
	}
	return found
}
