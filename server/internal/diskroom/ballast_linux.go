package diskroom

import (
	"os"

	"golang.org/x/sys/unix"
)

// allocate returns a file without a name that occupies size bytes, or nil if the file system cannot make one.
func allocate(dir string, size int64) *os.File {
	f, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil
	}
	if unix.Fallocate(int(f.Fd()), 0, 0, size) != nil {
		f.Close()
		return nil
	}
	return f
}

// preallocate lets a file grow by size bytes even on a full disk, if the file system can. It changes no data.
func preallocate(path string, size int64) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	if stat, err := f.Stat(); err == nil {
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, stat.Size(), size) // the space otherwise stays free
	}
}
