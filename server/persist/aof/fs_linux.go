package aof

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/blocking"
)

// Sync implements File with fdatasync, since timestamps need not be durable.
func (f diskFile) Sync() error {
	for {
		_, err := blocking.Syscall(unix.SYS_FDATASYNC, f.Fd(), 0, 0, 0)
		if !errors.Is(err, unix.EINTR) {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// WriteQuick is like Write, for small writes that only reach the page cache. It uses a raw system call,
// because Go's handling of blocking calls wakes another thread, which costs more than the write.
func (f diskFile) WriteQuick(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, _, errno := unix.RawSyscall(unix.SYS_WRITE, f.Fd(), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
	if errno == unix.EINTR {
		return f.Write(p)
	}
	if errno != 0 {
		return 0, &os.PathError{Op: "write", Path: f.Name(), Err: errno}
	}
	if int(n) < len(p) { // usually the disk is full: a second write returns the reason
		more, err := f.Write(p[n:])
		return int(n) + more, err
	}
	return int(n), nil
}
