package node

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// CLUSTER LINKS reports unsent bytes, so that an operator can find a peer that is not reading.
func TestClusterLinksReportsSendBuffer(t *testing.T) {
	text := strings.Repeat("a", 40) + " 10.0.0.1:7000@17000 myself,master - 0 0 1 connected\n" +
		strings.Repeat("b", 40) + " 10.0.0.2:7000@17000 master - 0 0 2 connected\nvars currentEpoch 2 lastVoteEpoch 0\n"
	now := time.Now()
	opt := cluster.Options{NewID: newID, Offset: func() int64 { return 0 }, Silence: func() time.Duration { return 0 }}
	state, err := cluster.Load([]byte(text), cluster.Config{NodeTimeout: time.Second}, opt, now)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{State: state, cfg: config.New()}
	n.Tick(now)
	for _, a := range n.Take() {
		if dial, ok := a.(cluster.Dial); ok {
			b := &busLink{node: n, link: dial.Link}
			dial.Link.Conn = b
			n.Connected(dial.Link, dial.Host, "10.0.0.1", now)
			b.send(make([]byte, 1234), false)
		}
	}
	var out resp.Writer
	if err := n.cmdClusterLinks(&command.Ctx{Out: &out}); err != nil {
		t.Fatal(err)
	}
	if got := string(out.Buf); !strings.Contains(got, "\nrw\r") || !strings.HasSuffix(got, "send-buffer-used\r\n:1234\r\n") {
		t.Errorf("%q", got)
	}
	if got := n.Unsent(); got != 1234 {
		t.Errorf("Unsent = %d", got)
	}
}

// Packets sent to a closed link must not count as unsent bytes, because nothing would ever subtract
// them.
func TestClosedLinkQueuesNothing(t *testing.T) {
	n := &Node{cfg: config.New()}
	b := &busLink{node: n, closed: true}
	if b.send(make([]byte, 1234), false); n.Unsent() != 0 {
		t.Errorf("Unsent = %d", n.Unsent())
	}
}
