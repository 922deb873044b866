package info

import "fmt"

// Append appends a line "name:value" for each pair of a name and a value.
func Append(b []byte, pairs ...any) []byte {
	for i := 0; i < len(pairs); i += 2 {
		b = fmt.Appendf(b, "%s:%v\r\n", pairs[i], pairs[i+1])
	}
	return b
}

// Status returns "ok" or "err", as used in INFO status fields.
func Status(ok bool) string {
	if ok {
		return "ok"
	}
	return "err"
}
