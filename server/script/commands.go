package script

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Command describes a top-level command that invokes a function, as an alternative to FCALL.
type Command struct {
	Name  string // family.command, case-insensitive
	Arity int    // as in COMMAND INFO: includes the name, and -n means at least n
	// Key positions as in COMMAND INFO, where the command name is 0. FirstKey is 0 if there are no
	// keys.
	FirstKey, LastKey, KeyStep int
	Categories                 []string // ACL categories beyond those implied by the flags
}

// Offered returns the functions that register a command, sorted by library and name.
func (e *Engine) Offered() []*Function {
	return slices.SortedFunc(maps.Values(e.libraries.commands), func(a, b *Function) int {
		return cmp.Or(strings.Compare(a.library.Name, b.library.Name), strings.Compare(a.Name, b.Name))
	})
}

// Library returns the name of the function's library.
func (f *Function) Library() string { return f.library.Name }

// setCommand parses the `command` argument of redis.register_function.
func (f *Function) setCommand(t *lua.Table) (errMsg string) {
	if t == nil {
		return "command argument given to redis.register_function must be a table"
	}
	cmd := &Command{KeyStep: 1, LastKey: unsetInt}
	each(t, func(k, v lua.Value) {
		key, _ := k.Str()
		ok := true
		switch key {
		case "name":
			cmd.Name, ok = v.Str()
		case "arity":
			cmd.Arity, ok = toInt(v)
		case "first_key":
			cmd.FirstKey, ok = toInt(v)
		case "last_key":
			cmd.LastKey, ok = toInt(v)
		case "key_step":
			cmd.KeyStep, ok = toInt(v)
		case "categories":
			cmd.Categories, ok = toStrings(v.Table())
		default:
			ok = false
		}
		if !ok && errMsg == "" {
			errMsg = "the field " + key + " of a command is unknown or has the wrong type"
		}
	})
	if cmd.LastKey == unsetInt {
		cmd.LastKey = cmd.FirstKey
	}
	switch {
	case errMsg != "":
	case cmd.Name == "" || cmd.Arity == 0:
		errMsg = "a command needs a name and an arity"
	case cmd.LastKey >= 0 && cmd.LastKey < cmd.FirstKey:
		errMsg = "the last key of a command comes before the first"
	}
	f.Command = cmd
	return errMsg
}

// unsetInt marks a field that was not specified.
const unsetInt = 1 << 30

func toInt(v lua.Value) (int, bool) {
	f, ok := v.Float()
	return int(f), ok && f == float64(int(f)) && f > -unsetInt && f < unsetInt
}

func toStrings(t *lua.Table) (all []string, ok bool) {
	if t == nil {
		return nil, false
	}
	for i := 1; !t.GetInt(i).IsNil(); i++ {
		word, isText := t.GetInt(i).Str()
		if !isText {
			return nil, false
		}
		all = append(all, word)
	}
	return all, true
}

// commandKey returns the lower-case name of f's command, or "" if it has none.
func (f *Function) commandKey() string {
	if f.Command == nil {
		return ""
	}
	return strings.ToLower(f.Command.Name)
}

// admit asks the server whether f's command can be registered.
func (e *Engine) admit(f *Function) error {
	if f.Command == nil || e.Admit == nil {
		return nil
	}
	return e.Admit(f)
}

func errCommandTaken(f *Function) error {
	return resp.Errorf("ERR Command '%s' already exists", f.Command.Name)
}
