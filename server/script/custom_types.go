package script

// Function libraries and modules can define custom types and commands. The server stores the values, so
// they outlive the code and can be replicated and loaded without it.

// Type identifies a custom type.
type Type struct {
	Name    string // nine letters, digits, '-' or '_'; reported by TYPE
	Version int    // version of the code's data layout, 0 to 1023
}

// OwnHost extends Host with access to custom-type values. Its methods are called only while user code
// is running, on that goroutine. Errors are suitable as client replies.
type OwnHost interface {
	Host
	// Open returns the value at key. A new key is not created until the first Put. Open fails if the
	// key holds another type or a newer version than t, is in a slot that the call may not access, or
	// is not readable by the ACL user.
	Open(key []byte, t Type) (Value, error)
	// Now returns the time in Unix milliseconds. It is constant for the duration of a call.
	Now() int64
}

// Value is a custom-type value: a map from byte strings to byte strings. Changes are buffered, and
// committed when the command succeeds or before it calls a write command. Reads see the buffered
// changes.
//
// Arguments are copied. Returned slices are read-only and valid until the next call on the host or any
// Value. A Value is valid until the command ends.
type Value interface {
	// Version returns the layout version of the stored value. Any change sets it to the version passed
	// to Open, so newer code must migrate the existing data first.
	Version() int
	Len() int
	Get(field []byte) (data []byte, ok bool)
	// Put and Del fail if the code may not write. A value with no fields is deleted.
	Put(field, data []byte) error
	Del(field []byte) (ok bool, err error)
	// Scan visits a batch of fields and returns the next cursor. Iteration starts and ends with cursor
	// 0. A field that exists throughout the iteration is visited at least once, despite concurrent
	// changes.
	Scan(cursor uint64, visit func(field, data []byte)) (next uint64)
}
