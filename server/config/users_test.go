package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// CONFIG REWRITE replaces the file's user lines with the current users.
func TestRewriteOfUsers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(path, []byte("user alice off\n# mine\nuser bob on\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := loadFile(t, path)
	c.UserLines = func() []string { return []string{"user carol on nopass"} }
	if err := c.Rewrite(); err != nil {
		t.Fatal(err)
	}
	text, _ := os.ReadFile(path)
	if want := "user carol on nopass\n# mine\n"; !strings.HasPrefix(string(text), want) {
		t.Errorf("the file is\n%s\nand should begin with\n%s", text, want)
	}
	if c = loadFile(t, path); len(c.Users) != 1 || c.Users[0].Name != "carol" {
		t.Errorf("read again: %v", c.Users)
	}
}

// A user line that Redis would reject fails startup.
func TestBadUserLines(t *testing.T) {
	for text, want := range map[string]string{
		"user a on >x ~app:* &* -@all +get +config|get +eval +get|x (%R~k +@read)": "",
		"user a +nosuch":        "'+nosuch': Unknown command or category name in ACL",
		"user a foo":            "'foo': Syntax error",
		"user a (+get":          "Unmatched parenthesis in acl selector starting at '(+get'.",
		"user a <x":             "'<x': The password you are trying to remove from the user does not exist",
		`user "a b" on`:         "Spaces not allowed in ACL usernames",
		"user a on\nuser a off": "Duplicate user found. A user can only be defined once in config files",
	} {
		ds, err := conf.Parse("redis.conf", text)
		if err != nil {
			t.Fatal(err)
		}
		_, err = Load("", ds)
		if got := fmt.Sprint(err); want == "" && err != nil || !strings.HasSuffix(got, want) {
			t.Errorf("%s\n is %v, want %s", text, got, want)
		}
	}
}
