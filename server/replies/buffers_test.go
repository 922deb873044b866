package replies

import "testing"

// A buffer shrinks to its peak usage and doubles when it fills up.
func TestReplyBufferResizing(t *testing.T) {
	f := Fit{Size: BufferMax, Peak: BufferMax}
	if got := f.Adjust(); got != 0 || f.Room() != minBufferSize {
		t.Errorf("initially: Adjust = %d, capacity %d", got, f.Room())
	}
	f.Peak = 0
	for _, step := range []struct{ used, way, size, room int }{
		{8192, 0, 16384, 8192},
		{8000, 0, 16384, 8192}, // the earlier peak still applies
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
		f.Peak, f.need = 0, 0 // simulate a peak reset
		f.Note(step.used)
		if way := f.Adjust(); way != step.way || f.Size != step.size || f.Room() != step.room {
			t.Errorf("%d used: %d, size %d, room %d, want %+v", step.used, way, f.Size, f.Room(), step)
		}
	}
}

// Buffers are pooled by size class up to a limit, and unused ones are freed by the second Trim.
func TestBufferPool(t *testing.T) {
	var p Spares
	if got := cap(p.Take(1)); got != minBufferSize {
		t.Errorf("Take(1) has capacity %d", got)
	}
	for _, n := range []int{1024, 1025, 5000, 1 << 20} {
		b := p.Take(n)
		if len(b) != 0 || cap(b) < n || cap(b) >= 2*n && n > minBufferSize {
			t.Errorf("Take(%d) has capacity %d", n, cap(b))
		}
		p.Put(b)
		if again := p.Take(n); &again[:1][0] != &b[:1][0] {
			t.Errorf("%d bytes: the buffer was not reused", n)
		}
		p.Put(b)
	}
	if p.Put(make([]byte, 0, maxPoolBytes/4+1)) || p.Put(nil) {
		t.Error("an oversized or nil buffer was pooled")
	}
	if want := 1024 + 2048 + 8192 + 1<<20; p.Bytes != want {
		t.Errorf("%d bytes kept, want %d", p.Bytes, want)
	}
	large := make([]byte, 0, 3<<20)
	p.Put(large)
	if p.Large(3<<20+1) != nil || p.Large(2<<20) != nil {
		t.Error("Large returned a buffer that is too small or far too large")
	}
	if got := p.Large(3<<20 - 10); &got[:1][0] != &large[:1][0] {
		t.Error("a large buffer was not kept")
	}
	for range maxPoolBytes>>20 + 10 {
		p.Put(make([]byte, 0, 1<<20))
	}
	if p.Bytes > maxPoolBytes {
		t.Errorf("%d bytes kept", p.Bytes)
	}
	p.Trim()
	p.Put(p.Take(5000))
	p.Trim()
	if p.Bytes != 8192 {
		t.Errorf("%d bytes kept after trimming", p.Bytes)
	}
}
