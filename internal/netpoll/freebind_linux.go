package netpoll

import (
	"cmp"
	"syscall"
)

func allowAbsentAddress(_, _ string, c syscall.RawConn) error {
	var err error
	failed := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_IP, syscall.IP_FREEBIND, 1) })
	return cmp.Or(failed, err)
}
