package conf

import (
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/text/quoted"
)

// decode converts file contents with [UTF8], and changes CR-only line endings to LF.
func decode(b []byte) string {
	text := UTF8(b)
	if strings.Contains(text, "\r") && !strings.Contains(text, "\n") {
		return strings.ReplaceAll(text, "\r", "\n")
	}
	return text
}

// UTF8 converts text saved by Windows editors or PowerShell to UTF-8 without a byte order mark (BOM).
// It detects UTF-16 by its BOM, or by alternating zero bytes at the start. Other input, and line
// endings, are unchanged.
func UTF8(b []byte) string {
	if rest, ok := strings.CutPrefix(string(b), "\xef\xbb\xbf"); ok {
		return rest
	}
	if len(b) < 4 {
		return string(b)
	}
	high, low := 0, 1 // byte order within a UTF-16 code unit
	switch {
	case b[0] == 0xfe && b[1] == 0xff, b[0] == 0 && b[1] != 0 && b[2] == 0 && b[3] != 0:
	case b[0] == 0xff && b[1] == 0xfe, b[0] != 0 && b[1] == 0 && b[2] != 0 && b[3] == 0:
		high, low = 1, 0
	default:
		return string(b)
	}
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = uint16(b[2*i+high])<<8 | uint16(b[2*i+low])
	}
	if units[0] == 0xfeff {
		units = units[1:]
	}
	return string(utf16.Decode(units))
}

// invisible describes r if it is an invisible or space-like character that the parser does not treat as
// white space. Otherwise it returns "".
func invisible(r rune) string {
	switch {
	case r == 0x00a0, r == 0x202f, r == 0x2007:
		return "a non-breaking space"
	case r >= 0x2000 && r <= 0x200a, r == 0x205f, r == 0x3000, r == 0x1680:
		return "a typographic space"
	case r >= 0x200b && r <= 0x200f, r == 0x2060, r == 0xfeff, r == 0x00ad, r >= 0x202a && r <= 0x202e:
		return "an invisible character"
	case r == 0x2028, r == 0x2029, r == 0x0085:
		return "an invisible line break"
	}
	return ""
}

// looksEmpty reports whether a line is blank or a comment, ignoring invisible characters.
func looksEmpty(line string) bool {
	line = strings.TrimLeftFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) || invisible(r) != "" })
	return line == "" || line[0] == '#'
}

const curlyQuotes = "“”„‟‘’‚‛«»"

// checkLookalikes rejects Unicode lookalikes of spaces and quotes, as inserted by editors and web
// pages. They would otherwise silently become part of a name or password. They are allowed inside
// straight quotes.
func checkLookalikes(line string) error {
	quote, start, count := byte(0), true, 0 // the open quote, if any; whether an argument starts here
	for i := 0; i < len(line); count++ {
		r, size := utf8.DecodeRuneInString(line[i:])
		c := line[i]
		i += size
		switch {
		case quote != 0:
			if c == '\\' && i < len(line) {
				i++
				count++
			} else if c == quote {
				quote = 0
			}
		case c == '"' || c == '\'':
			quote = c
		case c < utf8.RuneSelf:
		case invisible(r) != "":
			return fmt.Errorf("character %d of this line is %s (U+%04X): replace it with a regular space, or quote the value if it is intentional",
				count+1, invisible(r), r)
		case start && strings.ContainsRune(curlyQuotes, r):
			return fmt.Errorf("character %d of this line is a curly quote, %c (U+%04X): use a straight quote (\"), or quote the value if it is intentional",
				count+1, r, r)
		}
		start = quoted.IsSpace(c)
	}
	return nil
}
