package resp

import (
	"fmt"
	"strings"
)

// Authentication and HELLO errors shared by data servers and sentinels. The texts match Redis.
var (
	ErrWrongPass       = NewError("WRONGPASS invalid username-password pair or user is disabled.")
	ErrHelloNoAuth     = NewError("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
	ErrProtocol        = NewError("NOPROTO unsupported protocol version")
	ErrProtocolInteger = NewError("ERR Protocol version is not an integer or out of range")
)

// maxQuotedBytes limits how much of a command name, and of its arguments, an error quotes.
const maxQuotedBytes = 128

// UnknownCommand returns the error for an unknown command, quoting its name and first arguments.
func UnknownCommand(args [][]byte) *Error {
	var b strings.Builder
	for _, a := range args[1:] {
		if b.Len() >= maxQuotedBytes {
			break
		}
		fmt.Fprintf(&b, "'%s' ", clip(a, maxQuotedBytes-b.Len()))
	}
	return Errorf("ERR unknown command '%s', with args beginning with: %s", clip(args[0], maxQuotedBytes), b.String())
}

// UnknownSubcommand returns the error for an unknown subcommand of command.
func UnknownSubcommand(command string, word []byte) *Error {
	return Errorf("ERR unknown subcommand '%s'. Try %s HELP.", clip(word, maxQuotedBytes), command)
}

// BadSubcommand returns the error for a subcommand that is unknown or has the wrong arguments, where
// the arity check cannot detect this.
func BadSubcommand(command string, word []byte) *Error {
	return Errorf("ERR unknown subcommand or wrong number of arguments for '%s'. Try %s HELP.", clip(word, maxQuotedBytes), command)
}

// BadArity returns the error for a wrong argument count. command is a full name such as "get" or
// "client|list".
func BadArity(command string) *Error {
	return Errorf("ERR wrong number of arguments for '%s' command", command)
}

// MaxClientNameLen is the maximum length in bytes of a client-supplied name or version. It bounds the
// per-client output in CLIENT LIST and the logs.
const MaxClientNameLen = 1024

// CheckClientName returns an error unless name is safe for CLIENT LIST: printable ASCII without spaces,
// at most [MaxClientNameLen] bytes. what is the subject of the error message: "Client names", or the
// CLIENT SETINFO option.
func CheckClientName(what string, name []byte) error {
	for _, ch := range name {
		if ch < '!' || ch > '~' {
			return Errorf("ERR %s cannot contain spaces, newlines or special characters.", what)
		}
	}
	if len(name) > MaxClientNameLen {
		return Errorf("ERR %s cannot be longer than %d bytes.", what, MaxClientNameLen)
	}
	return nil
}

// Shorten truncates a client argument to n bytes for logging, and appends the number of bytes omitted.
// The result does not alias word.
func Shorten[T ~string | ~[]byte](word T, n int) string {
	if len(word) <= n {
		return strings.Clone(string(word))
	}
	return fmt.Sprintf("%s... (%d more bytes)", word[:n], len(word)-n)
}

// clip truncates b to n bytes, or at the first NUL, for quoting in an error.
func clip(b []byte, n int) []byte {
	b = b[:min(len(b), n)]
	if i := strings.IndexByte(string(b), 0); i >= 0 {
		b = b[:i]
	}
	return b
}
