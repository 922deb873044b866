package resp

// Peek inspects the next command without consuming it. It returns the first three arguments after the
// command name (nil if absent), which alias buf, and the command's length. n is 0 unless buf starts
// with a complete, small, canonically encoded command that has an argument; the command may still be
// valid.
func Peek(buf []byte) (args [3][]byte, n int) {
	if len(buf) == 0 || buf[0] != '*' {
		return args, 0
	}
	count, pos := shortNumber(buf, 0)
	if count < 2 || count > KeptArgs {
		return args, 0
	}
	for i := range count {
		if pos >= len(buf) || buf[pos] != '$' {
			return args, 0
		}
		size, from := shortNumber(buf, pos)
		if from == 0 {
			return args, 0
		}
		pos = from + size + len("\r\n")
		if pos > len(buf) {
			return args, 0
		}
		if i >= 1 && i <= len(args) {
			args[i-1] = buf[from : from+size : from+size]
		}
	}
	return args, pos
}
