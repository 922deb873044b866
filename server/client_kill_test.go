package server

import (
	"testing"
	"time"
)

// CLIENT KILL MAXAGE closes only connections that have reached the given age.
func TestKillByAge(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		old := v.newClient()
		old.do("PING")
		time.Sleep(10 * time.Second)
		w := v.newClient()
		for line, want := range map[string]string{
			"CLIENT KILL MAXAGE x":                 "-ERR maxage is not an integer or out of range",
			"CLIENT KILL MAXAGE 0":                 "-ERR maxage should be greater than 0",
			"CLIENT KILL MAXAGE 12":                ":0",
			"CLIENT KILL MAXAGE 10 TYPE pubsub":    ":0",
			"CLIENT KILL MAXAGE 999999999999 ID 1": ":0",
		} {
			if got := w.do("%s", line); got != want {
				t.Errorf("%s: %s, want %s", line, got, want)
			}
		}
		if got := w.do("CLIENT KILL MAXAGE 10 SKIPME no"); got != ":1" {
			t.Errorf("CLIENT KILL MAXAGE 10: %s, want :1", got)
		}
		old.expectClosed()
	})
}
