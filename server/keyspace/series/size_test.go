package series

import (
	"testing"
	"unsafe"
)

// The structs accessed by an append fit in the intended number of CPU cache lines.
func TestSizes(t *testing.T) {
	const line = 64
	if size := unsafe.Sizeof(chunk{}); size != 2*line {
		t.Errorf("a chunk has %d bytes", size)
	}
	if size := unsafe.Sizeof(Series{}); size != 3*line {
		t.Errorf("a series has %d bytes", size)
	}
	if at := unsafe.Offsetof(Series{}.Labels); at > 2*line+8 {
		t.Errorf("the labels begin at %d", at)
	}
}
