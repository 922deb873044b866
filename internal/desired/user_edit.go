package desired

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/ordered"
)

// userEditor applies ACL rules to a user, each in constant time.
type userEditor struct {
	enabled, noPass, external bool
	hashes, keys, channels    ruleSet
	commands                  ordered.Map[string, string] // the rules, by command or category
	selectors, other          ruleSet
	ineffective               ineffectiveRules
}

type ruleSet = ordered.Map[string, struct{}]

// ineffectiveRules lists the rules that ACL SETUSER would reject because of what the user already has. No
// server sees them, since servers are sent only the resulting user.
type ineffectiveRules struct {
	absentHashes []string // passwords that were to be removed
	patterns     []string // patterns that follow ~* or &*
}

// edit is like With, and also returns the rules that had no effect.
func (u User) edit(rules []string) (User, ineffectiveRules) {
	e := userEditor{enabled: u.Enabled, noPass: u.NoPass, external: u.External}
	for _, hash := range u.Hashes {
		e.hashes.Set(hash, struct{}{})
	}
	for _, rule := range u.Permissions() {
		e.apply(rule)
	}
	e.ineffective = ineffectiveRules{}
	for len(rules) > 0 {
		n := 1
		for strings.HasPrefix(rules[0], "(") && !strings.HasSuffix(rules[n-1], ")") && n < len(rules) {
			n++ // a selector may span several arguments
		}
		e.apply(strings.Join(rules[:n], " "))
		rules = rules[n:]
	}
	return e.user(), e.ineffective
}

func (e *userEditor) user() User {
	sorted := func(s *ruleSet) []string { return slices.Sorted(slices.Values(s.Keys())) }
	u := User{Enabled: e.enabled, NoPass: e.noPass, External: e.external, Hashes: sorted(&e.hashes), Keys: sorted(&e.keys),
		Channels: sorted(&e.channels), Other: slices.Concat(e.other.Keys(), e.selectors.Keys())}
	for _, rule := range e.commands.All() {
		u.Commands = append(u.Commands, rule)
	}
	return u
}

func (e *userEditor) apply(rule string) {
	switch lower := strings.ToLower(rule); lower {
	case "":
	case "reset":
		*e = userEditor{ineffective: e.ineffective}
	case "on", "off":
		e.enabled = lower == "on"
	case "nopass", "resetpass":
		e.noPass, e.hashes, e.external = lower == "nopass", ruleSet{}, false
	case "allkeys", "~*":
		e.keys = ruleSet{}
		e.keys.Set("~*", struct{}{})
	case "resetkeys":
		e.keys = ruleSet{}
	case "allchannels", "&*":
		e.channels = ruleSet{}
		e.channels.Set("&*", struct{}{})
	case "resetchannels":
		e.channels = ruleSet{}
	case "allcommands", "+@all":
		e.commands = ordered.Map[string, string]{}
		e.commands.Set("@all", "+@all")
	case "nocommands", "-@all":
		e.commands = ordered.Map[string, string]{}
	case "clearselectors":
		e.selectors = ruleSet{}
	case "sanitize-payload":
		e.removeOther("skip-sanitize-payload")
	case "alldbs":
		e.removeOther("db=")
		e.removeOther("resetdbs")
	default:
		e.applyArgument(rule)
	}
}

// applyArgument applies a rule that has a prefix and an argument.
func (e *userEditor) applyArgument(rule string) {
	switch arg := rule[1:]; rule[0] {
	case '>':
		e.applyArgument("#" + Hash(arg))
	case '<':
		e.applyArgument("!" + Hash(arg))
	case '#':
		e.noPass = false
		e.hashes.Set(arg, struct{}{})
	case '!':
		if !e.hashes.Delete(arg) {
			e.ineffective.absentHashes = append(e.ineffective.absentHashes, arg)
		}
	case '~', '%':
		e.addPattern(&e.keys, "~*", rule)
	case '&':
		e.addPattern(&e.channels, "&*", rule)
	case '+', '-':
		target := strings.ToLower(arg)
		e.commands.Delete(target)
		e.commands.Set(target, rule[:1]+target)
	case '(':
		moveToEnd(&e.selectors, rule)
	default:
		if strings.HasPrefix(rule, "passfile=") || strings.HasPrefix(rule, "passenv=") {
			e.noPass, e.external = false, true
		} else {
			moveToEnd(&e.other, rule)
		}
	}
}

func (e *userEditor) addPattern(patterns *ruleSet, all, rule string) {
	if patterns.Has(all) {
		e.ineffective.patterns = append(e.ineffective.patterns, rule)
		return
	}
	patterns.Set(rule, struct{}{})
}

func (e *userEditor) removeOther(prefix string) {
	for rule := range e.other.All() {
		if strings.HasPrefix(strings.ToLower(rule), prefix) {
			e.other.Delete(rule)
		}
	}
}

func moveToEnd(s *ruleSet, rule string) {
	s.Delete(rule)
	s.Set(rule, struct{}{})
}
