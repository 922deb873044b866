package admin

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// Every master must be queried for its cluster_state, because the seed node knows only its own.
func TestEveryMasterIsQueried(t *testing.T) {
	var listeners [2]net.Listener
	for i := range listeners {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		listeners[i] = ln
	}
	first, second := listeners[0].Addr().String(), listeners[1].Addr().String()
	nodes := fmt.Sprintf("a %s@1 master - 0 0 1 connected 0-99\nb %s@2 master - 0 0 2 connected 100-16383\n", first, second)
	for i, state := range []string{"ok", "fail"} {
		go redistest.Serve(listeners[i], func(args []string) string {
			text := map[string]string{"CLUSTER NODES": nodes, "CLUSTER INFO": "cluster_state:" + state + "\r\n"}[strings.Join(args, " ")]
			return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
		})
	}
	d := Open(Access{Timeout: hang.Timeout})
	defer d.Close()
	c, err := d.Cluster(t.Context(), []string{first})
	if err != nil {
		t.Fatal(err)
	}
	if c.Health != diagnosis.Down || c.Served != 100 || !strings.HasPrefix(c.Warnings[0].Text, second+" reports CLUSTERDOWN") {
		t.Errorf("%+v", c)
	}
}

func TestDivergedClusterReplicaIsReported(t *testing.T) {
	f := &diagnosis.Cluster{Up: true, Nodes: diagnosis.ParseNodes(
		"a 127.0.0.1:1@1 master - 0 0 1 connected 0-16383\nb 127.0.0.1:2@2 slave a 0 0 1 connected\n", "")}
	f.Nodes[1].Info = info.ParseServer("run_id:b\r\nrole:slave\r\nmaster_link_status:up\r\nslave_skipped_commands:1\r\n", time.Now())
	c := composeCluster(f, nil)
	reported := slices.ContainsFunc(c.Warnings, func(w Warning) bool { return strings.Contains(w.Text, "diverged") })
	if !reported || !c.Shards[0].Replicas[0].Diverged || c.Shards[0].Master.Diverged {
		t.Errorf("%+v", c)
	}
}

// The first node is partitioned from the others, which have replaced it.
func TestClusterTakesTheMajorityView(t *testing.T) {
	const (
		stale   = "a A master - 0 0 1 connected 0-99\nb B master,fail? - 0 0 2 connected 100-199\nc C master,fail? - 0 0 3 connected 200-16383\nx X slave,fail? a 0 0 1 connected\n"
		current = "a A master,fail - 0 0 1 connected\nb B master - 0 0 2 connected 100-199\nc C master - 0 0 3 connected 200-16383\nx X master - 0 0 4 connected 0-99\n"
	)
	listeners := map[string]net.Listener{}
	var pairs []string
	for _, name := range []string{"A", "B", "C", "X"} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		listeners[name], pairs = ln, append(pairs, name, ln.Addr().String()+"@1")
	}
	for name, ln := range listeners {
		nodes, state := current, "ok"
		if name == "A" {
			nodes, state = stale, "fail"
		}
		nodes = strings.NewReplacer(pairs...).Replace(strings.Replace(nodes, name+" ", name+" myself,", 1))
		go redistest.Serve(ln, func(args []string) string {
			text := map[string]string{"CLUSTER NODES": nodes, "CLUSTER INFO": "cluster_state:" + state + "\r\n"}[strings.Join(args, " ")]
			return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
		})
	}
	d := Open(Access{Timeout: hang.Timeout})
	defer d.Close()
	first := listeners["A"].Addr().String()
	c, err := d.Cluster(t.Context(), []string{first})
	if err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprint(c.Warnings)
	if c.Health != diagnosis.Degraded || c.Served != diagnosis.SlotCount || !strings.Contains(text, first+" is partitioned") || strings.Contains(text, "has failed") {
		t.Errorf("%+v", c)
	}
}
