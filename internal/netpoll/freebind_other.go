//go:build !linux

package netpoll

import "syscall"

func allowAbsentAddress(_, _ string, _ syscall.RawConn) error { return nil }
