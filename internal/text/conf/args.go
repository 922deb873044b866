package conf

import (
	"errors"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/quoted"
)

// ErrUnbalanced reports an unclosed quote, or a closing quote that is not followed by white space.
var ErrUnbalanced = errors.New("unbalanced quotes")

// SplitArgs splits a line into unquoted arguments. A quote may open in the middle of an argument (a"b
// c" is the single argument "ab c") but must close at its end. A blank line has no arguments. As in
// Redis, a NUL ends the line.
//
// The only error is [ErrUnbalanced].
func SplitArgs(line string) ([]string, error) {
	line, _, _ = strings.Cut(line, "\x00")
	var args []string
	var word []byte
	for i := 0; ; {
		for i < len(line) && quoted.IsSpace(line[i]) {
			i++
		}
		if i == len(line) {
			return args, nil
		}
		if word, i = quoted.Append(word[:0], line, i); i < 0 {
			return nil, ErrUnbalanced
		}
		args = append(args, string(word))
	}
}

// Quote writes arg in double quotes, with escapes for everything that is not
// printable ASCII, so that [SplitArgs] returns it unchanged.
func Quote(arg string) string {
	const hex = "0123456789abcdef"
	b := make([]byte, 0, len(arg)+2)
	b = append(b, '"')
	for i := range len(arg) {
		switch c := arg[i]; c {
		case '\\', '"':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, `\n`...)
		case '\r':
			b = append(b, `\r`...)
		case '\t':
			b = append(b, `\t`...)
		case '\a':
			b = append(b, `\a`...)
		case '\b':
			b = append(b, `\b`...)
		default:
			if c < ' ' || c > '~' {
				b = append(b, '\\', 'x', hex[c>>4], hex[c&15])
				continue
			}
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}

// QuoteIfNeeded is like [Quote] but returns arg unchanged if it is safe without quotes.
func QuoteIfNeeded(arg string) string {
	if arg == "" || arg[0] == '#' {
		return Quote(arg)
	}
	for i := range len(arg) {
		if c := arg[i]; c <= ' ' || c > '~' || c == '"' || c == '\'' || c == '\\' {
			return Quote(arg)
		}
	}
	return arg
}
