package session

import (
	"bytes"
	"testing"
)

func TestShardsShareScripts(t *testing.T) {
	var pool ScriptPool
	old, added := NewShared(), NewShared()
	old.ShareScripts(&pool)
	added.ShareScripts(&pool)
	check := func(when, want string) {
		t.Helper()
		args := bytes.Fields([]byte("EVALSHA 59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9 0"))
		if body, _ := activeSession(added, Config{}).missingScript(args); body != want {
			t.Errorf("after %s, the other shard is supplied %q, want %q", when, body, want)
		}
	}
	old.trackScript(kindScriptLoad, [][]byte{2: []byte("return 7")}, scriptHost{origin: origin{server: "old"}})
	check("SCRIPT LOAD", "return 7")
	saved := old.SavePort()
	old.trackScript(kindScriptFlush, nil, scriptHost{})
	check("SCRIPT FLUSH", "")
	old.RestorePort(saved)
	check("a restart", "return 7")
}

// Redis does not tell a session its run ID, so each new connection may lead to a process without scripts.
func TestScriptSurvivesARestartOfRedis(t *testing.T) {
	a, b := startRedis(t), startRedis(t)
	const sum = "59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9"
	d := drive(t, a, Config{})
	d.want(`SCRIPT LOAD "return 7"`, sum)
	d.moveTo(b)
	a.want("SCRIPT FLUSH", "OK") // as a restart does
	d.moveTo(a)
	d.want("EVALSHA "+sum+" 0", "7")

	a.want("SCRIPT FLUSH", "OK")
	later := drive(t, a, Config{})
	later.shared = d.shared
	later.want("EVALSHA "+sum+" 0", "7")
	if _, missing := d.missingScript(bytes.Fields([]byte("EVALSHA " + sum + " 0"))); missing {
		t.Error("an older connection does not trust what a newer one has loaded, and so stops pipelining")
	}
}
