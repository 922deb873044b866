package search

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"
)

// stemmer returns the Snowball stemmer for a language and reports whether the language is known. The
// stemmer is nil for languages that Redis accepts but this package cannot stem.
func stemmer(language string) (stem func(*snowballstem.Env) bool, ok bool) {
	switch strings.ToLower(language) {
	case "arabic":
		return arabic.Stem, true
	case "danish":
		return danish.Stem, true
	case "dutch":
		return dutch.Stem, true
	case "english":
		return english.Stem, true
	case "finnish":
		return finnish.Stem, true
	case "french":
		return french.Stem, true
	case "german":
		return german.Stem, true
	case "hungarian":
		return hungarian.Stem, true
	case "irish":
		return irish.Stem, true
	case "italian":
		return italian.Stem, true
	case "norwegian":
		return norwegian.Stem, true
	case "portuguese":
		return portuguese.Stem, true
	case "romanian":
		return romanian.Stem, true
	case "russian":
		return russian.Stem, true
	case "spanish":
		return spanish.Stem, true
	case "swedish":
		return swedish.Stem, true
	case "tamil":
		return tamil.Stem, true
	case "turkish":
		return turkish.Stem, true
	case "armenian", "basque", "catalan", "greek", "hindi", "indonesian", "lithuanian", "nepali", "serbian", "yiddish":
		return nil, true
	}
	return nil, false
}

// IsLanguage reports whether name is a supported language.
func IsLanguage(name string) bool {
	_, ok := stemmer(name)
	return ok
}

const (
	// Words outside these length limits are not stemmed.
	minStemRunes, maxStemBytes = 4, 64
)

// stemOf returns the stem of a lowercase word, or "" if stemming leaves it unchanged.
func stemOf(language string, word []byte) string {
	stem, _ := stemmer(language)
	if stem == nil || len(word) > maxStemBytes || !utf8.Valid(word) || utf8.RuneCount(word) < minStemRunes {
		return ""
	}
	env := snowballstem.NewEnv(string(word))
	stem(env)
	if s := env.Current(); s != string(word) {
		return s
	}
	return ""
}

// defaultStopWords are omitted from documents and queries, regardless of language.
const defaultStopWords = "a is the an and are as at be but by for if in into it no not of on or such that their then there these they this to was will with"

// isSeparator reports whether c separates words. Non-ASCII bytes never do.
func isSeparator(c byte) bool {
	switch {
	case c <= ' ' || c == 0x7f:
		return true
	case c >= 0x80 || c == '_':
		return false
	}
	return !('0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z')
}

// nextWord appends the next word of text, lowercased, to buf and also returns the remaining text. The
// word is empty at the end of input. A backslash-escaped separator is part of the word.
func nextWord(buf, text []byte) (word, rest []byte) {
	at := 0
	for at < len(text) && isSeparator(text[at]) && !startsWithEscape(text[at:]) {
		at++
	}
	word = buf
	nonASCII := false
	for ; at < len(text); at++ {
		c := text[at]
		if isSeparator(c) {
			if !startsWithEscape(text[at:]) {
				break
			}
			at++
			c = text[at]
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		nonASCII = nonASCII || c >= 0x80
		word = append(word, c)
	}
	if nonASCII {
		word = append(buf, lower(word[len(buf):])...)
	}
	return word, text[at:]
}

// startsWithEscape reports whether text starts with a backslash-escaped separator.
func startsWithEscape(text []byte) bool {
	return text[0] == '\\' && len(text) > 1 && isSeparator(text[1])
}

// lower lowercases text. The result may alias text.
func lower(text []byte) []byte {
	for _, c := range text {
		if c >= 0x80 || 'A' <= c && c <= 'Z' {
			return bytes.Map(unicode.ToLower, text)
		}
	}
	return text
}

// Normalize lowercases text for comparison.
func Normalize(text []byte) []byte { return lower(text) }

// FormatNumber formats a computed number for a reply.
func FormatNumber(n float64) string {
	switch {
	case n != n:
		return "nan"
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	case n == math.Trunc(n) && math.Abs(n) <= 1<<53: // keep all digits of integers such as timestamps
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatFloat(n, 'g', 12, 64)
}

func truncateTerm(name []byte) []byte { return name[:min(len(name), maxTermBytes)] }

// eachTag splits value at separator and visits each tag, trimmed of whitespace. A separator of 0 yields
// a single tag. Tags may be empty.
func eachTag(value []byte, separator byte, visit func(tag []byte)) {
	for more := true; more; {
		one := value
		if more = false; separator != 0 {
			one, value, more = bytes.Cut(value, []byte{separator})
		}
		visit(bytes.TrimSpace(one))
	}
}
