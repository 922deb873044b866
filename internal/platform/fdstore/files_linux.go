package fdstore

import (
	"os"

	"golang.org/x/sys/unix"
)

const receiveFlags = unix.MSG_DONTWAIT | unix.MSG_CMSG_CLOEXEC

func socketPair() (a, b *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	return os.NewFile(uintptr(fds[0]), parcelName), os.NewFile(uintptr(fds[1]), parcelName), nil
}

// memoryFile returns a file that has no name in any file system.
func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("state", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "state"), nil
}
