package search

import (
	"strings"
	"unicode/utf8"
)

// A PHONETIC field also indexes each word under its primary Double Metaphone code (Lawrence Philips,
// C/C++ Users Journal, June 2000). The codes are stored as stem terms starting with phoneticPrefix,
// which no word contains.
const (
	phoneticPrefix     = "\xff"
	minPhoneticLetters = 3
	maxPhoneticCodeLen = 4
)

// phoneticTerm returns the phonetic term for a lowercase word, or "" if it has none.
func phoneticTerm(word []byte) string {
	if utf8.RuneCount(word) < minPhoneticLetters {
		return ""
	}
	if code := metaphone(string(word)); code != "" {
		return phoneticPrefix + code
	}
	return ""
}

// wordCursor is a position in the word being encoded.
type wordCursor struct {
	word string
	at   int
}

// is reports whether any of texts occurs at the given offset from the cursor. A trailing space matches
// the end of the word.
func (s wordCursor) is(offset int, texts ...string) bool {
	i := s.at + offset
	if i < 0 || i > len(s.word) {
		return false
	}
	for _, text := range texts {
		if body, last := strings.CutSuffix(text, " "); s.word[i:] == body || !last && strings.HasPrefix(s.word[i:], text) {
			return true
		}
	}
	return false
}

func (s wordCursor) vowel(offset int) bool          { return s.is(offset, "a", "e", "i", "o", "u", "y") }
func (s wordCursor) hasPrefix(texts ...string) bool { return s.is(-s.at, texts...) }

// slavic reports whether the word looks Slavic or Germanic.
func (s wordCursor) slavic() bool {
	return strings.ContainsAny(s.word, "wk") || strings.Contains(s.word, "cz")
}

// emit returns code and the number of letters consumed: 2 if the next letter is in absorbed, otherwise
// 1.
func (s wordCursor) emit(code string, absorbed ...string) (string, int) {
	if s.is(1, absorbed...) {
		return code, 2
	}
	return code, 1
}

// metaphone returns the primary Double Metaphone code of a lowercase word.
func metaphone(word string) string {
	s, code := wordCursor{word: word}, ""
	if s.hasPrefix("gn", "kn", "pn", "wr", "ps") {
		s.at = 1
	}
	for s.at < len(word) && len(code) < maxPhoneticCodeLen {
		sound, letters := s.next()
		code, s.at = code+sound, s.at+letters
	}
	return code[:min(len(code), maxPhoneticCodeLen)]
}

// next returns the code for the letters at the cursor and the number of bytes consumed.
func (s wordCursor) next() (code string, letters int) {
	switch c := s.word[s.at]; c {
	case 'b':
		return s.emit("P", "b")
	case 'f', 'k', 'n':
		return s.emit(string(c-'a'+'A'), string(c))
	case 'q':
		return s.emit("K", "q")
	case 'v':
		return s.emit("F", "v")
	case 'c':
		return s.c()
	case 'd':
		return s.d()
	case 'g':
		return s.g()
	case 's':
		return s.s()
	case 't':
		return s.t()
	case 'j', 'l', 'm', 'p', 'r':
		return s.jlmpr(c)
	case 'h', 'w', 'x', 'z':
		return s.hwxz(c)
	}
	switch {
	case s.at == 0 && s.vowel(0):
		return "A", 1
	case s.is(0, "ç"):
		return "S", len("ç")
	case s.is(0, "ñ"):
		return "N", len("ñ")
	}
	return "", 1
}

func (s wordCursor) c() (string, int) {
	switch {
	case s.at > 1 && !s.vowel(-2) && s.is(-1, "ach") && !s.is(2, "i") && (!s.is(2, "e") || s.is(-2, "bacher", "macher")), s.is(0, "chia"):
		return "K", 2
	case s.at == 0 && s.is(0, "caesar"):
		return "S", 2
	case s.is(0, "ch"):
		return s.ch(), 2
	case s.is(0, "cz") && !s.is(-2, "wicz"):
		return "S", 2
	case s.is(1, "cia"):
		return "X", 3
	case s.is(0, "cc") && !(s.at == 1 && s.hasPrefix("m")):
		switch {
		case !s.is(2, "i", "e", "h") || s.is(2, "hu"):
			return "K", 2
		case s.at == 1 && s.hasPrefix("a") || s.is(-1, "uccee", "ucces"):
			return "KS", 3
		}
		return "X", 3
	case s.is(1, "i", "e", "y"):
		return "S", 2
	case s.is(1, "ce", "ci"):
		return "K", 1
	}
	return s.emit("K", "c", "k", "g", "q")
}

