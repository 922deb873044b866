package allocs

import (
	"runtime"
	"testing"
)

func TestPerCallIgnoresABurst(t *testing.T) {
	kept, calls := make([][]byte, 100), 0
	got := PerCall(10, func() {
		kept[0] = make([]byte, 100)
		if calls++; calls == 5 {
			for i := range kept {
				kept[i] = make([]byte, 100)
			}
		}
	})
	if got != 1 {
		t.Errorf("%d allocations per call, want 1", got)
	}
}

func TestGarbageIsAllocatedButNotLive(t *testing.T) {
	const size = 4 << 20
	var kept []byte
	before := Live()
	allocated := Bytes(func() {
		for range 3 {
			kept = make([]byte, size)
		}
	})
	if live := Live() - before; allocated/size != 3 || (live+size/2)/size != 1 {
		t.Errorf("%d bytes allocated and %d live, want 3 and 1 times %d", allocated, live, size)
	}
	runtime.KeepAlive(kept)
}

func TestParallelTestIsRejected(t *testing.T) {
	t.Parallel()
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	Live()
}
