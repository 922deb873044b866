//go:build !linux

package fdstore

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

const receiveFlags = unix.MSG_DONTWAIT

func socketPair() (a, b *os.File, err error) { return nil, nil, errors.ErrUnsupported }

func memoryFile() (*os.File, error) { return nil, errors.ErrUnsupported }
