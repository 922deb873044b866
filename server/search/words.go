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

// stemmer returns what takes words of a language to their stems; false if there is no such
// language. Those of Redis without a stemmer here have nil.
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

// IsLanguage reports whether texts may be in a language.
func IsLanguage(name string) bool {
	_, ok := stemmer(name)
	return ok
}

const (
	// stemLeast is how many letters a word with a stem has at least, stemMost how many bytes at most.
	stemLeast, stemMost = 4, 64
)

// stemOf returns the stem of a word in lower case; "" if it has none but itself.
func stemOf(language string, word []byte) string {
	stem, _ := stemmer(language)
	if stem == nil || len(word) > stemMost || !utf8.Valid(word) || utf8.RuneCount(word) < stemLeast {
		return ""
	}
	env := snowballstem.NewEnv(string(word))
	stem(env)
	if s := env.Current(); s != string(word) {
		return s
	}
	return ""
}

// defaultStopWords are left out of texts and queries, in every language.
const defaultStopWords = "a is the an and are as at be but by for if in into it no not of on or such that their then there these they this to was will with"

// separates reports whether a byte stands between words. Letters beyond ASCII do not.
func separates(c byte) bool {
	switch {
	case c <= ' ' || c == 0x7f:
		return true
	case c >= 0x80 || c == '_':
		return false
	}
	return !('0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z')
}

// nextWord returns the next word of a text in lower case, appended to buf, and what follows it. The
// word is empty at the end. A backslash before a separator makes it part of the word.
func nextWord(buf, text []byte) (word, rest []byte) {
	at := 0
	for at < len(text) && separates(text[at]) && !escapes(text[at:]) {
		at++
	}
	word = buf
	wide := false
	for ; at < len(text); at++ {
		c := text[at]
		if separates(c) {
			if !escapes(text[at:]) {
				break
			}
			at++
			c = text[at]
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		wide = wide || c >= 0x80
		word = append(word, c)
	}
	if wide {
		word = append(buf, lower(word[len(buf):])...)
	}
	return word, text[at:]
}

// escapes reports whether text begins with a backslash that has something to protect.
func escapes(text []byte) bool { return text[0] == '\\' && len(text) > 1 && separates(text[1]) }

// lower returns a text in lower case. It may be the same memory.
func lower(text []byte) []byte {
	for _, c := range text {
		if c >= 0x80 || 'A' <= c && c <= 'Z' {
			return bytes.Map(unicode.ToLower, text)
		}
	}
	return text
}

// Normalize returns a text as it is compared with others: in lower case.
func Normalize(text []byte) []byte { return lower(text) }

// FormatNumber writes a number as replies have those that the server has computed.
func FormatNumber(n float64) string {
	switch {
	case n != n:
		return "nan"
	case math.IsInf(n, 1):
		return "inf"
	case math.IsInf(n, -1):
		return "-inf"
	case n == math.Trunc(n) && math.Abs(n) <= 1<<53: // such as a time in milliseconds
		return strconv.FormatInt(int64(n), 10)
	}
	return strconv.FormatFloat(n, 'g', 12, 64)
}

// clip shortens a name to what counts of it.
func clip(name []byte) []byte { return name[:min(len(name), nameMost)] }

// eachTag visits the tags of a value: what lies between separators, without spaces around it. With
// separator 0 it is one tag. A tag may be empty.
func eachTag(value []byte, separator byte, visit func(tag []byte)) {
	for more := true; more; {
		one := value
		if more = false; separator != 0 {
			one, value, more = bytes.Cut(value, []byte{separator})
		}
		visit(bytes.TrimSpace(one))
	}
}
