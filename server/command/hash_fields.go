package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
)

// fieldTTLEdit batches TTL changes to the fields of one hash. Notifications and propagation are
// deferred until finish.
type fieldTTLEdit struct {
	c   *Ctx
	key []byte
	v   hashView
	h   *hash.Hash // mutable form of v; nil until the first change

	replyStart                   int // offset of the reply in c.Out.Buf
	expiring, persisted, deleted [][]byte
}

// editFields starts a batch of TTL changes to the hash v at key. Call it before writing the reply.
func (c *Ctx) editFields(key []byte, v hashView) *fieldTTLEdit {
	return &fieldTTLEdit{c: c, key: key, v: v, replyStart: len(c.Out.Buf)}
}

// mutable returns the hash for modification. A listpack is converted to an Object, which finish stores.
func (e *fieldTTLEdit) mutable() *hash.Hash {
	if e.h != nil {
		return e.h
	}
	if e.v.big == nil {
		e.h = hash.FromListpack(e.v.lp)
		e.h.SetPacked(true)
		e.v.lp, e.v.big, e.v.now = nil, e.h, e.c.expiryCutoff()
		return e.h
	}
	e.h = e.v.mutable()
	return e.h
}

// expire sets the expiry time of a field and returns its HEXPIRE reply code.
func (e *fieldTTLEdit) expire(field []byte, when int64, cond expireCondition) int64 {
	if _, ok := e.v.get(field); !ok {
		return fieldMissing
	}
	if !cond.allows(e.v.expireAt(field), when) {
		return fieldConditionNotMet
	}
	if when <= e.c.Now && e.c.isMaster() {
		e.mutable().Delete(field)
		e.deleted = append(e.deleted, field)
		return fieldDeleted
	}
	e.mutable().SetExpire(field, when)
	e.expiring = append(e.expiring, field)
	return fieldUpdated
}

// persist removes the TTL of a field and returns its HPERSIST reply code.
func (e *fieldTTLEdit) persist(field []byte) int64 {
	if _, ok := e.v.get(field); !ok {
		return fieldMissing
	}
	if e.v.expireAt(field) == keyspace.NoExpire {
		return fieldNoTTL
	}
	e.mutable().Persist(field)
	e.persisted = append(e.persisted, field)
	return fieldUpdated
}

// finish stores the hash, then publishes and propagates the changes. when is the expiry time that was
// passed to expire. If storing fails, the partial reply is discarded.
func (e *fieldTTLEdit) finish(when int64) error {
	c := e.c
	if e.h == nil {
		return nil
	}
	if err := e.store(); err != nil {
		c.Out.Buf = c.Out.Buf[:e.replyStart]
		return err
	}
	c.reportFieldChanges(e.key, "hexpire", e.expiring, wordHPEXPIREAT, strconv.AppendInt(nil, when, 10))
	c.reportFieldChanges(e.key, "hpersist", e.persisted, wordHPERSIST)
	if len(e.deleted) > 0 {
		c.Effect(append([][]byte{wordHDEL, e.key}, e.deleted...)...)
		c.hashDeleted(e.key, len(e.deleted), e.deleted)
	}
	return nil
}

func (e *fieldTTLEdit) store() error {
	entry, _ := e.c.DB.Peek(e.key)
	if entry.Object() == nil {
		return e.c.StoreObject(e.key, e.h)
	}
	if len(e.expiring) > 0 {
		e.c.DB.NotePerishable(e.key)
	}
	return nil
}

// reportFieldChanges publishes event for fields and propagates the change as cmdName. It does nothing
// if fields is empty.
func (c *Ctx) reportFieldChanges(key []byte, event string, fields [][]byte, cmdName []byte, args ...[]byte) {
	if len(fields) == 0 {
		return
	}
	effect := append([][]byte{cmdName, key}, args...)
	effect = append(effect, wordFIELDS, strconv.AppendInt(nil, int64(len(fields)), 10))
	c.Effect(append(effect, fields...)...)
	c.changedFields(event, key, fields, 1)
	c.AddDirty(len(fields) - 1)
}

// hashSetEffect propagates a computed field value as HSET. HSET clears the field's TTL, so an existing
// TTL is propagated again.
func (c *Ctx) hashSetEffect(key, field, val []byte, expireAt int64) {
	c.Effect(wordHSET, key, field, val)
	c.expireEffect(key, field, expireAt)
}

func (c *Ctx) expireEffect(key, field []byte, expireAt int64) {
	if expireAt != keyspace.NoExpire {
		c.Effect(wordHPEXPIREAT, key, strconv.AppendInt(nil, expireAt, 10), wordFIELDS, word1, field)
	}
}

// maxInlineReapFields is the maximum number of fields with TTLs for which a lookup deletes expired
// fields synchronously. In larger hashes, expired fields are hidden until the active expire cycle
// deletes them.
const maxInlineReapFields = 128

// reapHash calls ReapHash on the selected database and reports whether the key still exists.
func (c *Ctx) reapHash(key []byte, maxScan int) (keyRemains bool) {
	_, keyRemains = ReapHash(c.Host, c.DB, key, c.Now, maxScan)
	return keyRemains
}

// ReapHash deletes expired fields of the hash at key, and the key if it becomes empty, then publishes
// and propagates the deletions. It examines about maxScan fields with TTLs. It returns the number
// examined and whether the key still exists.
func ReapHash(host Host, db *keyspace.DB, key []byte, now int64, maxScan int) (scanned int, keyRemains bool) {
	h, ok := mutableHash(db, key)
	if !ok {
		return 0, false
	}
	var expired [][]byte
	scanned, _ = h.Reap(now, maxScan, func(field []byte) { expired = append(expired, field) })
	return scanned, reportExpiredFields(host, db, key, h, expired)
}

func mutableHash(db *keyspace.DB, key []byte) (*hash.Hash, bool) {
	obj, _ := db.MutableObject(key)
	h, ok := obj.(*hash.Hash)
	return h, ok
}

// expireFields deletes fields that have expired, as ReapHash does.
func (c *Ctx) expireFields(key []byte, fields [][]byte) (keyRemains bool) {
	h, ok := mutableHash(c.DB, key)
	if !ok {
		return false
	}
	for _, field := range fields {
		h.Delete(field)
	}
	return reportExpiredFields(c.Host, c.DB, key, h, fields)
}

// reportExpiredFields publishes and propagates the deletion of expired fields, and deletes the key if
// the hash is empty.
func reportExpiredFields(host Host, db *keyspace.DB, key []byte, h *hash.Hash, fields [][]byte) (keyRemains bool) {
	if len(fields) > 0 {
		db.NoteExpiredParts(len(fields))
		host.Effect(db.Index(), append([][]byte{wordHDEL, key}, fields...)...)
		host.Touch(db.Index(), key)
		host.Notify(Hash, "hexpired", key, db.Index())
		notifyFields(host, db.Index(), "hexpired", key, fields)
	}
	if h.Len() > 0 {
		return true
	}
	db.Delete(key)
	host.Notify(Generic, "del", key, db.Index())
	return false
}
