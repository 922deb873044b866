package proctitle

import (
	"os"
	"strings"
	"unsafe"
)

// Take copies os.Args to the heap and returns the original argv and environment memory. The runtime
// already has its own copy of the environment. Take returns nil if the arguments are not contiguous.
func Take() *Area {
	if len(os.Args) == 0 || os.Args[0] == "" {
		return nil
	}
	start, size := unsafe.StringData(os.Args[0]), 0
	for _, a := range os.Args {
		if a != "" && unsafe.StringData(a) != (*byte)(unsafe.Add(unsafe.Pointer(start), size)) {
			return nil
		}
		size += len(a) + 1
	}
	for _, kv := range os.Environ() {
		size += len(kv) + 1
	}
	for i, a := range os.Args {
		os.Args[i] = strings.Clone(a)
	}
	return &Area{unsafe.Slice(start, size)}
}
