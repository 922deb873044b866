package server_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// listedNames returns the connection names in a reply that contains CLIENT LIST lines. A connection
// without a name is "?".
func listedNames(reply string) string {
	var names []string
	for _, m := range regexp.MustCompile(` name=(\S*) `).FindAllStringSubmatch(reply, -1) {
		if m[1] == "" {
			m[1] = "?"
		}
		names = append(names, m[1])
	}
	return strings.Join(names, " ")
}

// With client-list-without-permission own, a user who may not run CLIENT LIST gets the connections that
// have authenticated as that user, and learns nothing about the others.
func TestClientListWithoutPermission(t *testing.T) {
	admin := servertest.Start(t, nil)
	login := func(c *servertest.Server, user, name string) *servertest.Server {
		c.Want("AUTH "+user+" x", "OK")
		c.Want("CLIENT SETNAME "+name, "OK")
		return c
	}
	admin.Want("ACL SETUSER admin on >x +@all", "OK")
	admin.Want("ACL SETUSER exporter on >x +client|list +client|setname", "OK")
	login(admin, "admin", "admin").Want("ACL SETUSER default resetpass >x -@admin", "OK")
	exporter := login(admin.NewClient(), "exporter", "exporter")
	app, subscriber := login(admin.NewClient(), "default", "app"), login(admin.NewClient(), "default", "subscriber")
	subscriber.Do("SUBSCRIBE news")
	anonymous := admin.NewClient()
	wantRefusal := func(c *servertest.Server, line, prefix string) {
		t.Helper()
		if got := c.Do(line); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s: %s, want %s", line, got, prefix)
		}
	}
	wantNames := func(c *servertest.Server, line, want string) {
		t.Helper()
		if reply := c.Do(line); listedNames(reply) != want || want == "" && reply != "" {
			t.Errorf("%s: %s, want the connections %q", line, reply, want)
		}
	}
	wantRefusal(app, "CLIENT LIST", "NOPERM")
	wantRefusal(anonymous, "CLIENT LIST", "NOAUTH") // the server has now accepted it

	admin.Want("ACL LOG RESET", "OK")
	admin.Want("CONFIG SET client-list-without-permission own", "OK")
	for filter, want := range map[string]string{
		"": "app subscriber", "TYPE pubsub": "subscriber", "SKIPME yes": "subscriber", "USER default": "app subscriber",
		"ID " + admin.Do("CLIENT ID") + " " + app.Do("CLIENT ID"): "app",
		"NAME admin": "", "NOT-USER default": "", "USER admin": "", "USER unknown": "", "NOT-USER unknown": "app subscriber",
	} {
		wantNames(app, "CLIENT LIST "+filter, want)
	}
	app.Want("MULTI", "OK")
	app.Want("CLIENT LIST", "QUEUED")
	wantNames(app, "EXEC", "app subscriber")
	wantNames(exporter, "CLIENT LIST", "admin exporter app subscriber ?")
	if log := admin.Do("ACL LOG"); strings.Contains(log, "client|list") {
		t.Errorf("ACL LOG has %s", log)
	}
	wantRefusal(anonymous, "CLIENT LIST", "NOAUTH")
	wantRefusal(app, "CLIENT KILL USER admin", "NOPERM")

	app.Want("MULTI", "OK")
	app.Want("CLIENT LIST", "QUEUED")
	admin.Want("CONFIG SET client-list-without-permission deny", "OK")
	if got := app.Do("EXEC"); !strings.Contains(got, "NOPERM") {
		t.Errorf("EXEC after the setting was reverted: %s", got)
	}
}
