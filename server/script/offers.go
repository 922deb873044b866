package script

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/lua"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Command is the command under whose name a function can be called, too.
type Command struct {
	Name  string // family.command, in any case
	Arity int    // as COMMAND INFO shows it: with the name, and -n is at least n
	// Where the keys are among the words, counted from the name: see COMMAND INFO. FirstKey 0: there
	// are none.
	FirstKey, LastKey, KeyStep int
	Categories                 []string // of ACL rules, besides those that follow from the flags
}

// Offered lists the functions that have a command, sorted by library and name.
func (e *Engine) Offered() []*Function {
	return slices.SortedFunc(maps.Values(e.libraries.commands), func(a, b *Function) int {
		return cmp.Or(strings.Compare(a.library.Name, b.library.Name), strings.Compare(a.Name, b.Name))
	})
}

// Library returns the name of the function's library.
func (f *Function) Library() string { return f.library.Name }

// setCommand reads what a function says of its command.
func (f *Function) setCommand(t *lua.Table) (problem string) {
	if t == nil {
		return "command argument given to redis.register_function must be a table"
	}
	cmd := &Command{KeyStep: 1, LastKey: noNumber}
	each(t, func(k, v lua.Value) {
		key, _ := k.Str()
		ok := true
		switch key {
		case "name":
			cmd.Name, ok = v.Str()
		case "arity":
			cmd.Arity, ok = whole(v)
		case "first_key":
			cmd.FirstKey, ok = whole(v)
		case "last_key":
			cmd.LastKey, ok = whole(v)
		case "key_step":
			cmd.KeyStep, ok = whole(v)
		case "categories":
			cmd.Categories, ok = strs(v.Table())
		default:
			ok = false
		}
		if !ok && problem == "" {
			problem = "the field " + key + " of a command is unknown, or of another type"
		}
	})
	if cmd.LastKey == noNumber {
		cmd.LastKey = cmd.FirstKey
	}
	switch {
	case problem != "":
	case cmd.Name == "" || cmd.Arity == 0:
		problem = "a command needs a name and an arity"
	case cmd.LastKey >= 0 && cmd.LastKey < cmd.FirstKey:
		problem = "the last key of a command comes before the first"
	}
	f.Command = cmd
	return problem
}

// noNumber stands for a number that was not given.
const noNumber = 1 << 30

func whole(v lua.Value) (int, bool) {
	f, ok := v.Float()
	return int(f), ok && f == float64(int(f)) && f > -noNumber && f < noNumber
}

func strs(t *lua.Table) (all []string, ok bool) {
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

// commandKey is the name by which a function's command is found; "" if it has none.
func (f *Function) commandKey() string {
	if f.Command == nil {
		return ""
	}
	return strings.ToLower(f.Command.Name)
}

// admit asks the server whether a function's command can be offered.
func (e *Engine) admit(f *Function) error {
	if f.Command == nil || e.Admit == nil {
		return nil
	}
	return e.Admit(f)
}

func errCommandTaken(f *Function) error {
	return resp.Errorf("ERR Command '%s' already exists", f.Command.Name)
}
