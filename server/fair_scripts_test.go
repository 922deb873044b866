package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/script"
)

func TestScriptFloodHarmsOnlyItsClient(t *testing.T) {
	text := strings.Repeat("x", 50<<10)
	floods := map[string]func(i int) []string{
		"SCRIPT LOAD": func(i int) []string { return []string{"SCRIPT", "LOAD", fmt.Sprintf("return #'%d%s'", i, text)} },
		"EVAL":        func(i int) []string { return []string{"EVAL", fmt.Sprintf("return #'%d%s'", i, text), "0"} },
		"FUNCTION LOAD": func(i int) []string {
			return []string{"FUNCTION", "LOAD", fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%[1]d', function() return '%s' end)", i, text)}
		},
	}
	for name, flood := range floods {
		t.Run(name, func(t *testing.T) {
			withVirtualServer(t, fairDataset(config.NoEviction), func(t *testing.T, v *virtualServer) {
				w, bystander := v.namedClient("culprit"), v.namedClient("bystander")
				own := "return 7 --" + text + text // older and larger than any other
				bystander.call("SCRIPT", "LOAD", own)
				bystander.line()
				for i := range 400 {
					if reply := w.call(flood(i)...); reply[0] == '$' {
						w.line()
					} else if reply[0] == '-' && name != "FUNCTION LOAD" {
						t.Fatal(reply)
					}
					if name == "SCRIPT LOAD" {
						w.wantReply(":", "EVALSHA", script.SHA([]byte(flood(i)[2])), "0")
					}
				}
				bystander.wantReply("+OK", "SET", "k", "v")
				bystander.wantReply(":7", "EVALSHA", script.SHA([]byte(own)), "0")
				if used := bystander.infoInt("used_memory"); used > 8<<20 {
					t.Errorf("%d bytes are in use", used)
				}
				bystander.wantCulprit("client-scripts", "culprit")
				if name == "FUNCTION LOAD" {
					w.wantReply("$", "FUNCTION", "LOAD", "REPLACE", flood(0)[2])
				}
			})
		})
	}
}

func TestScriptLargerThanTheCache(t *testing.T) {
	withVirtualServer(t, fairDataset(config.NoEviction), func(t *testing.T, v *virtualServer) {
		w, large := v.newClient(), "return 1 --"+strings.Repeat("x", 3<<20)
		w.wantReply(":2", "EVAL", "return 2", "0")
		w.wantReply(":1", "EVAL", large, "0")
		w.wantReply("-OOM", "SCRIPT", "LOAD", large)
		w.wantReply(":2", "EVALSHA", script.SHA([]byte("return 2")), "0")
		w.wantReply("+OK", "CONFIG", "SET", "fair-client-limits", "no")
		w.wantReply("$40", "SCRIPT", "LOAD", large)
	})
}

func TestScriptCannotUseUpTheHostsMemory(t *testing.T) {
	withVirtualServer(t, fairDataset(config.NoEviction), func(t *testing.T, v *virtualServer) {
		const collect = "local t = {} for i = 1, tonumber(ARGV[1]) do t[i] = string.rep('x', 2^20) .. i end return #t"
		w := v.newClient()
		if reply := w.call("EVAL", collect, "0", "200"); !strings.Contains(reply, "not enough memory") {
			t.Errorf("200 MB: %q", reply)
		}
		if reply := w.call("EVAL", collect, "0", "30"); reply != ":30" {
			t.Errorf("30 MB: %q", reply)
		}
	})
}
