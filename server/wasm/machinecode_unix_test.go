//go:build unix

package wasm

import (
	"runtime"
	"testing"

	"golang.org/x/sys/cpu"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestNoMachineCodeWithoutSSE41(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		skip.Unsupported(t, "not amd64")
	}
	defer func(builtins bool) { cpu.X86.HasSSE41 = builtins }(cpu.X86.HasSSE41)
	if cpu.X86.HasSSE41 = false; MachineCode() {
		t.Error("the compiler is used without SSE4.1")
	}
}
