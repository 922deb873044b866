package desired

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

func parseUser(line string) (string, User) {
	listed := acl.ParseListed(line)
	return listed.Name, User{}.With(listed.Rules...)
}

// probes describes what a user may do, as seen through a few commands, keys and channels.
func probes(users *acl.Users, name string) (results []bool) {
	table, u := frontend.RoleServer.ACL(), users.Get(name)
	for _, password := range []string{"a", "b", "c"} {
		results = append(results, users.Authenticate(name, []byte(password)) != nil)
	}
	for _, command := range []string{"get", "set", "keys", "flushall", "config|get", "config|set", "publish"} {
		for _, object := range []string{"a1", "b1", "c1"} {
			r := acl.Request{ID: table.ID(command), Args: [][]byte{[]byte(command), []byte(object)}, Keys: []acl.Key{{Name: []byte(object), Read: command == "get", Write: command == "set"}}}
			if command == "publish" {
				r.Keys, r.Channels = nil, []acl.Channel{{Name: []byte(object)}}
			}
			results = append(results, u.Check(&r).Reason == acl.Allowed)
		}
	}
	return results
}

// For generated rules, a server that is sent Rules ends up with the same access as one that was sent the
// rules one by one, also if the user was read from ACL LIST in between.
func TestUserAgreesWithACLSetUser(t *testing.T) {
	words := append(strings.Fields("on off ON >a >b <a nopass resetpass ~a* ~b* %R~c* %W~a* allkeys resetkeys &a* &b* allchannels resetchannels "+
		"+get -get +GET +set -keys +@read -@dangerous +@all -@all allcommands nocommands +config -config -config|set +config|get +publish clearselectors reset"),
		"(+set ~c*)", `(+get "~b[1']")`, "#"+Hash("c"))
	r := rand.New(rand.NewPCG(3, 4))
	users := acl.New(frontend.RoleServer.ACL())
	for range 1000 {
		users.Delete("direct")
		_, _ = users.Set("direct", nil)
		var u User
		var sent []string
		for range r.IntN(12) {
			rule := words[r.IntN(len(words))]
			if _, err := users.Set("direct", []string{rule}); err != nil {
				continue
			}
			if u, sent = u.With(rule), append(sent, rule); r.IntN(8) == 0 {
				_, u = parseUser(users.List()[1])
			}
		}
		if _, err := users.Set("managed", u.Rules()); err != nil {
			t.Fatalf("%q became %q: %v", sent, u.Rules(), err)
		}
		if !slices.Equal(probes(users, "direct"), probes(users, "managed")) {
			t.Fatalf("%q became %q, which allows something else", sent, u.Rules())
		}
	}
}

func TestParseUserCostGrowsLinearly(t *testing.T) {
	growth.Linear(t, 800, func(n int) func() {
		var root, selector, selectors strings.Builder
		for i := range n {
			fmt.Fprintf(&root, " #%064d ~k%[1]d &c%[1]d +select|%[1]d", i)
			fmt.Fprintf(&selector, "~k%d ", i)
			fmt.Fprintf(&selectors, " (~k%d -@all)", i)
		}
		line := fmt.Sprintf("user u on%s (%s-@all)%s", &root, &selector, &selectors)
		return func() {
			if _, u := parseUser(line); len(u.Keys) != n {
				t.Errorf("%d patterns, want %d", len(u.Keys), n)
			}
		}
	})
}

func TestUserDifference(t *testing.T) {
	for _, c := range []struct {
		a, b         string
		exact, loose bool // whether they differ
	}{
		{"on >a >b ~x ~y +get +set", "on >b >a ~y ~x +set +get", false, false},
		{"on ~* &* +@all", "on sanitize-payload allkeys allchannels allcommands alldbs", false, false},
		{"on +@read -get", "on -get +@read", true, false},
		{"on (+get ~a)", "on", true, false},
		{"on >a", "on >b", true, true},
		{"on >a", "on nopass", true, true},
		{"on >a", "off >a", true, true},
		{"on >a", "on passfile=/x", false, false},
		{"on ~a", "on ~b", true, true},
		{"on &a", "on", true, true},
	} {
		_, a := parseUser("user u " + c.a)
		_, b := parseUser("user u " + c.b)
		if exact, loose := a.difference(b, true) != "", a.difference(b, false) != ""; exact != c.exact || loose != c.loose {
			t.Errorf("%q and %q: differ exactly %v, loosely %v", c.a, c.b, exact, loose)
		}
	}
}

// Rules reproduces a parsed user, and applying a line twice equals applying it once.
func FuzzParseUser(f *testing.F) {
	f.Add("user default on #" + Hash("a") + " ~* &* +@all -keys (+get ~a) skip-sanitize-payload")
	f.Add("user u ( + - # %")
	f.Fuzz(func(t *testing.T, line string) {
		_, u := parseUser(line)
		if u.External || slices.ContainsFunc(u.Other, func(rule string) bool { return rule[0] == '(' && !strings.HasSuffix(rule, ")") }) {
			return
		}
		if again := (User{}).With(u.Rules()...); !again.equal(u) {
			t.Errorf("%+v became %+v", u, again)
		}
		if twice := u.With(u.Permissions()...); !twice.equal(u) {
			t.Errorf("%+v became %+v", u, twice)
		}
	})
}
