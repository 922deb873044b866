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
	old.trackScript(kindScriptLoad, [][]byte{2: []byte("return 7")}, origin{server: "old"})
	check("SCRIPT LOAD", "return 7")
	saved := old.SavePort()
	old.trackScript(kindScriptFlush, nil, origin{})
	check("SCRIPT FLUSH", "")
	old.RestorePort(saved)
	check("a restart", "return 7")
}
