package importer

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const referenceDefault = "default on >own ~* &* +@all -@admin +role"

func randomRules(r *rand.Rand, choices string) (rules []string) {
	words := strings.Split(choices, ",")
	for range 1 + r.IntN(6) {
		rules = append(rules, words[r.IntN(len(words))])
	}
	return rules
}

// Redis itself says what each generated user may run. The translated user may run the same commands, and a newer
// command only with its older counterpart.
func TestTranslatedUsersAgreeWithRedis(t *testing.T) {
	c, err := dial(t.Context(), redistest.Start(t, "--rename-command", "FLUSHALL", "", "--rename-command", "KEYS", "secret"), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f, _ := c.info()
	counterparts := map[string]string{"hgetdel": "hdel k f", "hsetex": "hset k f v", "delex": "del k", "xdelex": "xdel k 1", "dataset|commit": "flushall", "ft.search": "hget k f"}
	r := rand.New(rand.NewPCG(1, 2))
	for range 60 {
		rules := randomRules(r, "+@all,+@all,+@read,+@write,-@write,-@read,+@hash,+@stream,-@dangerous,-@admin,-hdel,-hset,-del,-xdel,-hget,+config|get,(~* +@all -hdel)")
		args := []any{"ACL", "SETUSER", "u", "reset", "on", "~*"}
		for _, rule := range rules {
			args = append(args, rule)
		}
		if err := c.all(args); err != nil {
			t.Fatal(err)
		}
		both, err := readSides(t.Context(), shards{{conn: c, fields: f}}, c)
		if err != nil {
			t.Fatal(err)
		}
		u := preview(both.source.Users["u"])
		allowed := func(line string) bool {
			args := []any{"ACL", "DRYRUN", "u"}
			for word := range strings.FieldsSeq(strings.Replace(line, "|", " ", 1)) {
				args = append(args, word)
			}
			v, _ := c.do(args...)
			return v.Text() == "OK"
		}
		for _, line := range []string{"flushall", "flushdb", "keys *", "get k", "set k v", "hdel k f", "config|get x", "client|list", "xinfo|groups k", "ping"} {
			if got := u.MayRun(strings.Fields(line)[0]); got != allowed(line) {
				t.Errorf("%q: %s is allowed on the target: %v", rules, line, got)
			}
		}
		for newer, older := range counterparts {
			if u.MayRun(newer) && !allowed(older) {
				t.Errorf("%q: %s is allowed, although %s was not", rules, newer, older)
			}
		}
	}
}

func TestCommonUsersNeedNoTranslation(t *testing.T) {
	c, err := dial(t.Context(), redistest.Start(t), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	f, _ := c.info()
	table, listed, err := readCommandTable(shard{conn: c, fields: f})
	if err != nil || !listed {
		t.Fatal(listed, err)
	}
	for _, rules := range []string{"+@all", "+@read -@admin", "+@all -@dangerous", "+@all -@admin +role", "+get +set"} {
		if denied := table.denials(strings.Fields(rules)); denied != nil {
			t.Errorf("%s: %q", rules, denied)
		}
	}
	if u := newCommandTable(fields{"redis_version": "6.0.9"}, nil).translate(desired.User{}); !slices.Equal(u.Channels, []string{"&*"}) {
		t.Errorf("a user of Redis 6.0 has the channels %q", u.Channels)
	}
}

// No sequence of imports gives a password a request that the source denies it, unless the cutover is refused.
func TestImportsNeverWidenAccess(t *testing.T) {
	const choices = "~*,~*,~a*,%R~*,%W~a*,&*,&a*,+@all,+@all,+@read,+set,-flushall,-@admin,+select|a,db=0,(~b* +set)"
	r, imported := rand.New(rand.NewPCG(3, 4)), 0
	generate := func(password string) users {
		u := desired.User{}.With("on", ">"+password).With(randomRules(r, choices)...)
		return users{"default": u, "app": u}
	}
	for range 1000 {
		source, target := generate("first"), generate("own")
		delete(target, "app")
		b := newUserBaseline(source, target)
		apply := func(changes []desired.Change, password string) {
			for _, c := range changes {
				target[c.User] = target[c.User].With(c.Rules...)
			}
			for name, u := range target {
				if u.Accepts(password) && allowsMore(preview(u), preview(source[name])) {
					t.Fatalf("%s has %q on the source, and %q on the target", name, source[name].Permissions(), u.Permissions())
				}
			}
		}
		if apply(UserBaseline{}.reimports(source, target), "first"); target["default"].Accepts("first") {
			imported++
		} else if fixed := target["default"].With(strings.Fields(strings.ReplaceAll(restrictDefault(source["default"], target["default"]), "'", ""))[4:]...); exceeds(fixed, source["default"]) {
			t.Fatalf("the remedy for %q leaves %q", source["default"].Permissions(), fixed.Permissions())
		}
		password := []string{"first", "second"}[r.IntN(2)]
		if source = generate(password); r.IntN(4) == 0 {
			source["app"] = source["app"].With("nopass")
		}
		if b.widenedDefault(source["default"], target["default"]) == "" {
			apply(b.reimports(source, target), password)
		}
	}
	if imported < 50 {
		t.Errorf("only %d passwords of the default user were imported", imported)
	}
}

func allowsMore(u, limit *acl.User) bool {
	for _, command := range []string{"get", "set", "flushall", "publish", "select", "config|set"} {
		for i, object := range [][]byte{[]byte("a"), []byte("a"), []byte("b"), []byte("b")} {
			r := acl.Request{ID: frontend.RoleServer.ACL().ID(command), Args: [][]byte{nil, object}, Databases: [2]acl.Database{{Index: i % 2}}, NumDatabases: 1}
			switch command {
			case "get", "set":
				r.Keys = []acl.Key{{Name: object, Read: command == "get", Write: command == "set"}}
			case "publish":
				r.Channels = []acl.Channel{{Name: object}}
			}
			if u.Check(&r).Reason == acl.Allowed && limit.Check(&r).Reason != acl.Allowed {
				return true
			}
		}
	}
	return false
}

func TestRestrictedDefaultIsABlocker(t *testing.T) {
	for rules, remedy := range map[string][]string{"~* &* +@all": nil, "~* &* +@all -flushall": {"default on '-flushall'"}, "~cache:* +@read": {"resetkeys"}} {
		var v Survey
		v.offerUsers(sides{source: &desired.Server{Users: usersOf("default on >p " + rules)}, target: &desired.Server{Users: usersOf(referenceDefault)}})
		var got []string
		for _, f := range v.userFindings {
			got = append(got, f.Detail)
		}
		if wantLines(t, got, remedy...); len(v.Users) != 1-len(remedy) {
			t.Errorf("%s: imports %v", rules, v.Users)
		}
	}
}

func TestUsersMustAgreeAcrossShards(t *testing.T) {
	all := usersOf("same on >p ~* +get, absent on >p, narrower on >p ~* +get, other on >p")
	wantLines(t, intersect(all, usersOf("same on >p ~* +get, narrower on >p ~a +get, other on >q")), "absent", "narrower", "other")
	if changes := (UserBaseline{}).reimports(all, users{}); len(changes) != 1 {
		t.Errorf("imports %v", changes)
	}
}
