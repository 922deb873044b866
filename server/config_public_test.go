package server_test

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/internal/servertest"
)

func TestConfigGetWithoutPermission(t *testing.T) {
	admin := servertest.Start(t, nil)
	admin.Want("CONFIG SET masterauth hidden masteruser hidden replica-announce-ip hidden requirepass hidden", "OK")
	admin.Want("ACL SETUSER app on >x +@all -@admin", "OK")
	app := admin.NewClient()
	want := func(line, part string) {
		t.Helper()
		if got := app.Do(line); !strings.Contains(got, part) || strings.Contains(got, "hidden") || strings.Contains(got, "/") {
			t.Errorf("%s: %s, want %q, and no secret or path", line, got, part)
		}
	}
	admin.Want("CONFIG SET config-get-without-permission public", "OK")
	want("CONFIG GET maxmemory", "NOAUTH")
	app.Want("AUTH app x", "OK")

	// Spring Session reads the events, and sets them unless they include E, g and x.
	want("CONFIG GET notify-keyspace-events", "notify-keyspace-events")
	want("CONFIG SET notify-keyspace-events Egx", "vedette config set")
	admin.Want("CONFIG SET notify-keyspace-events Egx", "OK")
	want("CONFIG GET notify-keyspace-events", "gxE")

	for _, pattern := range []string{"*", "master*", "requirepas[s]", "di?", `di\r`, "requirepaſs", "unknown"} {
		want("CONFIG GET "+pattern+" LUA-TIME-LIMIT", "5000")
	}
	if log := admin.Do("ACL LOG"); strings.Contains(log, "config|get") {
		t.Errorf("ACL LOG has %s", log)
	}
	for _, name := range []string{"requirepass", "DIR", "slaveof", "primaryauth", "maxmemory tls-key-file"} {
		want("CONFIG GET "+name, "NOPERM")
	}
	if log := admin.Do("ACL LOG"); !strings.Contains(log, "config|get") {
		t.Errorf("ACL LOG lacks the denials: %s", log)
	}
	for setting, reply := range map[string]string{"public": "noeviction", "deny": "NOPERM"} {
		admin.Want("CONFIG SET config-get-without-permission public", "OK")
		app.Want("MULTI", "OK")
		app.Want("CONFIG GET *", "QUEUED")
		admin.Want("CONFIG SET config-get-without-permission "+setting, "OK")
		want("EXEC", reply)
	}
}
