package resp

// Is reports whether arg equals the keyword word, ignoring ASCII case.
func Is(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, ch := range arg {
		if upper(ch) != upper(word[i]) {
			return false
		}
	}
	return true
}

func upper(ch byte) byte {
	if 'a' <= ch && ch <= 'z' {
		ch -= 'a' - 'A'
	}
	return ch
}
