package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func (*fakeHost) DeleteAll()        {}
func (*fakeClient) CameByTLS() bool { return false }

// wantRefusal checks the error for a key of slot 12182, which B owns.
func (c *fakeClient) wantRefusal(prefix string) {
	c.h.t.Helper()
	c.h.settle()
	if got := c.refusal(Request{}, "foo"); !strings.HasPrefix(got, prefix) {
		c.h.t.Errorf("GET foo: %s, want %s", got, prefix)
	}
}

func TestRemovedNodeRedirects(t *testing.T) {
	for name, end := range map[string]func(c *fakeClient){
		"idle timeout":   func(*fakeClient) { time.Sleep(redirectIdleTimeout + time.Second) },
		"slots assigned": func(c *fakeClient) { c.want("ADDSLOTS 1", "+OK"); c.want("DELSLOTS 1", "+OK") },
		"second reset":   func(c *fakeClient) { c.want("RESET", "+OK") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newFakeHost(t, idA1, false).client()
				c.want("RESET HARD", "+OK")
				for range 3 {
					time.Sleep(redirectIdleTimeout / 2)
					c.wantRefusal("MOVED 12182 127.0.0.1:7001")
				}
				end(c)
				c.wantRefusal("CLUSTERDOWN Hash slot not served")
			})
		})
	}
}

// A master that is reset while it owns slots does not redirect clients afterward: such a reset means
// that the whole cluster is being dismantled.
func TestResetOwnerDoesNotRedirect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeHost(t, idA, false).client()
		c.want("RESET", "+OK")
		c.wantRefusal("CLUSTERDOWN Hash slot not served")
	})
}
