package integration

import (
	"strings"
	"testing"
)

// At maxclients, unauthenticated clients are evicted to admit new ones. A client must not be evicted if
// it has sent AUTH and the busy server has not read it yet.
func TestPendingAuthIsNotEvicted(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--requirepass", "pw", "--maxclients", "3")
	user := dial(t, p)
	user.do("AUTH", "pw")
	user.send("DEBUG", "SLEEP", "0.5")
	var pending []*peer
	for range 2 {
		c := dial(t, p)
		c.send("AUTH", "pw")
		pending = append(pending, c)
	}
	late := dial(t, p)
	if r, err := user.read(); r.text != "OK" {
		t.Errorf("DEBUG SLEEP: %s, %v", r.raw, err)
	}
	for i, c := range pending {
		if r, err := c.read(); r.text != "OK" {
			t.Errorf("client %d was evicted: %s, %v", i, r.raw, err)
		}
	}
	if r, err := late.read(); !strings.Contains(r.text, "max number of clients") {
		t.Errorf("the client over the limit got %s, %v", r.raw, err)
	}
}
