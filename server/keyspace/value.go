package keyspace

// Value is a value without its key: bytes, or an Object.
type Value struct {
	Kind     Kind
	Encoding Encoding
	Bytes    []byte // a string, or the blob of a small collection
	Object   Object // if nil, the value is in Bytes
	// Own transfers ownership of Bytes to the dataset, which avoids a copy if it is at least [OwnMin]
	// bytes long.
	Own bool
}

// OwnMin is the minimum size in bytes at which the dataset takes ownership of a value's buffer instead
// of copying it.
const OwnMin = 1 << 20

// Value returns the entry's value. The result aliases the dataset and must not be modified.
func (e Entry) Value() Value {
	b, o := e.ds.arena.valueOf(e.cell, e.cell.layout())
	return Value{Kind: e.Kind(), Encoding: e.Encoding(), Bytes: b, Object: o}
}

// Set stores v at key. v.Bytes is copied unless v.Own applies; an Object is never copied. The only
// possible error is ErrFull.
func (db *DB) Set(key []byte, v Value, o SetOpt) error {
	ct, big := v.content(key)
	return db.put(&ct, big, o)
}

// Insert is like Set but returns false instead of overwriting an existing key. It is used for loading.
func (db *DB) Insert(key []byte, v Value, o SetOpt) (bool, error) {
	h := db.space.hash.sum(key)
	if b, _ := db.locate(h, key); b != nil {
		return false, nil
	}
	ct, big := v.content(key)
	ct.expireAt = o.ExpireAt
	ct.mark = db.space.env.markFor(o.Access)
	return true, db.add(h, &ct, big)
}

func (v *Value) content(key []byte) (ct content, big *bigValue) {
	ct = content{key: key, kind: v.Kind, enc: v.Encoding, bytes: v.Bytes}
	switch {
	case v.Object != nil:
		big = &bigValue{object: v.Object}
	case v.Own && len(v.Bytes) >= OwnMin:
		big = &bigValue{bytes: v.Bytes}
	}
	return ct, big
}
