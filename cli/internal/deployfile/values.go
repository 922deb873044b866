package deployfile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// This file validates and compares the values of settings and users.

func isSecret(name string) bool { return desired.Shown(name, "value") == desired.Hidden }

// settingNames returns the settings that are worth suggesting.
func settingNames() []string {
	names := desired.MasterOptionNames()
	for _, d := range config.Directives() {
		if !d.Hidden && !d.Inert && desired.Manageable(d.Name) && !isSecret(d.Name) && !bundle.IsReserved(d.Name) {
			names = append(names, d.Name)
		}
	}
	return names
}

// CheckSetting returns an error unless the file may give a setting this value. name is canonical. It accepts
// any value of a sentinel option.
func CheckSetting(name, value string) error {
	if desired.IsMasterOption(name) {
		return nil
	}
	if err := checkAllowed(name, value); err != nil {
		return err
	}
	_, err := load(name, value)
	return err
}

// checkAllowed is like CheckSetting for a value that a server has accepted.
func checkAllowed(name, value string) error {
	switch _, known := directives()[name]; {
	case isSecret(name):
		return fmt.Errorf("%s is a secret, which does not belong in this file; the deployment directory has the passwords", name)
	case !known && len(config.New().Get(name)) == 0:
		return unknown("setting", name, settingNames(), "vedette config get '*' lists the settings")
	case bundle.IsReserved(name):
		return fmt.Errorf("%s cannot be given as a setting, because Vedette derives it from the other keys", name)
	case !desired.Manageable(name):
		return fmt.Errorf("%s cannot be set on all servers together; use CONFIG SET on each", name)
	case name == "maxmemory" && strings.HasPrefix(value, "auto"):
		return errors.New("omit maxmemory to have it derived from the hosts' memory")
	}
	return nil
}

// load returns a setting as CONFIG GET shows it, after a configuration line for each of values.
func load(name string, values ...string) (string, error) {
	var text string
	for _, value := range values {
		text += name + " " + conf.QuoteIfNeeded(value) + "\n"
	}
	directives, err := conf.Parse("", text)
	if err != nil {
		return "", err
	}
	c, err := config.Load("", directives)
	if bad, ok := errors.AsType[*conf.Error](err); ok {
		err = bad.Err
	}
	if err != nil {
		return "", fmt.Errorf("%s cannot be %q: %w", name, values[len(values)-1], err)
	}
	for _, pair := range c.Get(name) {
		return pair.Value, nil
	}
	return "", nil
}

// Default returns the value of a data server's setting without any configuration.
func Default(name string) string { return directives()[name].value }

// IsImmutable reports whether a data server reads a setting only when it starts.
func IsImmutable(name string) bool { return directives()[name].immutable }

type directive struct {
	value     string
	immutable bool
}

var directives = sync.OnceValue(func() map[string]directive {
	table, defaults := map[string]directive{}, config.New()
	for _, d := range config.Directives() {
		for _, pair := range defaults.Get(d.Name) {
			table[d.Name] = directive{pair.Value, d.Immutable}
		}
	}
	return table
})

// Satisfies reports whether giving an item the value from the file would leave its live value unchanged.
func Satisfies(item desired.Item, live, value string) bool {
	switch {
	case item.Kind == desired.KindUser:
		return live == RulesOf(desired.User{}.With(UserRules(value)...))
	case strings.HasSuffix(item.Name, "-zones"):
		return slices.Equal(strings.Fields(strings.ReplaceAll(live, ",", " ")), strings.Fields(strings.ReplaceAll(value, ",", " ")))
	case desired.IsMasterOption(item.Name):
		n, err := strconv.Atoi(value)
		return strings.EqualFold(live, value) || err == nil && live == strconv.Itoa(n)
	}
	before := live // a value may name only some classes of clients
	if item.Name == "save" {
		before = "" // its lines accumulate
	}
	after, err := load(item.Name, before, value)
	return live == value || err == nil && after == live
}

// CheckUser returns an error unless the file may describe a user. Its errors quote no rule.
func CheckUser(name string, rules []string) error {
	isPassword := func(rule string) bool {
		rule = strings.ToLower(rule)
		return strings.ContainsAny(rule[:1], "><#!") || strings.HasPrefix(rule, "pass") || slices.Contains([]string{"nopass", "resetpass", "reset"}, rule)
	}
	switch {
	case name != desired.DefaultUser && slices.ContainsFunc(reference.ServerUsers(), func(u reference.User) bool { return u.Name == name }):
		return fmt.Errorf("the user %s belongs to Vedette; choose another name", name)
	case len(rules) == 0:
		return fmt.Errorf(`the user %s needs rules, such as "+@read ~*"`, name)
	case slices.ContainsFunc(rules, isPassword):
		return fmt.Errorf("the rules of %s concern passwords, which do not belong in this file; vedette apply generates one, and vedette rotate-password changes it", name)
	}
	return bundle.CheckClientName(name)
}

// UserRules returns the arguments of ACL SETUSER that give a user exactly the file's rules, and keep its passwords.
func UserRules(rules string) []string {
	return strings.Fields("on resetkeys resetchannels nocommands clearselectors " + rules)
}

// RulesOf returns a user's rules as the file would have them.
func RulesOf(u desired.User) string {
	rules := u.Permissions()
	if !u.Enabled {
		rules = slices.Insert(rules, 0, "off")
	}
	return strings.Join(rules, " ")
}
