package acl_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// A user that is copied from ACL LIST stays the same, whatever characters its name and patterns have.
func TestListedUsersAreCopiedExactly(t *testing.T) {
	passfile := filepath.Join(t.TempDir(), "o'brien's new password")
	if err := os.WriteFile(passfile, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	text := func() (s string) {
		for range 1 + r.IntN(4) {
			s += []string{"a", "'", `"`, `\`, `\x41`, "(", ")", "#", "*", "é", "\xff", "\x01", "$", "~"}[r.IntN(14)]
		}
		return "x" + s
	}
	patterns := func() []string {
		return []string{"~" + text(), "%R~" + text(), "&" + text(), "+get", "+select|" + text()}
	}
	table := frontend.RoleServer.ACL()
	for i := range 2000 {
		original := acl.Line{Name: text(), Rules: append([]string{"on", ">" + text()}, patterns()...)}
		for range r.IntN(3) {
			rules := patterns()
			for i := range rules {
				rules[i] = conf.Quote(rules[i])
			}
			original.Rules = append(original.Rules, "("+strings.Join(rules, " ")+")")
		}
		if i%10 == 0 {
			original.Rules = append(original.Rules, "passfile="+passfile)
		}
		source, byCommand, byFile := acl.New(table), acl.New(table), acl.New(table)
		if err := source.SetLine(original); err != nil {
			t.Fatalf("%q: %v", original, err)
		}
		listed := source.List()[1]
		line := acl.ParseListed(listed)
		if err := byCommand.SetLine(line); err != nil || byCommand.List()[1] != listed {
			t.Fatalf("%q became the rules %q: %v", listed, line, err)
		}
		if _, err := byFile.Load("users.acl", line.Directive()); err != nil || byFile.List()[1] != listed {
			t.Fatalf("%q became the directive %q: %v", listed, line.Directive(), err)
		}
	}
}

// Redis writes and reads an aclfile without quoting.
func TestACLFileOfRedis(t *testing.T) {
	users := acl.New(frontend.RoleServer.ACL())
	if _, err := users.Load("users.acl", "user a on ~o'brien:* -@all\nuser b on ~user:\"a\" -@all\nuser  c on >\"two words\"\n"); err != nil {
		t.Fatal(err)
	}
	if list := users.List(); !strings.Contains(list[0], " ~o'brien:* ") || !strings.Contains(list[1], ` ~user:"a" `) || users.Authenticate("c", []byte("two words")) == nil {
		t.Errorf("%q", list)
	}
}

func TestListedUserAsDirective(t *testing.T) {
	for listed, want := range map[string]string{
		`user u on ~app:* -@all (~a resetchannels -@all +get)`: `user u on ~app:* -@all (~a resetchannels -@all +get)`,
		`user u on ~o'brien:* -@all`:                           `user u on "~o'brien:*" -@all`,
		`user u on ~user:"a" -@all`:                            `user u on "~user:\"a\"" -@all`,
	} {
		if got := acl.ParseListed(listed).Directive(); got != want {
			t.Errorf("%s became %s", listed, got)
		}
	}
}
