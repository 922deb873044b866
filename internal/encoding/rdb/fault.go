package rdb

import (
	"fmt"
	"runtime/debug"
)

// A Fault is a mistake in the code that reads bytes, which some of them brought to light.
type Fault struct {
	Cause any // what the code panicked with
	Stack []byte
}

func (f *Fault) Error() string { return fmt.Sprintf("a fault of the reader: %v\n%s", f.Cause, f.Stack) }

// Contain makes a panic the error of what is read. Defer it in functions that make a value of
// bytes from outside and change nothing else: see docs/decisions/0018-a-fault-costs-one-call.md.
func Contain(err *error) {
	if r := recover(); r != nil {
		*err = &Fault{r, debug.Stack()}
	}
}
