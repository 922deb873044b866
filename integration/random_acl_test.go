package integration

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// userPrefix matches the start of NOPERM and ACL DRYRUN messages. Redis 7.0 omits the user name there.
var userPrefix = regexp.MustCompile(`^(User \S+|This user) has`)

// TestRandomUsers applies random ACL rules in Vedette and Redis and compares ACL DRYRUN for random
// commands.
func TestRandomUsers(t *testing.T) {
	t.Parallel()
	seed := testSeed(t)
	g := &generator{r: rand.New(rand.NewPCG(seed, 0))}
	w := newServerPair(t, startVedette(t), startRedis(t), "2")
	setup := w.conn("1")
	_, categories := w.do(setup, "ACL", "CAT")
	u := userRules{generator: g, categories: append(categories.strings(), "all", "nosuch")}
	for _, c := range categories.strings() {
		_, commands := w.do(setup, "ACL", "CAT", c)
		u.commands = append(u.commands, commands.strings()...)
	}
	slices.Sort(u.commands) // Redis's order varies between runs, which would defeat the seed
	// Skip the commands that changed since Redis 7.0, and PFMERGE, whose destination key Redis
	// overlooks.
	u.commands = slices.DeleteFunc(u.commands, func(c string) bool {
		return slices.Contains([]string{"zrank", "zrevrank", "command|getkeys", "command|getkeysandflags", "pfmerge"}, c)
	})
	var last []string
	for range 4000 {
		user := g.pick("u1", "u2", "u3")
		args := []string{"ACL", "SETUSER", user}
		switch g.r.IntN(4) {
		case 0:
			for range g.r.IntN(5) {
				args = append(args, u.rule(true))
			}
		case 1:
			args[1] = "GETUSER"
		default:
			args[1] = "DRYRUN"
			args = append(args, u.command()...)
		}
		a, b := w.do(setup, args...)
		same := a.kind == b.kind && userPrefix.ReplaceAllString(a.text, "") == userPrefix.ReplaceAllString(b.text, "")
		for _, field := range []string{"passwords", "keys", "channels"} { // the other fields changed format after 7.0
			same = same && pairs(a)[field] == pairs(b)[field]
		}
		if !same {
			t.Fatalf("%q after %q\n  vedette %.500q\n  redis   %.500q", args, last, a.raw, b.raw)
		}
		if args[1] == "SETUSER" {
			last = args
		}
	}
}

// userRules generates random ACL rules and commands to check against them.
type userRules struct {
	*generator
	categories, commands []string
}

func (u userRules) rule(selectors bool) string {
	pattern := u.pick("*", "a*", "a1", "[a-c]?", "", "b c")
	switch u.r.IntN(8) {
	case 0, 1:
		return u.pick("+", "-") + u.pick(u.commands...) + u.pick("", "", "", "", "|x")
	case 2, 3:
		return u.pick("+", "-") + "@" + u.pick(u.categories...)
	case 4:
		return u.pick("~", "%R~", "%W~", "%RW~", "%r~", "%X~", "%~", "&") + pattern
	case 5:
		return u.pick(">a", "<a", ">b", "<b", "#abc", "!"+strings.Repeat("a", 64), "#"+strings.Repeat("a", 64), "foo", "", "+", "+@")
	case 6:
		if selectors {
			return "(" + u.rule(false) + u.pick("", " ~a*", " +@all %R~*") + ")" // always closed: Redis drops an unclosed selector followed by another
		}
	}
	return u.pick("on", "OFF", "nopass", "resetpass", "allkeys", "resetkeys", "allchannels", "resetchannels",
		"allcommands", "nocommands", "clearselectors", "reset", "skip-sanitize-payload")
}

func (u userRules) command() []string {
	args := strings.Split(u.pick(u.commands...), "|")
	for range u.r.IntN(7) {
		args = append(args, u.pick("a1", "a2", "b1", "c", "1", "2", "0", "STORE", "GET", "KEYS", "STREAMS", "BY", "x"))
	}
	return args
}
