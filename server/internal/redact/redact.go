// Package redact removes secrets and user data from what the data server logs or shows to other clients.
package redact

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// redacted replaces secrets in logs and MONITOR output.
var redacted = []byte("(redacted)")

// Args returns args with passwords redacted, for the slow log and MONITOR.
func Args(cfg *config.Config, cmd *command.Command, args [][]byte) [][]byte {
	switch cmd.Name {
	case "AUTH":
		return hide(args, func(i int) bool { return i > 0 })
	case "HELLO":
		return hide(args, func(i int) bool {
			return i > 2 && resp.Is(args[i-1], "AUTH") || i > 3 && resp.Is(args[i-2], "AUTH")
		})
	case "ACL SETUSER", "ACL DELUSER", "ACL GETUSER":
		return hide(args, func(i int) bool { return i > 1 })
	case "MIGRATE":
		return hide(args, func(i int) bool {
			return i > 6 && (resp.Is(args[i-1], "AUTH") || resp.Is(args[i-1], "AUTH2") ||
				i > 7 && resp.Is(args[i-2], "AUTH2"))
		})
	case "CONFIG SET":
		return hide(args, func(i int) bool { return i > 2 && i%2 == 1 && cfg.Secret(string(args[i-1])) })
	}
	return args
}

// hide returns a copy of args in which each argument selected by secret is redacted.
func hide(args [][]byte, secret func(i int) bool) [][]byte {
	out := append([][]byte(nil), args...)
	for i := range out {
		if secret(i) {
			out[i] = redacted
		}
	}
	return out
}

// Error prepares err for logging. With hide-user-data-from-log it redacts quoted text, which may
// contain keys, values or arguments.
func Error(cfg *config.Config, err error) error {
	if err == nil || !cfg.HideUserDataFromLog {
		return err
	}
	return redactedError{err}
}

type redactedError struct{ error }

func (d redactedError) Error() string {
	text := d.error.Error()
	first, last := strings.IndexAny(text, `'"`), strings.LastIndexAny(text, `'"`)
	if first == last {
		return text
	}
	return text[:first] + string(redacted) + text[last+1:]
}

func (d redactedError) Unwrap() error { return d.error }
