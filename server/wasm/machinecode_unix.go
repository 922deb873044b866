//go:build unix

package wasm

import (
	"runtime"
	"syscall"

	"golang.org/x/sys/cpu"
)

// MachineCode reports whether modules can be compiled to machine code. They are interpreted otherwise,
// for example under systemd's MemoryDenyWriteExecute, or on an amd64 CPU without SSE4.1, which the
// compiler requires.
func MachineCode() bool {
	if !(runtime.GOARCH == "amd64" && cpu.X86.HasSSE41) && runtime.GOARCH != "arm64" {
		return false
	}
	page, err := syscall.Mmap(-1, 0, syscall.Getpagesize(), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return false
	}
	defer syscall.Munmap(page)
	return syscall.Mprotect(page, syscall.PROT_READ|syscall.PROT_EXEC) == nil
}
