// Package quoted tokenizes arguments as Redis does in configuration files and inline commands: white
// space separates them, except inside quotes.
package quoted

// EndsWord reports whether c terminates an unquoted word. As in Redis, \v and \f are skipped between
// words (see IsSpace) but do not terminate one.
func EndsWord(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

func IsSpace(c byte) bool { return EndsWord(c) || c == '\v' || c == '\f' }

// Append appends the word at line[i:] to dst, removing quotes and decoding escapes. It returns the
// offset after the word, or -1 if the word is malformed. A quote may open in the middle of a word (a"b
// c" is ab c) but must close at its end.
func Append[Text string | []byte](dst []byte, line Text, i int) ([]byte, int) {
	for ; i < len(line) && !EndsWord(line[i]); i++ {
		c := line[i]
		if c != '"' && c != '\'' {
			dst = append(dst, c)
			continue
		}
		if dst, i = quotedPart(dst, line, i+1, c); i < len(line) && i > 0 && !IsSpace(line[i]) {
			return dst, -1
		}
		return dst, i
	}
	return dst, i
}

// quotedPart reads up to the closing quote. Between single quotes, only \' is an escape.
func quotedPart[Text string | []byte](dst []byte, line Text, i int, quote byte) ([]byte, int) {
	for i < len(line) {
		c := line[i]
		rest := len(line) - i - 1
		switch {
		case c == quote:
			return dst, i + 1
		case c != '\\' || rest == 0 || quote == '\'' && line[i+1] != '\'':
			dst = append(dst, c)
			i++
		case line[i+1] == 'x' && rest >= 3 && IsHex(line[i+2]) && IsHex(line[i+3]):
			dst = append(dst, fromHex(line[i+2])<<4|fromHex(line[i+3]))
			i += 4
		default:
			dst = append(dst, unescape(line[i+1]))
			i += 2
		}
	}
	return dst, -1
}

func IsHex(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
}

func fromHex(c byte) byte {
	if c <= '9' {
		return c - '0'
	}
	return c&^0x20 - 'A' + 10
}

func unescape(c byte) byte {
	switch c {
	case 'n':
		return '\n'
	case 'r':
		return '\r'
	case 't':
		return '\t'
	case 'b':
		return '\b'
	case 'a':
		return '\a'
	}
	return c
}
