// Package errno has the texts that the C library gives errors of the system, as Redis
// shows them in replies and in its log.
package errno

import (
	"errors"
	"strings"
	"syscall"
)

// Text is that of the C library for an error of the system, such as "Connection
// refused"; ok is false if err is none.
func Text(err error) (text string, ok bool) {
	var no syscall.Errno
	if !errors.As(err, &no) {
		return "", false
	}
	s := no.Error()
	return strings.ToUpper(s[:1]) + s[1:], true
}

// Error is err in the words of [Text], where they say it, and else err itself.
func Error(err error) error {
	if text, ok := Text(err); ok {
		return errors.New(text)
	}
	return err
}
