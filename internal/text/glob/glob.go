// Package glob implements the Redis glob patterns used by KEYS, SCAN, PSUBSCRIBE and CONFIG GET. "*"
// matches any bytes, "?" one byte, and "[abc]", "[^abc]" and "[a-z]" one byte of a class; "\" escapes
// the next byte.
//
// The semantics match Redis 7.2 exactly, including quirks: a class need not be closed, a trailing "\"
// matches itself, and only the empty pattern matches the empty string. Matching takes O(len(pattern) ×
// len(s)) time in the worst case.
//
// Source: https://redis.io/docs/latest/commands/keys/
package glob

// Text is the type constraint for patterns and input strings.
type Text interface{ ~string | ~[]byte }

// Match reports whether pattern matches the whole of s.
func Match[P, S Text](pattern P, s S) bool { return match(pattern, s, false) }

// MatchFold is [Match] with ASCII letters compared regardless of case.
func MatchFold[P, S Text](pattern P, s S) bool { return match(pattern, s, true) }

// match scans pattern and s together. On a mismatch it backtracks to the most recent "*" and lets it
// consume one more byte. Backtracking further is unnecessary, because that "*" can absorb anything an
// earlier one could.
func match[P, S Text](pattern P, s S, fold bool) bool {
	if len(s) == 0 {
		return len(pattern) == 0
	}
	var (
		i, j  int      // offsets in pattern and s
		star  = -1     // pattern offset after the most recent "*", or -1
		taken = len(s) // offset in s where that star's match ends
	)
	for j < len(s) {
		if i < len(pattern) && pattern[i] == '*' {
			if i = skipStars(pattern, i); i == len(pattern) {
				return true
			}
			star, taken = i, j
			continue
		}
		if i < len(pattern) {
			if next, ok := matchOne(pattern, i, s[j], fold); ok {
				i, j = next, j+1
				continue
			}
		}
		if star < 0 {
			return false
		}
		taken++
		i, j = star, taken
	}
	return skipStars(pattern, i) == len(pattern)
}

func skipStars[P Text](pattern P, i int) int {
	for i < len(pattern) && pattern[i] == '*' {
		i++
	}
	return i
}

// matchOne matches c against the element at pattern[i], which is not a "*", and returns the offset
// after that element.
func matchOne[P Text](pattern P, i int, c byte, fold bool) (next int, ok bool) {
	switch pattern[i] {
	case '?':
		return i + 1, true
	case '[':
		return matchClass(pattern, i+1, c, fold)
	case '\\':
		if i+1 < len(pattern) {
			i++
		}
	}
	return i + 1, equal(pattern[i], c, fold)
}

// matchClass matches c against the character class whose contents start at pattern[i]. An unclosed
// class extends to the end of the pattern.
func matchClass[P Text](pattern P, i int, c byte, fold bool) (next int, ok bool) {
	negated := i < len(pattern) && pattern[i] == '^'
	if negated {
		i++
	}
	found := false
	for i < len(pattern) && pattern[i] != ']' {
		left := len(pattern) - i
		switch {
		case pattern[i] == '\\' && left >= 2:
			// Escaped bytes are case-sensitive, as in Redis.
			found = found || pattern[i+1] == c
			i += 2
		case left >= 3 && pattern[i+1] == '-':
			found = found || inRange(pattern[i], pattern[i+2], c, fold)
			i += 3
		default:
			found = found || equal(pattern[i], c, fold)
			i++
		}
	}
	if i < len(pattern) {
		i++ // the "]"
	}
	return i, found != negated
}

// inRange reports whether c is between from and to, given in either order. As in Redis, case folding
// happens after the bounds are ordered.
func inRange(from, to, c byte, fold bool) bool {
	if from > to {
		from, to = to, from
	}
	if fold {
		from, to, c = lower(from), lower(to), lower(c)
	}
	return from <= c && c <= to
}

func equal(a, b byte, fold bool) bool {
	return a == b || fold && lower(a) == lower(b)
}

func lower(c byte) byte {
	if c >= 'A' && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
