//go:build !unix

package wasm

// MachineCode reports whether modules can be compiled to machine code.
func MachineCode() bool { return false }
