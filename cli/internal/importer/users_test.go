package importer

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/desired"
)

// usersOf parses "name rule ..., name rule ...".
func usersOf(text string) users {
	all := users{}
	for line := range strings.SplitSeq(text, ",") {
		words := strings.Fields(line)
		all[words[0]] = desired.User{}.With(words[1:]...)
	}
	return all
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

func TestUsersAtCutover(t *testing.T) {
	b := newUserBaseline(usersOf("default on >old, admin on >a, app on >old ~*, gone on >g, wider on >w, dropped on >d"), usersOf("default on >own, admin on >own"))
	source := usersOf("default on >new, admin on >a, app on >new ~*, late on >l, wider on >w +get, dropped on >d")
	target := usersOf("default on >own >old, admin on >own, app on >old ~app:*, gone on >g ~* +@all, wider on >w")
	wantLines(t, b.differences(Cutover, source, target), "another user admin", "app lacks", "Keep it if any client still uses it. Otherwise run: vedette user set app", "default lacks",
		"default has an extra", "dropped is missing", "vedette user set gone off", "late is missing", "wider has outdated")
	for _, c := range b.reimports(source, target) {
		target[c.User] = target[c.User].With(c.Rules...)
	}
	want := usersOf("default on >own >old >new, admin on >own, app on >new ~app:*, gone reset, late on >l, wider on >w +get")
	for _, name := range userNames(want, target) {
		if got, want := strings.Join(target[name].Rules(), " "), strings.Join(want[name].Rules(), " "); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestUsersAtRollback(t *testing.T) {
	source := usersOf("gone on >g, same on >s, unimported on >u")
	b := UserBaseline{Own: []string{"sentinel"}, Target: map[string]string{"gone": digest(source["gone"]), "same": digest(source["same"])}}
	wantLines(t, b.differences(Rollback, usersOf("sentinel on >x, same on >s, late on >l"), source), "ACL SETUSER gone off", "ACL SETUSER late reset on")
}
