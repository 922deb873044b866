package conf

import (
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/vedette-ha/vedette/internal/text/quoted"
)

// decode makes UTF-8 without a byte order mark of the text of a file, as editors on Windows
// and PowerShell write it: UTF-8 and UTF-16 with a mark, and UTF-16 without one, which every
// second zero byte of the first directive gives away. Lines that end in a carriage return
// alone end in a line feed. Other text stays as it is.
func decode(b []byte) string {
	text := UTF8(b)
	if strings.Contains(text, "\r") && !strings.Contains(text, "\n") {
		return strings.ReplaceAll(text, "\r", "\n")
	}
	return text
}

// UTF8 is text in UTF-8 of what such editors write; the ends of lines stay as they are.
func UTF8(b []byte) string {
	if rest, ok := strings.CutPrefix(string(b), "\xef\xbb\xbf"); ok {
		return rest
	}
	if len(b) < 4 {
		return string(b)
	}
	high, low := 0, 1 // where the bytes of a character are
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

// invisible names the characters that look like a blank, or like nothing, and are none to
// the grammar.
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

// looksEmpty reports whether a line shows nothing but blanks, or a comment.
func looksEmpty(line string) bool {
	line = strings.TrimLeftFunc(line, func(r rune) bool { return strings.ContainsRune(" \t\r\n", r) || invisible(r) != "" })
	return line == "" || line[0] == '#'
}

const curlyQuotes = "“”„‟‘’‚‛«»"

// checkLetters finds what an editor or a web page put in the place of a blank or a quote:
// it would become part of a name or a password without anybody seeing it. In straight quotes such
// a character is allowed.
func checkLetters(line string) error {
	quote, start, count := byte(0), true, 0 // the quote that is open; an argument begins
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
			return fmt.Errorf("character %d of this line is %s (U+%04X): replace it by a plain blank, or put the value in quotes if it is meant",
				count+1, invisible(r), r)
		case start && strings.ContainsRune(curlyQuotes, r):
			return fmt.Errorf("character %d of this line is a curly quote, %c (U+%04X): use a straight one, \", or put the value in quotes if it is meant",
				count+1, r, r)
		}
		start = quoted.IsSpace(c)
	}
	return nil
}
