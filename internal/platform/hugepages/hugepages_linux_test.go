//go:build !race

// The race detector has memory of its own for all that is allocated.

package hugepages

import (
	"fmt"
	"os"
	"testing"
)

// The heap grows by memory that is still the kernel's, and keeps what is put there.
func TestHeap(t *testing.T) {
	before := resident(t)
	done := Heap(1 << 30)
	if now := resident(t); now > before+100<<20 {
		t.Errorf("%d MB were touched", (now-before)>>20)
	}
	data := make([][]byte, 1<<10)
	for i := range data {
		data[i] = make([]byte, 64<<10)
		data[i][i] = 1
	}
	done()
	for i := range data {
		if data[i][i] != 1 || data[i][i+1] != 0 {
			t.Fatalf("piece %d is damaged", i)
		}
	}
}

// resident is how much memory the process has, in bytes.
func resident(t *testing.T) int {
	t.Helper()
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var all, here int
	if _, err := fmt.Sscan(string(text), &all, &here); err != nil {
		t.Fatal(err)
	}
	return here * os.Getpagesize()
}
