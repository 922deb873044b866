package config

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/command"
)

// masterValue implements "replicaof host port" and "replicaof no one".
type masterValue struct{ p *Endpoint }

func masterAddr(p *Endpoint) value { return masterValue{p} }

func (v masterValue) set(args []string) error {
	if len(args) == 1 && args[0] == "" { // CONFIG GET shows "no one" as ""
		args = []string{"no", "one"}
	}
	if len(args) != 2 {
		return errArgCount
	}
	if strings.EqualFold(args[0], "no") && strings.EqualFold(args[1], "one") {
		*v.p = Endpoint{}
		return nil
	}
	port, err := strconv.ParseUint(args[1], 10, 16)
	if err != nil {
		return valueError("Invalid master port")
	}
	*v.p = Endpoint{Host: args[0], Port: int(port)}
	return nil
}

func (v masterValue) String() string {
	if v.p.IsZero() {
		return ""
	}
	return v.p.Host + " " + strconv.Itoa(v.p.Port)
}

func (v masterValue) snapshot() func() { return snapshotPointer(v.p) }

func (v masterValue) lines() []string {
	if v.p.IsZero() {
		return nil
	}
	return []string{conf.QuoteIfNeeded(v.p.Host) + " " + strconv.Itoa(v.p.Port)}
}

// directoryValue implements "dir path". The path is stored as an absolute path.
type directoryValue struct{ p *string }

func directory(p *string) value {
	*p, _ = os.Getwd() // "" on failure, until a dir line sets it
	return directoryValue{p}
}

func (v directoryValue) set(args []string) error {
	path := args[0]
	if path == "" {
		return errno.Error(syscall.ENOENT)
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(*v.p, path)
	}
	path = filepath.Clean(path)
	st, err := os.Stat(path)
	if err == nil && !st.IsDir() {
		err = syscall.ENOTDIR
	}
	if err != nil {
		return errno.Error(err)
	}
	*v.p = path
	return nil
}

func (v directoryValue) String() string   { return *v.p }
func (v directoryValue) snapshot() func() { return snapshotPointer(v.p) }
func (v directoryValue) lines() []string  { return []string{conf.Quote(*v.p)} }

// shutdownValue holds "default" or any combination of save, nosave, now, force, safe and failover.
type shutdownValue struct{ p *ShutdownOn }

func shutdownOptions(p *ShutdownOn) value { return shutdownValue{p} }

func shutdownNames() []enumName[ShutdownOn] {
	return []enumName[ShutdownOn]{{"default", 0}, {"save", ShutdownSave},
		{"nosave", ShutdownNoSave}, {"now", ShutdownNow}, {"force", ShutdownForce},
		{"safe", ShutdownSafe}, {"failover", ShutdownFailover}}
}

func (v shutdownValue) set(args []string) error {
	var flags ShutdownOn
	if len(args) == 0 {
		return notOneOf(shutdownNames())
	}
	for _, a := range args {
		var one ShutdownOn
		if (enumValue[ShutdownOn]{&one, shutdownNames()}).set([]string{a}) != nil {
			return notOneOf(shutdownNames())
		}
		flags |= one
	}
	if flags&ShutdownSave != 0 && flags&ShutdownNoSave != 0 {
		return valueError("shutdown options SAVE and NOSAVE can't be used simultaneously")
	}
	*v.p = flags
	return nil
}

func (v shutdownValue) String() string {
	var out []string
	for _, n := range shutdownNames()[1:] {
		if *v.p&n.v != 0 {
			out = append(out, n.name)
		}
	}
	if out == nil {
		return "default"
	}
	return strings.Join(out, " ")
}

func (v shutdownValue) snapshot() func() { return snapshotPointer(v.p) }
func (v shutdownValue) lines() []string  { return []string{v.String()} }

// eventsValue implements the flag letters of notify-keyspace-events.
type eventsValue struct{ p *command.Class }

func eventClasses(p *command.Class) value { return eventsValue{p} }

