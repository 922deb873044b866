package raftstore

import "golang.org/x/sys/unix"

// freeBytes returns the space available on a directory's file system.
func freeBytes(dirPath string) (uint64, bool) {
	var st unix.Statfs_t
	if unix.Statfs(dirPath, &st) != nil || st.Blocks == 0 {
		return 0, false
	}
	return st.Bavail * uint64(st.Bsize), true
}

// inMemory reports whether a directory is on tmpfs or ramfs.
func inMemory(dirPath string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dirPath, &st) == nil && (st.Type == unix.TMPFS_MAGIC || st.Type == unix.RAMFS_MAGIC)
}
