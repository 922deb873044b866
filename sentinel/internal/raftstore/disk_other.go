//go:build !linux

package raftstore

// freeBytes reports that free disk space is unknown on this platform.
func freeBytes(string) (uint64, bool) { return 0, false }

// inMemory returns false because in-memory file systems are not detected on this platform.
func inMemory(string) bool { return false }
