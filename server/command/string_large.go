package command

import (
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// storeLarge is like StoreAs with the Raw encoding, for values of 1 MB or more. If possible it takes
// ownership of the input or scratch buffer, because a second copy of a large value could exceed a
// container's memory limit and get the server killed.
func (c *Ctx) storeLarge(key, val []byte, o keyspace.SetOpt) error {
	isNew := c.isNew(c.DB, key)
	v := keyspace.Value{Kind: keyspace.String, Encoding: keyspace.Raw, Bytes: val}
	if fillsBuffer(c.Scratch[:cap(c.Scratch)], val) {
		v.Own, c.Scratch = true, nil
	} else if fillsBuffer(c.Given, val) {
		at := int(uintptr(unsafe.Pointer(&val[0])) - uintptr(unsafe.Pointer(&c.Given[0])))
		v.Bytes, v.Own = c.Given[at:at+len(val)], true // keep the spare capacity for APPEND
		c.Given = nil
	}
	if err := c.DB.Set(key, v, o); err != nil {
		return err
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, c.DBIndex)
	}
	return nil
}

// fillsBuffer reports whether val is a subslice of mem that covers at least 7/8 of it.
func fillsBuffer(mem, val []byte) bool {
	if len(mem) == 0 || len(val) < len(mem)-len(mem)/8 {
		return false
	}
	from, at := uintptr(unsafe.Pointer(&mem[0])), uintptr(unsafe.Pointer(&val[0]))
	return at >= from && at+uintptr(len(val)) <= from+uintptr(len(mem))
}
