//go:build !race

// This file is excluded from race builds, because the detector's shadow memory would distort the RSS
// measurement.

package hugepages

import (
	"fmt"
	"os"
	"testing"
)

// Heap does not make the reserved range resident, and data allocated afterward stays intact.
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

// resident returns the process's RSS in bytes.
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
