package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/config"
)

// A server is as open as its file says: what a stranger may do, and somebody with a
// password.
func TestUsersOfAFile(t *testing.T) {
	const hashOfX = "#2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881"
	const noAuth = "-NOAUTH Authentication required.\r\n"
	for text, want := range map[string][2]string{ // what PING answers at first, and after AUTH x
		"":                                      {"+PONG\r\n", "+PONG\r\n"},
		"requirepass x":                         {noAuth, "+PONG\r\n"},
		"requirepass y":                         {noAuth, noAuth},
		"user default on nopass ~* &* +@all":    {"+PONG\r\n", "+PONG\r\n"},
		"user default on >x ~* +@all":           {noAuth, "+PONG\r\n"},
		"user default on " + hashOfX + " +@all": {noAuth, "+PONG\r\n"},
		"requirepass y\nuser default on >x +@all": {noAuth, "+PONG\r\n"},
		"requirepass x\nuser default on +@all":    {noAuth, noAuth},
		"user default off":                        {noAuth, noAuth},
	} {
		hostile(t, func(c *config.Config) {
			from := configOf(t, text)
			c.RequirePass, c.Users = from.RequirePass, from.Users
		}, func(t *testing.T, v *virtual) {
			w := v.wire()
			w.says("PING\r\n")
			w.hears(want[0])
			w.says("AUTH x\r\n")
			w.line()
			w.says("PING\r\n")
			w.hears(want[1])
		})
	}
}

func configOf(t *testing.T, text string) *config.Config {
	t.Helper()
	ds, err := conf.Parse("redis.conf", text)
	if err != nil {
		t.Fatal(err)
	}
	c, err := config.Load("", ds)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// An aclfile is read at the start, and again by ACL LOAD, which ends the sessions of users
// that are gone; a wrong line is named, and nothing changes.
func TestACLFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("user default on nopass ~* &* +@all\nuser alice on >x ~a:* +@all\n")
	hostile(t, func(c *config.Config) { c.ACLFile = path }, func(t *testing.T, v *virtual) {
		w, alice := v.wire(), v.wire()
		alice.says("AUTH alice x\r\nSET a:1 x\r\nSET b x\r\n")
		alice.hears("+OK\r\n+OK\r\n-NOPERM No permissions to access a key\r\n")
		write("user bob on\nuser alice nonsense\n")
		w.says("ACL LOAD\r\n")
		if line := w.line(); !strings.HasPrefix(line, "-ERR "+path+":2: ") {
			t.Errorf("ACL LOAD: %s", line)
		}
		alice.says("ACL WHOAMI\r\n")
		alice.hears("$5\r\nalice\r\n")
		write("user bob on nopass ~* +@all\n")
		w.says("ACL LOAD\r\nACL SAVE\r\n")
		w.hears("+OK\r\n+OK\r\n")
		alice.ends()
	})
	if text, _ := os.ReadFile(path); !strings.HasPrefix(string(text), "user bob on nopass") {
		t.Errorf("ACL SAVE wrote %s", text)
	}
	c := config.New()
	c.ACLFile, c.Users = path, []config.User{{Name: "carol"}}
	if _, err := New(Options{Config: c, Log: zerolog.Nop()}); err == nil {
		t.Error("starts with users in two places")
	}
}

// Whoever loses the right to a channel is disconnected, and only then.
func TestSubscribersLoseTheirRight(t *testing.T) {
	hostile(t, unchanged, func(t *testing.T, v *virtual) {
		w, one, other := v.wire(), v.wire(), v.wire()
		w.says("ACL SETUSER a on nopass +@all &x* &y*\r\n")
		w.hears("+OK\r\n")
		one.says("AUTH a -\r\nSUBSCRIBE x1\r\n")
		one.hears("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$2\r\nx1\r\n:1\r\n")
		other.says("AUTH a -\r\nPSUBSCRIBE y*\r\n")
		other.hears("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$2\r\ny*\r\n:1\r\n")
		w.says("ACL SETUSER a resetchannels &y*\r\nPUBLISH y1 hello\r\n")
		w.hears("+OK\r\n:1\r\n")
		one.ends()
		other.hears("*4\r\n$8\r\npmessage\r\n$2\r\ny*\r\n$2\r\ny1\r\n$5\r\nhello\r\n")
	})
}
