package script

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Flags are the flags declared by a script or function.
type Flags uint8

// The flags, in the order FUNCTION LIST shows them.
const (
	NoWrites Flags = 1 << iota
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys
	// Undeclared marks a script without a shebang. Restrictions are then checked per command.
	Undeclared
)

var flagNames = [...]string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Words returns the names of the flags that are set.
func (f Flags) Words() (words []string) {
	for i, w := range flagNames {
		if f&(1<<i) != 0 {
			words = append(words, w)
		}
	}
	return words
}

func parseFlag(word string) (Flags, bool) {
	for i, w := range flagNames {
		if w == word {
			return 1 << i, true
		}
	}
	return 0, false
}

// shebang starts a script's metadata line.
const shebang = "#!"

// cutHeader removes the shebang line and splits it like an inline command. rest keeps the newline, so
// that line numbers in errors stay correct.
func cutHeader(source string) (words []string, rest string, ok bool) {
	line, _, ok := strings.Cut(source, "\n")
	if !ok {
		return nil, "", false
	}
	var p resp.Parser
	args, _, _ := p.Next([]byte(line+"\n"), &resp.Limits{InlineMax: len(line) + 1}) // nil on unbalanced quotes
	for _, arg := range args {
		words = append(words, string(arg))
	}
	return words, source[len(line):], true
}

// ParseHeader parses the optional shebang line of an EVAL script.
func ParseHeader(source string) (flags Flags, code string, err error) {
	if !strings.HasPrefix(source, shebang) {
		return Undeclared, source, nil
	}
	words, code, ok := cutHeader(source)
	if !ok {
		return 0, "", resp.Errorf("ERR Invalid script shebang")
	}
	if len(words) == 0 {
		return 0, "", resp.Errorf("ERR Invalid engine in script shebang")
	}
	if words[0] != "#!lua" {
		return 0, "", resp.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	for _, w := range words[1:] {
		list, ok := strings.CutPrefix(w, "flags=")
		if !ok {
			return 0, "", resp.Errorf("ERR Unknown lua shebang option: %s", w)
		}
		if list == "" {
			continue
		}
		for name := range strings.SplitSeq(list, ",") {
			flag, ok := parseFlag(name)
			if !ok {
				return 0, "", resp.Errorf("ERR Unexpected flag in script shebang: %s", name)
			}
			flags |= flag
		}
	}
	return flags, code, nil
}

// parseLibraryHeader parses the shebang line of a library.
func parseLibraryHeader(source string) (name, code string, err error) {
	if !strings.HasPrefix(source, shebang) {
		return "", "", resp.Errorf("ERR Missing library metadata")
	}
	words, code, ok := cutHeader(source)
	if !ok || len(words) == 0 {
		return "", "", resp.Errorf("ERR Invalid library metadata")
	}
	named := false
	for _, w := range words[1:] {
		key, value, ok := strings.Cut(w, "=")
		ok = ok && strings.EqualFold(key, "name")
		switch {
		case !ok:
			return "", "", resp.Errorf("ERR Invalid metadata value given: %s", w)
		case named:
			return "", "", resp.Errorf("ERR Invalid metadata value, name argument was given multiple times")
		}
		name, named = value, true
	}
	if !named {
		return "", "", resp.Errorf("ERR Library name was not given")
	}
	if !validName(name) {
		return "", "", errName
	}
	if engine := words[0][len(shebang):]; !strings.EqualFold(engine, "lua") {
		return "", "", resp.Errorf("ERR Engine '%s' not found", engine)
	}
	return name, code, nil
}

var errName = resp.Errorf("ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long")

// validName reports whether name is a valid library or function name.
func validName(name string) bool {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' {
			return false
		}
	}
	return name != ""
}
