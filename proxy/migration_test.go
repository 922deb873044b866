package proxy

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

func TestProxyLeavesTheUnusedSide(t *testing.T) {
	x := newEndpoint(Options{Master: "m", Timeout: time.Hour})
	d := newRouter(&x.opts, nil, nil)
	d.relay, d.migration = x.relay, &migration{}
	l := &sentinelLink{d: d, opts: d.opts}
	for i, step := range []struct {
		serving            *router
		heartbeat, leaving bool
	}{{nil, false, false}, {d, true, false}, {nil, true, true}, {nil, false, true}, {d, true, false}} {
		near, far := net.Pipe()
		request := make(chan string, 1)
		go func() {
			b := make([]byte, 4096)
			n, _ := far.Read(b)
			request <- string(b[:n])
			_, _ = far.Write([]byte("$2\r\n{}\r\n*0\r\n*2\r\n+127.0.0.1\r\n+1\r\n*0\r\n*0\r\n+id\r\n"))
		}()
		d.migration.serving = step.serving
		_, err := l.poll(t.Context(), client.New(near, resp.ReaderLimits{}))
		near.Close()
		if sent := <-request; err != nil || strings.Contains(sent, "PROXY") != step.heartbeat || l.sent.Leaving != step.leaving {
			t.Fatalf("step %d: sent %q: %v", i, sent, err)
		}
	}
}
