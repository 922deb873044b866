package json

import "bytes"

// The functions in this file scan canonical JSON text without validating it. A members argument is the
// comma-separated text between the brackets of an array or object.

// skipString returns the offset just past the string that starts at i.
func skipString(text []byte, i int) int {
	for i++; ; i++ {
		switch text[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
}

// skip returns the offset just past the value that starts at i.
func skip(text []byte, i int) int {
	switch text[i] {
	case '"':
		return skipString(text, i)
	case '{', '[':
		return skipContainer(text, i)
	}
	for i < len(text) && text[i] != ',' && text[i] != '}' && text[i] != ']' {
		i++
	}
	return i
}

// brackets maps a byte outside a string to its change in nesting depth. The value 2 marks a quote.
var brackets = [256]int8{'{': 1, '[': 1, '}': -1, ']': -1, '"': 2}

func skipContainer(text []byte, i int) int {
	for depth := 0; ; i++ {
		switch d := brackets[text[i]]; d {
		case 0:
		case 2:
			i = skipString(text, i) - 1
		default:
			if depth += int(d); depth == 0 {
				return i + 1
			}
		}
	}
}

// Depth returns the maximum nesting depth in a JSON value or member list.
func Depth(text []byte) int {
	depth, deepest := 0, 0
	for i := 0; i < len(text); i++ {
		switch d := brackets[text[i]]; d {
		case 0:
		case 2:
			i = skipString(text, i) - 1
		default:
			depth += int(d)
			deepest = max(deepest, depth)
		}
	}
	return deepest
}

// count returns the number of members.
func count(members []byte, isObject bool) int {
	n := 0
	for i := 0; i < len(members); n++ {
		if isObject {
			i = skipString(members, i) + 1
		}
		i = skip(members, i) + 1
	}
	return n
}

// eachIn calls visit for each member, numbered from first, until it returns false. It reports whether
// the iteration completed.
func eachIn(members []byte, isObject bool, first int, visit func(int, []byte, Value) bool) bool {
	for i := 0; i < len(members); first++ {
		var name []byte
		if isObject {
			end := skipString(members, i)
			name, i = members[i:end], end+1
		}
		end := skip(members, i)
		if !visit(first, name, Value{text: members[i:end]}) {
			return false
		}
		i = end + 1
	}
	return true
}

// elementAt returns element n of an array, if there is one.
func elementAt(members []byte, n int) (Value, bool) {
	for i := 0; i < len(members); n-- {
		end := skip(members, i)
		if n == 0 {
			return Value{text: members[i:end]}, true
		}
		i = end + 1
	}
	return Value{}, false
}

// memberIn returns the index and value of the member with the quoted key name. The index is -1 if it is
// missing.
func memberIn(members, name []byte) (int, Value) {
	for i, n := 0, 0; i < len(members); n++ {
		found := bytes.HasPrefix(members[i:], name)
		i = skipString(members, i) + 1
		end := skip(members, i)
		if found {
			return n, Value{text: members[i:end]}
		}
		i = end + 1
	}
	return -1, Value{}
}

// memberOffset returns the offset of member n. If n is the member count, it returns the offset that an
// appended member would have.
func memberOffset(members []byte, isObject bool, n int) int {
	i := 0
	for ; n > 0; n-- {
		if isObject {
			i = skipString(members, i) + 1
		}
		i = skip(members, i) + 1
	}
	return i
}