func (s wordCursor) ch() string {
	greek := s.at == 0 && s.is(1, "harac", "haris", "hor", "hym", "hia", "hem") && !s.hasPrefix("chore")
	hard := (s.at == 0 || s.is(-1, "a", "o", "u", "e")) && s.is(2, "l", "r", "n", "m", "b", "h", "f", "v", "w", " ")
	if greek || hard || s.at > 0 && (s.is(0, "chae") || s.hasPrefix("mc")) || s.hasPrefix("sch") ||
		s.is(-2, "orches", "archit", "orchid") || s.is(2, "t", "s") {
		return "K"
	}
	return "X"
}

func (s wordCursor) d() (string, int) {
	switch {
	case s.is(1, "gi", "ge", "gy"):
		return "J", 3
	case s.is(1, "g"):
		return "TK", 2
	}
	return s.emit("T", "t", "d")
}

func (s wordCursor) g() (string, int) {
	switch {
	case s.is(1, "h"):
		return s.gh(), 2
	case s.is(1, "n"):
		if s.slavic() || s.at == 1 && s.vowel(-1) || s.is(2, "ey") {
			return "KN", 2
		}
		return "N", 2
	case s.is(1, "li") && !s.slavic():
		return "KL", 2
	case s.at == 0 && s.is(1, "y", "es", "ep", "eb", "el", "ey", "ib", "il", "in", "ie", "ei", "er"),
		s.is(1, "er", "y") && !s.hasPrefix("danger", "ranger", "manger") && !s.is(-1, "e", "i", "rgy", "ogy"):
		return "K", 2
	case s.is(1, "e", "i", "y") || s.is(-1, "aggi", "oggi"):
		if s.hasPrefix("sch") || s.is(1, "et") {
			return "K", 2
		}
		return "J", 2
	}
	return s.emit("K", "g")
}

func (s wordCursor) gh() string {
	switch {
	case s.at == 0 && s.is(2, "i"):
		return "J"
	case !s.vowel(-1):
		return "K"
	case s.is(-2, "b", "h", "d") || s.is(-3, "b", "h", "d") || s.is(-4, "b", "h"), s.is(-1, "i"):
		return ""
	case s.is(-1, "u") && s.is(-3, "c", "g", "l", "r", "t"):
		return "F"
	}
	return "K"
}

func (s wordCursor) s() (string, int) {
	switch {
	case s.is(-1, "isl", "ysl"):
		return "", 1
	case s.at == 0 && s.is(0, "sugar"):
		return "X", 1
	case s.is(1, "heim", "hoek", "holm", "holz"):
		return "S", 2
	case s.is(1, "h"):
		return "X", 2
	case s.is(1, "io", "ia", "ci", "ce", "cy"):
		return "S", 3
	case s.is(1, "cher", "chen"):
		return "X", 3
	case s.is(1, "choo", "chuy", "ched", "chem"):
		return "SK", 3
	case s.is(1, "ch"):
		return "X", 3
	case s.is(1, "c"):
		return "SK", 3
	case s.is(-2, "ais ", "ois "):
		return "", 1
	}
	return s.emit("S", "s", "z")
}

func (s wordCursor) t() (string, int) {
	switch {
	case s.is(1, "ion", "ia", "ch"):
		return "X", 3
	case !s.is(1, "h", "th"):
		return s.emit("T", "t", "d")
	case s.is(2, "om", "am") || s.hasPrefix("sch"):
		return "T", 2
	}
	return "0", 2
}

func (s wordCursor) jlmpr(c byte) (string, int) {
	switch {
	case c == 'j' && s.word == "jose":
		return "H", 1
	case c == 'j' && s.at > 0 && !s.is(1, " ") && !s.is(0, "jose") &&
		(s.is(1, "l", "t", "k", "s", "n", "m", "b", "z") || s.is(-1, "s", "k", "l")):
		return "", 1
	case c == 'm' && s.is(-1, "umb ", "umber"), c == 'p' && s.is(1, "b"):
		return string(c - 'a' + 'A'), 2
	case c == 'p' && s.is(1, "h"):
		return "F", 2
	case c == 'r' && s.is(-2, "ier ") && !s.slavic() && !s.is(-4, "me", "ma"):
		return "", 1
	}
	return s.emit(string(c-'a'+'A'), string(c))
}

func (s wordCursor) hwxz(c byte) (string, int) {
	switch {
	case c == 'h' && (s.at == 0 || s.vowel(-1)) && s.vowel(1):
		return "H", 2
	case s.is(0, "wr"):
		return "R", 2
	case c == 'w' && s.at == 0 && (s.vowel(1) || s.is(1, "h")):
		if s.is(0, "wicz", "witz") {
			return "ATS", 4
		}
		return "A", 1
	case s.is(0, "wicz", "witz") && !s.hasPrefix("sch"):
		return "TS", 4
	case c == 'x' && s.at == 0:
		return "S", 1
	case c == 'x' && !s.is(-2, "aux ", "oux "):
		return s.emit("KS", "c", "x")
	case s.is(0, "zh"):
		return "J", 2
	case c == 'z':
		return s.emit("S", "z")
	}
	return "", 1
}
