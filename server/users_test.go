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

// requirepass and "user default" lines determine access before and after AUTH.
func TestUsersFromConfigFile(t *testing.T) {
	const hashOfX = "#2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881"
	const noAuth = "-NOAUTH Authentication required.\r\n"
	for text, want := range map[string][2]string{ // PING replies before and after AUTH x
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
		withVirtualServer(t, func(c *config.Config) {
			from := configOf(t, text)
			c.RequirePass, c.Users = from.RequirePass, from.Users
		}, func(t *testing.T, v *virtualServer) {
			w := v.newClient()
			w.send("PING\r\n")
			w.expect(want[0])
			w.send("AUTH x\r\n")
			w.line()
			w.send("PING\r\n")
			w.expect(want[1])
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

// The aclfile is read at startup and by ACL LOAD, which disconnects deleted users. An invalid line is
// reported by number and changes nothing.
func TestACLFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("user default on nopass ~* &* +@all\nuser alice on >x ~a:* +@all\n")
	withVirtualServer(t, func(c *config.Config) { c.ACLFile = path }, func(t *testing.T, v *virtualServer) {
		w, alice := v.newClient(), v.newClient()
		alice.send("AUTH alice x\r\nSET a:1 x\r\nSET b x\r\n")
		alice.expect("+OK\r\n+OK\r\n-NOPERM No permissions to access a key\r\n")
		write("user bob on\nuser alice nonsense\n")
		w.send("ACL LOAD\r\n")
		if line := w.line(); !strings.HasPrefix(line, "-ERR "+path+":2: ") {
			t.Errorf("ACL LOAD: %s", line)
		}
		alice.send("ACL WHOAMI\r\n")
		alice.expect("$5\r\nalice\r\n")
		write("user bob on nopass ~* +@all\n")
		w.send("ACL LOAD\r\nACL SAVE\r\n")
		w.expect("+OK\r\n+OK\r\n")
		alice.expectClosed()
	})
	if text, _ := os.ReadFile(path); !strings.HasPrefix(string(text), "user bob on nopass") {
		t.Errorf("ACL SAVE wrote %s", text)
	}
	c := config.New()
	c.ACLFile, c.Users = path, []config.User{{Name: "carol"}}
	if _, err := New(Options{Config: c, Log: zerolog.Nop()}); err == nil {
		t.Error("New accepted both aclfile and user directives")
	}
}

// Only subscribers that lose access to a subscribed channel are disconnected.
func TestChannelRevocationDisconnects(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w, one, other := v.newClient(), v.newClient(), v.newClient()
		w.send("ACL SETUSER a on nopass +@all &x* &y*\r\n")
		w.expect("+OK\r\n")
		one.send("AUTH a -\r\nSUBSCRIBE x1\r\n")
		one.expect("+OK\r\n*3\r\n$9\r\nsubscribe\r\n$2\r\nx1\r\n:1\r\n")
		other.send("AUTH a -\r\nPSUBSCRIBE y*\r\n")
		other.expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$2\r\ny*\r\n:1\r\n")
		w.send("ACL SETUSER a resetchannels &y*\r\nPUBLISH y1 hello\r\n")
		w.expect("+OK\r\n:1\r\n")
		one.expectClosed()
		other.expect("*4\r\n$8\r\npmessage\r\n$2\r\ny*\r\n$2\r\ny1\r\n$5\r\nhello\r\n")
	})
}