// eventLetters returns the event classes covered by the alias A and the remaining ones, in Redis's
// order.
func eventLetters() (inA, others []eventLetter) {
	return []eventLetter{
		{'g', command.Generic}, {'$', command.String}, {'l', command.List}, {'s', command.Set},
		{'h', command.Hash}, {'z', command.ZSet}, {'x', command.Expired},
		{'e', command.Evicted}, {'t', command.Stream}, {'d', command.ModuleEvent}, {'a', command.Array},
	}, []eventLetter{
		{'n', command.NewKey}, {'o', command.Overwritten}, {'c', command.TypeChanged},
		{'K', command.Keyspace}, {'E', command.Keyevent},
		{'m', command.KeyMiss}, {'S', command.Subkeyspace}, {'T', command.Subkeyevent},
		{'I', command.SubkeyspaceItem}, {'V', command.SubkeyspaceEvent},
	}
}

type eventLetter struct {
	letter byte
	class  command.Class
}

func (v eventsValue) set(args []string) error {
	inA, others := eventLetters()
	var classes command.Class
	for i := range len(args[0]) {
		one := command.Class(0)
		for _, l := range slices.Concat(inA, others) {
			if args[0][i] == l.letter || args[0][i] == 'A' && l.class&classesOf(inA) != 0 {
				one |= l.class
			}
		}
		if one == 0 {
			return valueError("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")
		}
		classes |= one
	}
	*v.p = classes
	return nil
}

func classesOf(letters []eventLetter) command.Class {
	var c command.Class
	for _, l := range letters {
		c |= l.class
	}
	return c
}

// String omits n, o and c when A is present, as Redis does.
func (v eventsValue) String() string {
	letters := v.letters()
	if strings.HasPrefix(letters, "A") {
		return "A" + strings.TrimLeft(letters[1:], "noc")
	}
	return letters
}

func (v eventsValue) letters() string {
	inA, others := eventLetters()
	letters := slices.Concat(inA, others)
	var b strings.Builder
	if all := classesOf(inA); *v.p&all == all {
		b.WriteByte('A')
		letters = others
	}
	for _, l := range letters {
		if *v.p&l.class != 0 {
			b.WriteByte(l.letter)
		}
	}
	return b.String()
}

func (v eventsValue) snapshot() func() { return snapshotPointer(v.p) }
func (v eventsValue) lines() []string  { return []string{conf.Quote(v.letters())} }

// hostName returns a string value restricted to letters, digits, hyphens and dots.
func hostName(p *string) value {
	return textValue{p: p, opt: true, valid: func(s string) error {
		for i := range len(s) {
			c := s[i] | 0x20
			if c >= 'a' && c <= 'z' || s[i] >= '0' && s[i] <= '9' || s[i] == '-' || s[i] == '.' {
				continue
			}
			return valueError("Hostnames may only contain alphanumeric characters, " +
				"hyphens or dots")
		}
		return nil
	}}
}

// maxNodeNameLen is the longest node name, in bytes, that other nodes accept.
const maxNodeNameLen = 255

// nodeName returns a string value that is safe to embed in logs and comma-separated lists.
func nodeName(p *string) value {
	return textValue{p: p, opt: true, valid: func(s string) error {
		for _, c := range []byte(s) {
			if c <= ' ' || c > '~' || strings.IndexByte("!\"#$%&'()*+,:;<=>?@[\\]^`{|}~", c) >= 0 {
				return valueError("Announced human node name contained invalid character")
			}
		}
		if len(s) > maxNodeNameLen {
			return valueError("A node name must not exceed 255 bytes")
		}
		return nil
	}}
}

// ExpandTitle substitutes the variables in a proc-title-template; "{{" is an escaped "{". ok is false
// if a variable is unknown.
func ExpandTitle(template string, values map[string]string) (title string, ok bool) {
	var b strings.Builder
	for {
		text, rest, open := strings.Cut(template, "{")
		b.WriteString(text)
		if !open {
			return strings.Trim(b.String(), " "), true
		}
		if rest, open = strings.CutPrefix(rest, "{"); open {
			b.WriteByte('{')
			template = rest
			continue
		}
		name, rest, closed := strings.Cut(rest, "}")
		value, known := values[name]
		if !closed || !known {
			return "", false
		}
		b.WriteString(value)
		template = rest
	}
}

// validTitle checks that a proc-title-template uses only known variables and expands to a non-empty
// title for a plain standalone server.
func (c *Config) validTitle(s string) error {
	title, ok := ExpandTitle(s, map[string]string{"title": "", "listen-addr": "*:6379", "server-mode": "",
		"port": "6379", "tls-port": "0", "unixsocket": c.UnixSocket, "config-file": c.file})
	if !ok || title == "" {
		return valueError("template format is invalid or contains unknown variables")
	}
	return nil
}
