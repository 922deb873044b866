package wasm

import (
	"context"

	"github.com/tetratelabs/wazero/experimental"
)

// linearMemory backs a module's memory. It doubles its capacity when full, so that growing one page at
// a time does not copy everything each time.
type linearMemory struct {
	bytes []byte
	limit uint64
}

// Reallocate implements experimental.LinearMemory.
func (g *linearMemory) Reallocate(size uint64) []byte {
	if size > g.limit {
		return nil
	}
	if size > uint64(cap(g.bytes)) {
		more := make([]byte, size, min(2*size, g.limit))
		copy(more, g.bytes)
		g.bytes = more
	}
	g.bytes = g.bytes[:size]
	return g.bytes
}

// Free implements experimental.LinearMemory.
func (g *linearMemory) Free() { g.bytes = nil }

// withMemory returns a context that makes new instances use linearMemory.
func withMemory(ctx context.Context) context.Context {
	return experimental.WithMemoryAllocator(ctx, experimental.MemoryAllocatorFunc(func(_, limit uint64) experimental.LinearMemory {
		return &linearMemory{limit: limit}
	}))
}
