package replies

import "testing"

// A buffer shrinks to what is used of it, and doubles when all of it is.
func TestReplyFit(t *testing.T) {
	f := Fit{Size: BufferMax, Peak: BufferMax}
	if got := f.Adjust(); got != 0 || f.Room() != bufferMin {
		t.Errorf("at first: %d, room for %d", got, f.Room())
	}
	f.Peak = 0
	for _, step := range []struct{ used, way, size, room int }{
		{8192, 0, 16384, 8192},
		{8000, 0, 16384, 8192}, // the peak counts
	} {
		f.Note(step.used)
		if way := f.Adjust(); way != step.way || f.Size != step.size || f.Room() != step.room {
			t.Errorf("%d used: %d, size %d, room %d, want %+v", step.used, way, f.Size, f.Room(), step)
		}
	}
	for _, step := range []struct{ used, way, size, room int }{
		{3000, -1, 3001, 3000},
		{100, -1, 1024, 1024},
		{10, 0, 1024, 1024},
		{1024, 1, 2048, 1024},
		{99999, 1, 4096, 99999},
		{99999, 1, 8192, 99999},
		{99999, 1, 16384, 99999},
		{9 << 20, 0, 16384, 1 << 20},
	} {
		f.Peak, f.need = 0, 0 // as after some seconds
		f.Note(step.used)
		if way := f.Adjust(); way != step.way || f.Size != step.size || f.Room() != step.room {
			t.Errorf("%d used: %d, size %d, room %d, want %+v", step.used, way, f.Size, f.Room(), step)
		}
	}
}

// Buffers that were needed are kept by size, up to a limit; those that are not are given
// up at the second trim.
func TestSpareBuffers(t *testing.T) {
	var p Spares
	if got := cap(p.Take(1)); got != bufferMin {
		t.Errorf("a byte gets %d", got)
	}
	for _, n := range []int{1024, 1025, 5000, 1 << 20} {
		b := p.Take(n)
		if len(b) != 0 || cap(b) < n || cap(b) >= 2*n && n > bufferMin {
			t.Errorf("%d bytes get room for %d", n, cap(b))
		}
		p.Put(b)
		if again := p.Take(n); &again[:1][0] != &b[:1][0] {
			t.Errorf("%d bytes: it was not kept", n)
		}
		p.Put(b)
	}
	if p.Put(make([]byte, 0, sparesMost/4+1)) || p.Put(nil) {
		t.Error("a buffer was kept that is too large, or none")
	}
	if want := 1024 + 2048 + 8192 + 1<<20; p.Bytes != want {
		t.Errorf("%d bytes kept, want %d", p.Bytes, want)
	}
	large := make([]byte, 0, 3<<20)
	p.Put(large)
	if p.Large(3<<20+1) != nil || p.Large(2<<20) != nil {
		t.Error("a buffer was lent that is too small, or far too large")
	}
	if got := p.Large(3<<20 - 10); &got[:1][0] != &large[:1][0] {
		t.Error("a large buffer was not kept")
	}
	for range sparesMost>>20 + 10 {
		p.Put(make([]byte, 0, 1<<20))
	}
	if p.Bytes > sparesMost {
		t.Errorf("%d bytes kept", p.Bytes)
	}
	p.Trim()
	p.Put(p.Take(5000))
	p.Trim()
	if p.Bytes != 8192 {
		t.Errorf("%d bytes kept after trimming", p.Bytes)
	}
}
