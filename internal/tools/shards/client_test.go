package shards

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// nodes are two servers that answer by a script: the first reply that is left for a node is used,
// the last one stays.
type nodes struct {
	mu      sync.Mutex // guards the rest
	replies map[string][]string
	asked   []string // "host command"
}

func (n *nodes) answer(host, command string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.asked = append(n.asked, host+" "+command)
	if command == "CLUSTER" {
		return "*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$8\r\n10.0.0.1\r\n:7000\r\n"
	}
	if command == "ASKING" {
		return "+OK\r\n"
	}
	list := n.replies[host]
	if len(list) > 1 {
		n.replies[host] = list[1:]
	}
	return list[0] + "\r\n"
}

func serveNodes(t *testing.T, n *nodes) *memnet.Network {
	network := memnet.New(1)
	for host := range n.replies {
		l, err := network.Host(host).Listen(":7000")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		go redistest.Serve(l, func(args []string) string { return n.answer(host, args[0]) })
	}
	return network
}

// The client goes where nodes send it, waits while nobody can answer, and hands on the errors that
// are the application's.
func TestClientFollowsTheCluster(t *testing.T) {
	const a, b = "10.0.0.1", "10.0.0.2"
	for _, tt := range []struct {
		name    string
		replies map[string][]string
		want    string // node, error
		saw     Seen
	}{
		{"at home", map[string][]string{a: {"+OK"}, b: {"-ERR"}}, "10.0.0.1:7000 <nil>", Seen{}},
		{"moved", map[string][]string{a: {"-MOVED 1 10.0.0.2:7000"}, b: {"+OK"}}, "10.0.0.2:7000 <nil>", Seen{Moved: 1}},
		{"no host", map[string][]string{a: {"-MOVED 1 :7000", "+OK"}, b: {"-ERR"}}, "10.0.0.1:7000 <nil>", Seen{Moved: 1}},
		{"on its way", map[string][]string{a: {"-ASK 1 10.0.0.2:7000"}, b: {"+OK"}}, "10.0.0.2:7000 <nil>", Seen{Asked: 1}},
		{"down for a while", map[string][]string{a: {"-CLUSTERDOWN no", "-TRYAGAIN later", "+OK"}, b: {"-ERR"}}, "10.0.0.1:7000 <nil>", Seen{Tried: 2}},
		{"wrong type", map[string][]string{a: {"-WRONGTYPE no"}, b: {"-ERR"}}, "10.0.0.1:7000 WRONGTYPE no", Seen{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &nodes{replies: tt.replies}
				c := NewClient([]string{a + ":7000"}, client.Options{Dial: serveNodes(t, n).Host("10.0.0.9").Dial})
				defer c.Close()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				_, node, err := c.Do(ctx, "k", "SET", "k", "v")
				if got := fmt.Sprint(node, " ", err); got != tt.want || c.Saw != tt.saw {
					t.Errorf("%s %+v", got, c.Saw)
				}
				if tt.saw.Asked > 0 && !strings.Contains(strings.Join(n.asked, ","), b+" ASKING,"+b+" SET") {
					t.Errorf("%q", n.asked)
				}
			})
		})
	}
}
