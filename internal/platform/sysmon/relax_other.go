//go:build !linux

package sysmon

// Relax does nothing, and returns false.
func Relax() bool { return false }
