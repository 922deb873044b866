package resp

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf16"
)

// Printable makes untrusted text safe for terminals, logs and reports. It replaces control characters
// (including newlines and tabs), invisible characters and bidirectional overrides with Go-style
// escapes.
func Printable(s string) string { return printable(s, "") }

// PrintableLines is like [Printable] but keeps newlines and tabs, for multi-line text such as an INFO
// reply.
func PrintableLines(s string) string {
	return printable(strings.ReplaceAll(s, "\r\n", "\n"), "\n\t")
}

func printable(s, allowed string) string {
	needsEscape := func(r rune) bool { // also true for invalid UTF-8
		return (r == unicode.ReplacementChar || !unicode.IsPrint(r)) && !strings.ContainsRune(allowed, r)
	}
	if !strings.ContainsFunc(s, needsEscape) {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		switch {
		case !needsEscape(r):
			b.WriteRune(r)
		case r < 0x80:
			fmt.Fprintf(&b, `\x%02x`, r)
		default: // UTF-16 escapes, which denote the same character in JSON
			for _, unit := range utf16.Encode([]rune{r}) {
				fmt.Fprintf(&b, `\u%04x`, unit)
			}
		}
	}
	return b.String()
}
