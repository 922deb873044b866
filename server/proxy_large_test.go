package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// attachDirect makes c a proxy's session whose next request has number 0.
func attachDirect(c *session) {
	c.runIteration(request("PROXY.ATTACH", "127.0.0.1:1", "secret", "1", "0", fmt.Sprintf("%012d", 0)))
	c.runIteration(resume.AppendMarker(nil, resume.Next, 0))
}

// Copying a pipeline's large replies for resumption would delay all other clients.
func TestProxySessionsDoNotCopyLargeReplies(t *testing.T) {
	for _, size := range []int{100_000, 1_000_000, minLargeSize} {
		allocated := func(prepare func(*session)) int {
			c := newDirectSession(t)
			c.runIteration(request("SET", "k", strings.Repeat("x", size)))
			prepare(c)
			return allocs.Bytes(func() {
				c.consume([]byte(strings.Repeat("GET k\r\n", 20)))
			})
		}
		if direct, proxied := allocated(func(*session) {}), allocated(attachDirect); proxied > direct+10*size {
			t.Errorf("20 replies of %d bytes allocate %d bytes, but %d on a direct connection", size, proxied, direct)
		}
	}
}

// A receipt has the large replies as they were sent, although their value and output buffers have been reused.
func TestReceiptsHoldLargeReplies(t *testing.T) {
	for _, size := range []int{100_000, minLargeSize} {
		c := newDirectSession(t)
		other := c.srv.newSession()
		other.conn = discardConn{}
		c.srv.addSession(other)
		attachDirect(c)
		value, want := "", ""
		for _, letter := range []string{"a", "b"} {
			value = strings.Repeat(letter, size)
			other.runIteration(request("SET", "k", value))
			c.runIteration([]byte("PING\r\nGET k\r\nGET k\r\n"))
			for c.pendingBytes() > 0 {
				c.flush()
			}
			other.runIteration([]byte("SETRANGE k 0 changed\r\nGETRANGE k 0 100000\r\n"))
			want += "+PONG\r\n" + strings.Repeat(fmt.Sprintf("$%d\r\n%s\r\n", size, value), 2)
		}
		c.consume([]byte("GETDEL k\r\n"))
		want += fmt.Sprintf("$%d\r\nchanged%s\r\n", size, value[len("changed"):])
		if got := c.srv.proxies.Resume(c.resumable, resume.ID{}, "default", 0); string(got.Replies) != want {
			t.Errorf("size %d: the stored replies have %d bytes, and differ from the %d that were sent", size, len(got.Replies), len(want))
		}
	}
}
