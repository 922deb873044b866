package lua

import (
	"fmt"
	"strings"
)

// A token is either a single character or one of the constants below.
type token int

const (
	tAnd token = 257 + iota
	tBreak
	tDo
	tElse
	tElseif
	tEnd
	tFalse
	tFor
	tFunction
	tIf
	tIn
	tLocal
	tNil
	tNot
	tOr
	tRepeat
	tReturn
	tThen
	tTrue
	tUntil
	tWhile
	tConcat
	tDots
	tEqual
	tGreaterEqual
	tLessEqual
	tNotEqual
	tNumber
	tName
	tString
	tEOF
)

const endOfText = -1

// tokenNames holds the text of the tokens above, in order.
var tokenNames = [...]string{
	"and", "break", "do", "else", "elseif", "end", "false", "for", "function", "if", "in",
	"local", "nil", "not", "or", "repeat", "return", "then", "true", "until", "while",
	"..", "...", "==", ">=", "<=", "~=", "<number>", "<name>", "<string>", "<eof>",
}

func (t token) String() string {
	switch {
	case t >= tAnd:
		return tokenNames[t-tAnd]
	case t < ' ' || t == 127:
		return fmt.Sprintf("char(%d)", int(t))
	}
	return string([]byte{byte(t)})
}

// lexed is a token and its value.
type lexed struct {
	token token
	str   string  // value of a name or string token
	num   float64 // value of a number token
}

// A lexer splits a script into tokens. It reports errors by panicking with an [*Error].
type lexer struct {
	text     string
	at       int    // offset of the next character
	name     string // chunk name for error messages
	line     int    // current line
	lastLine int    // line of the previous token
	current  lexed
	ahead    lexed  // lookahead token, set by peek
	raw      []byte // the text of the last name, number or string, for messages
}

func (l *lexer) next() {
	l.lastLine = l.line
	if l.ahead.token != 0 {
		l.current, l.ahead = l.ahead, lexed{}
		return
	}
	l.current = l.lex()
}

func (l *lexer) peek() token {
	l.ahead = l.lex()
	return l.ahead.token
}

// fail aborts compilation with a syntax error. near is the token to quote, or 0 for none.
func (l *lexer) fail(near token, format string, args ...any) {
	msg := fmt.Sprintf("%s:%d: ", shortName(l.name), l.line) + fmt.Sprintf(format, args...)
	switch near {
	case 0:
	case tName, tString, tNumber:
		text, _, _ := strings.Cut(string(l.raw), "\x00")
		msg += " near '" + text + "'"
	default:
		msg += " near '" + near.String() + "'"
	}
	panic(&Error{Value: String(msg), Source: l.name, Line: l.line})
}

func (l *lexer) char() int {
	if l.at < len(l.text) {
		return int(l.text[l.at])
	}
	return endOfText
}

func (l *lexer) keep() {
	l.raw = append(l.raw, l.text[l.at])
	l.at++
}

// newline consumes \n, \r, \r\n or \n\r.
func (l *lexer) newline() {
	first := l.text[l.at]
	l.at++
	if c := l.char(); (c == '\n' || c == '\r') && byte(c) != first {
		l.at++
	}
	l.line++
}

func (l *lexer) lex() lexed {
	l.raw = l.raw[:0]
	for {
		c := l.char()
		switch c {
		case endOfText:
			return lexed{token: tEOF}
		case '\n', '\r':
			l.newline()
		case ' ', '\t', '\v', '\f':
			l.at++
		case '-':
			l.at++
			if l.char() != '-' {
				return lexed{token: '-'}
			}
			l.at++
			l.comment()
		case '[':
			level := l.longOpening()
			if level >= 0 {
				return lexed{token: tString, str: l.longString(level, true)}
			}
			if level == -1 {
				return lexed{token: '['}
			}
			l.fail(tString, "invalid long string delimiter")
		case '=':
			return l.either('=', '=', tEqual)
		case '<':
			return l.either('<', '=', tLessEqual)
		case '>':
			return l.either('>', '=', tGreaterEqual)
		case '~':
			return l.either('~', '=', tNotEqual)
		case '"', '\'':
			return lexed{token: tString, str: l.quoted(c)}
		case '.':
			return l.dots()
		default:
			if isDigit(c) {
				return l.number()
			}
			if isAlpha(c) {
				return l.word()
			}
			l.at++
			return lexed{token: token(c)}
		}
	}
}

func (l *lexer) either(one token, second int, both token) lexed {
	l.at++
	if l.char() != second {
		return lexed{token: one}
	}
	l.at++
	return lexed{token: both}
}

