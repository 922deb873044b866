// Package errno formats system errors like C's strerror, as Redis shows them in replies and logs.
package errno

import (
	"errors"
	"strings"
	"syscall"
)

// Text returns the strerror text for err, such as "Connection refused". ok is false if err does not
// wrap a syscall.Errno.
func Text(err error) (text string, ok bool) {
	var no syscall.Errno
	if !errors.As(err, &no) {
		return "", false
	}
	s := no.Error()
	return strings.ToUpper(s[:1]) + s[1:], true
}

// Error returns an error with the message from [Text], or err unchanged if it is not a system error.
func Error(err error) error {
	if text, ok := Text(err); ok {
		return errors.New(text)
	}
	return err
}
