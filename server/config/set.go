package config

import (
	"errors"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Pair is the name of a directive and a value.
type Pair struct{ Name, Value string }

// Get implements CONFIG GET. It returns the directives and aliases that match any of the patterns,
// sorted by name and without duplicates. An exact name is echoed in the caller's letter case. Hidden
// directives match only by exact name.
func (c *Config) Get(patterns ...string) []Pair {
	return c.get(patterns, func(*directive) bool { return true })
}

func (c *Config) get(patterns []string, visible func(*directive) bool) []Pair {
	var out []Pair
	for i := range c.table {
		d := &c.table[i]
		for _, name := range []string{d.name, d.alias} {
			if as := d.matches(name, patterns); name != "" && as != "" && visible(d) {
				out = append(out, Pair{as, d.v.String()})
			}
		}
	}
	for _, p := range patterns {
		if name, alias := newerAliases()[strings.ToLower(p)]; alias && visible(c.byName[name]) {
			out = append(out, Pair{p, c.byName[name].v.String()})
		}
	}
	slices.SortFunc(out, func(a, b Pair) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// matches returns the spelling of name to use in the reply, or "" if no pattern matches.
func (d *directive) matches(name string, patterns []string) string {
	for _, p := range patterns {
		if strings.EqualFold(name, p) {
			return p
		}
		if d.flags&hidden == 0 && glob.MatchFold(p, name) {
			return name
		}
	}
	return ""
}

// Secret reports whether a directive's value must be redacted in logs.
func (c *Config) Secret(name string) bool {
	d := c.byName[strings.ToLower(name)]
	return d != nil && d.flags&sensitive != 0
}

// SetContext is what CONFIG SET needs to know about its caller.
type SetContext struct {
	Loading bool // the dataset is being loaded
	Local   bool // the client is on loopback or a Unix socket
}

// Set implements CONFIG SET atomically. It stores the new values, then runs the hook of each changed
// directive once. If a hook fails, all values are rolled back and the hooks that already ran are run
// again. Errors use Redis's wording.
func (c *Config) Set(pairs []Pair, caller SetContext) error {
	rows, err := c.resolveSettable(pairs, caller)
	if err != nil {
		return err
	}
	var undo []func()
	rollback := func() {
		for _, u := range slices.Backward(undo) {
			u()
		}
	}
	var pending []pendingHook
	for i, d := range rows {
		undo = append(undo, d.v.snapshot())
		changed, err := d.change(pairs[i].Value)
		if err != nil {
			rollback()
			return setFailed(pairs[i].Name, err)
		}
		if h := c.hooks[d.name]; changed && h != nil && !isPending(pending, h) {
			pending = append(pending, pendingHook{h, pairs[i].Name})
		}
	}
	for i, h := range pending {
		if err := h.apply(); err != nil {
			rollback()
			for _, ran := range pending[:i+1] {
				// Errors are ignored: the restored values were in effect a moment ago.
				_ = ran.apply()
			}
			return setFailed(h.arg, err)
		}
	}
	return nil
}

// pendingHook is a hook to run, with the argument that triggered it.
type pendingHook struct {
	*hook
	arg string
}

func isPending(pending []pendingHook, h *hook) bool {
	return slices.ContainsFunc(pending, func(d pendingHook) bool { return d.hook == h })
}

func setFailed(name string, err error) error {
	return resp.Errorf("ERR CONFIG SET failed (possibly related to argument '%s') - %s", name, err)
}

// resolveSettable looks up the directives and rejects those that the caller may not set. It does not
// validate values.
func (c *Config) resolveSettable(pairs []Pair, caller SetContext) ([]*directive, error) {
	rows := make([]*directive, len(pairs))
	var refused error
	for i, p := range pairs {
		name := strings.ToLower(p.Name)
		d := c.byName[name]
		switch {
		case d == nil && refused == nil:
			return nil, resp.Errorf(
				"ERR Unknown option or number of arguments for CONFIG SET - '%s'", p.Name)
		case d == nil:
			continue
		}
		rows[i] = d
		if refused != nil {
			continue
		}
		if reason := c.rejectReason(d, caller, pairs[:i], name); reason != "" {
			refused = setFailed(p.Name, errors.New(reason))
		} else if d.flags&denyLoading != 0 && caller.Loading {
			refused = resp.ErrLoading
		}
	}
	return rows, refused
}

// rejectReason returns why the named directive may not be set, or "" if it may.
func (c *Config) rejectReason(d *directive, caller SetContext, before []Pair, name string) string {
	switch {
	case d.flags&immutable != 0:
		return "can't set immutable config"
	case d.flags&protected != 0 && !c.EnableProtectedConfigs.Allowed(caller.Local):
		return "can't set protected config"
	case slices.ContainsFunc(before, func(p Pair) bool { return strings.EqualFold(p.Name, name) }):
		return "duplicate parameter"
	}
	return c.externalPasswordHint(d)
}

// change stores a CONFIG SET value and reports whether it differs from the old one.
func (d *directive) change(val string) (bool, error) {
	args := []string{val}
	if d.flags&multiArg != 0 && val != "" {
		args = strings.Split(val, " ")
	}
	old := d.v.String()
	if err := d.v.set(args); err != nil {
		return false, err
	}
	if v, ok := d.v.(maxMemoryValue); ok && *v.auto > 0 {
		return false, errAutoAtRuntime // it would lift the limit
	}
	return d.v.String() != old, nil
}

type hook struct{ apply func() error }

// OnChange registers apply to be called when [Config.Set] changes one of the named directives, or rolls
// it back because a later hook failed. The client sees apply's error after "CONFIG SET failed (possibly
// related to argument 'x') - ". A hook registered for several names runs once per Set. OnChange panics
// on an unknown name or a second hook for the same name.
func (c *Config) OnChange(apply func() error, names ...string) {
	h := &hook{apply}
	for _, name := range names {
		if d := c.byName[name]; d == nil || d.name != name {
			panic("config: hook for unknown directive " + name)
		}
		if c.hooks[name] != nil {
			panic("config: two hooks for directive " + name)
		}
		c.hooks[name] = h
	}
}