func (l *lexer) dots() lexed {
	l.keep()
	if l.char() == '.' {
		l.keep()
		if l.char() == '.' {
			l.keep()
			return lexed{token: tDots}
		}
		return lexed{token: tConcat}
	}
	if !isDigit(l.char()) {
		return lexed{token: '.'}
	}
	return l.number()
}

func (l *lexer) comment() {
	if l.char() == '[' {
		level := l.longOpening()
		l.raw = l.raw[:0]
		if level >= 0 {
			l.longString(level, false)
			l.raw = l.raw[:0]
			return
		}
	}
	for c := l.char(); c != endOfText && c != '\n' && c != '\r'; c = l.char() {
		l.at++
	}
}

// longOpening consumes "[" and any "=" signs. If another "[" follows, it returns the number of "="
// signs, n. Otherwise it returns -n-1.
func (l *lexer) longOpening() int { return l.longMark('[') }

func (l *lexer) longMark(bracket int) int {
	l.keep()
	n := 0
	for l.char() == '=' {
		l.keep()
		n++
	}
	if l.char() == bracket {
		return n
	}
	return -n - 1
}

// longString reads a long string or comment, starting at the second opening bracket.
func (l *lexer) longString(level int, isString bool) string {
	l.keep()
	if c := l.char(); c == '\n' || c == '\r' {
		l.newline()
	}
	for {
		switch c := l.char(); c {
		case endOfText:
			if isString {
				l.fail(tEOF, "unfinished long string")
			}
			l.fail(tEOF, "unfinished long comment")
		case ']':
			if l.longMark(']') == level {
				l.keep()
				return string(l.raw[level+2 : len(l.raw)-level-2])
			}
		case '\n', '\r':
			l.newline()
			l.raw = append(l.raw, '\n')
		default:
			l.keep()
		}
	}
}

func (l *lexer) quoted(quote int) string {
	l.keep()
	for l.char() != quote {
		switch l.char() {
		case endOfText:
			l.fail(tEOF, "unfinished string")
		case '\n', '\r':
			l.fail(tString, "unfinished string")
		case '\\':
			l.at++
			l.escape()
		default:
			l.keep()
		}
	}
	l.keep()
	return string(l.raw[1 : len(l.raw)-1])
}

func (l *lexer) escape() {
	c := l.char()
	if i := strings.IndexByte("abfnrtv", byte(max(c, 0))); i >= 0 {
		l.raw = append(l.raw, "\a\b\f\n\r\t\v"[i])
		l.at++
		return
	}
	switch {
	case c == endOfText: // an unfinished string
	case c == '\n' || c == '\r':
		l.raw = append(l.raw, '\n')
		l.newline()
	case !isDigit(c):
		l.keep()
	default:
		n := 0
		for i := 0; i < 3 && isDigit(l.char()); i++ {
			n = n*10 + l.char() - '0'
			l.at++
		}
		if n > 255 {
			l.fail(tString, "escape sequence too large")
		}
		l.raw = append(l.raw, byte(n))
	}
}

func (l *lexer) number() lexed {
	for isDigit(l.char()) || l.char() == '.' {
		l.keep()
	}
	if c := l.char(); c == 'e' || c == 'E' {
		l.keep()
		if c := l.char(); c == '+' || c == '-' {
			l.keep()
		}
	}
	for isDigit(l.char()) || isAlpha(l.char()) {
		l.keep()
	}
	f, ok := parseNumber(string(l.raw))
	if !ok {
		l.fail(tNumber, "malformed number")
	}
	return lexed{token: tNumber, num: f}
}

func (l *lexer) word() lexed {
	start := l.at
	for isDigit(l.char()) || isAlpha(l.char()) {
		l.at++
	}
	word := l.text[start:l.at]
	l.raw = append(l.raw, word...)
	for i, reserved := range tokenNames[:tWhile-tAnd+1] {
		if word == reserved {
			return lexed{token: tAnd + token(i)}
		}
	}
	return lexed{token: tName, str: word}
}

func isDigit(c int) bool { return '0' <= c && c <= '9' }
func isAlpha(c int) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' }

// shortName formats a chunk name for error messages: "@user_script" becomes user_script, and source
// text becomes [string "first line"].
func shortName(name string) string {
	const bufSize = 80 // includes the C string's NUL
	switch {
	case name == "":
		return `[string ""]`
	case name[0] == '=':
		return name[1:min(len(name), bufSize)]
	case name[0] == '@':
		if name = name[1:]; len(name) > bufSize-8 {
			return "..." + name[len(name)-(bufSize-8):]
		}
		return name
	}
	first := name
	if i := strings.IndexAny(name, "\r\n"); i >= 0 {
		first = name[:i]
	}
	first = first[:min(len(first), bufSize-17)]
	if len(first) < len(name) {
		first += "..."
	}
	return `[string "` + first + `"]`
}
