package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// usersOf returns the ACL users that a server would create from c.
func usersOf(t *testing.T, c *Config) *acl.Users {
	t.Helper()
	users, err := acl.NewFrom(frontend.RoleServer.ACL(), acl.Setup{AllChannels: c.ACLPubsubDefault == "allchannels", Password: c.RequirePass, Lines: c.Users})
	if err != nil {
		t.Fatal(err)
	}
	return users
}

// A replica whose replicaof line is in an include file stays a master after promotion, CONFIG REWRITE
// and a restart. All other settings survive too. Include files are not modified, and their settings are
// not duplicated.
func TestRewriteWithIncludes(t *testing.T) {
	const replica = "replicaof 127.0.0.1 6379\n"
	const include = "include a.conf\n"
	tests := []struct {
		name, main string
		files      []string // name, text, name, text …
		set        []Pair
		acl        func(*acl.Users)
		absent     string // text that must not appear in the main file
	}{
		{name: "one file", main: include, files: []string{"a.conf", replica + "maxmemory 100mb\n"}, absent: "maxmemory"},
		{name: "legacy names", main: include, files: []string{"a.conf", "SLAVEOF 127.0.0.1 6379\nslave-priority 5\n"}, absent: "priority"},
		{name: "nested include", main: include, files: []string{"a.conf", "include b.conf\nhz 20\n", "b.conf", replica}, absent: "hz"},
		{name: "glob with a hidden file", main: "include conf.d/*\n",
			files: []string{"conf.d/1", "maxmemory 1mb\n" + replica, "conf.d/2", "maxmemory 2mb", "conf.d/.2.swp", "bogus"}, absent: "maxmemory"},
		{name: "in both files", main: replica + include + replica, files: []string{"a.conf", replica}},
		{name: "include at the end", main: replica + "maxmemory 1mb\n" + include, files: []string{"a.conf", "maxmemory 2mb\n"}},
		{name: "CRLF without a final newline", main: "include a.conf\r\ntimeout 5", files: []string{"a.conf", "maxmemory 3mb\r\n" + strings.TrimSpace(replica)}, absent: "maxmemory"},
		{name: "save lines", main: "save 1 1\n" + include, files: []string{"a.conf", replica + "save 2 2\nsave 3 3\n"}, absent: "save 3"},
		{name: "other save points", main: "save 1 1\n" + include + "save 4 4\n", files: []string{"a.conf", replica + "save 2 2\n"},
			set: []Pair{{"save", "7 7 8 8"}}},
		{name: "no save points", main: include, files: []string{"a.conf", replica + "save 2 2\n"}, set: []Pair{{"save", ""}}},
		{name: "values that become empty", main: include, files: []string{"a.conf", replica + "masterauth x\nbind 127.0.0.1\n"},
			set: []Pair{{"masterauth", ""}, {"bind", ""}}},
		{name: "one of several limits", main: include, files: []string{"a.conf", replica + "client-output-buffer-limit normal 1mb 1mb 5\n"},
			set: []Pair{{"client-output-buffer-limit", "pubsub 2mb 1mb 5"}}},
		{name: "users", main: include + "user carol on >c ~* +get\n", files: []string{"a.conf", replica + "user alice on >a ~a* +get\n"}, absent: "alice"},
		{name: "changed users", main: include, files: []string{"a.conf", replica + "user alice on >a ~a* +get\nuser default on >p ~* &* +@all"},
			acl: func(us *acl.Users) {
				_, _ = us.Set("alice", []string{"+set"})
				_, _ = us.Set("bob", []string{"on"})
			}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Chdir(dir)
			main := filepath.Join(dir, "redis.conf")
			for f := range slices.Chunk(append(tt.files, main, tt.main), 2) {
				_ = os.MkdirAll(filepath.Dir(f[0]), 0o700)
				if err := os.WriteFile(f[0], []byte(f[1]), 0o400); err != nil {
					t.Fatal(err)
				}
			}
			c := loadFile(t, main)
			if c.ReplicaOf.IsZero() {
				t.Fatal("not a replica: nothing is tested")
			}
			users := usersOf(t, c)
			c.UserLines = func() (lines []string) {
				for _, name := range users.Names() {
					lines = append(lines, users.Line(name))
				}
				return lines
			}
			if tt.acl != nil {
				tt.acl(users)
			}
			if err := c.Set(tt.set, SetContext{}); err != nil {
				t.Fatal(err)
			}
			for range 2 { // fail over and back
				t.Chdir("/") // a running server has changed directory
				c.ReplicaOf = Endpoint{}
				rewriteAndCompare(t, c, dir, main, users)
				c.ReplicaOf = Endpoint{"127.0.0.1", 6379}
				rewriteAndCompare(t, c, dir, main, users)
			}
			text, _ := os.ReadFile(main)
			if tt.absent != "" && strings.Contains(string(text), tt.absent) {
				t.Errorf("%q is repeated in\n%s", tt.absent, text)
			}
			for f := range slices.Chunk(tt.files, 2) {
				if text, _ := os.ReadFile(filepath.Join(dir, f[0])); string(text) != f[1] {
					t.Errorf("%s was changed:\n%s", f[0], text)
				}
			}
		})
	}
}

// rewriteAndCompare runs CONFIG REWRITE and checks that a restart in dir would load the running
// configuration.
func rewriteAndCompare(t *testing.T, c *Config, dir, main string, users *acl.Users) {
	t.Helper()
	if err := c.Rewrite(); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	again := loadFile(t, main)
	if got, want := again.Get("*"), c.Get("*"); !slices.Equal(got, want) {
		for i := range got {
			if got[i] != want[i] {
				t.Errorf("%s: %q came back as %q", want[i].Name, want[i].Value, got[i].Value)
			}
		}
	}
	if got, want := usersOf(t, again).Text(), users.Text(); got != want {
		t.Errorf("users came back as\n%swant\n%s", got, want)
	}
}

// A deleted user that is defined in an include file is disabled after a rewrite and restart.
func TestRewriteOfADeletedIncludedUser(t *testing.T) {
	dir := t.TempDir()
	main, other := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "users.conf")
	for path, text := range map[string]string{main: "include " + other, other: "user alice on nopass ~* +@all"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := loadFile(t, main)
	c.UserLines = func() []string { return nil }
	if err := c.Rewrite(); err != nil {
		t.Fatal(err)
	}
	if got := usersOf(t, loadFile(t, main)).Line("alice"); !strings.HasPrefix(got, "user alice off ") || !strings.HasSuffix(got, " -@all") {
		t.Errorf("after a restart: %s", got)
	}
}
