package integration

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// Redis and Vedette nodes form a cluster over a TLS bus. Both give identical redirects: to the TLS port
// for TLS clients, and to the plain port for other clients.
func TestClusterOverTLS(t *testing.T) {
	t.Parallel()
	redisCLI := need(t, "redis-cli")
	ca := testca.New(t)
	const text = "cluster-enabled yes\ntls-cluster yes\ntls-auth-clients no\ncluster-node-timeout 5000\nsave \"\"\ncluster-port %d\n"
	var nodes []*process
	tls := []string{"--tls", "--cacert", ca.File}
	create := append(tls, "--cluster", "create")
	ports := map[*process]string{}
	for i, program := range []string{vedette, need(t, "redis-server"), vedette} {
		p, port := launchSecured(t, ca, program, fmt.Sprint("node", i), fmt.Sprintf(text, freePort(t)))
		p.waitReady()
		nodes, ports[p], create = append(nodes, p), port, append(create, "127.0.0.1:"+port)
	}
	if out, err := output(t, exec.Command(redisCLI, append(create, "--cluster-yes")...), time.Minute); err != nil || !strings.Contains(out, "All 16384 slots covered") {
		t.Fatalf("redis-cli --cluster create failed: %v\n%s", err, out)
	}
	for _, p := range nodes {
		eventually(t, func() error {
			if r, err := query(p, "CLUSTER", "INFO"); err != nil || !strings.Contains(r.text, "cluster_state:ok") {
				return fmt.Errorf("%s: %q, %v", p.name, r.text, err)
			}
			return nil
		})
	}
	for _, port := range []func(*process) string{
		func(p *process) string { return strconv.Itoa(p.Port) },
		func(p *process) string { return ports[p] },
	} {
		firstReply := map[string]string{} // keyed by command
		for _, p := range nodes {
			for _, command := range []string{"GET foo", "GET 3", "GET a", "CLUSTER SLOTS"} {
				args := append([]string{"-p", port(p)}, strings.Fields(command)...)
				if port(p) == ports[p] {
					args = append(tls, args...)
				}
				out, err := output(t, exec.Command(redisCLI, args...), time.Minute)
				if err != nil {
					t.Errorf("%s: %v", command, err)
				}
				if out = strings.TrimSpace(out); out == "" {
					continue // this node owns the slot
				}
				if firstReply[command] == "" {
					firstReply[command] = out
				}
				if out != firstReply[command] {
					t.Errorf("%s: %s says %q, another node %q", command, p.name, out, firstReply[command])
				}
			}
		}
		for _, p := range nodes {
			if !strings.Contains(firstReply["CLUSTER SLOTS"], port(p)) {
				t.Errorf("CLUSTER SLOTS does not name port %s: %s", port(p), firstReply["CLUSTER SLOTS"])
			}
		}
	}
}

// WATCH cannot see writes on another node, so EXEC fails if the node gave up the key's slot in the
// meantime.
func TestClusterWatch(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--cluster-enabled", "yes", "--cluster-port", strconv.Itoa(freePort(t)))
	c, operator := dial(t, p), dial(t, p)
	operator.do("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	for _, slotRemoved := range []bool{false, true} {
		c.do("WATCH", "foo")
		if slotRemoved {
			operator.do("CLUSTER", "DELSLOTS", "12182")
			operator.do("CLUSTER", "ADDSLOTS", "12182")
		}
		c.do("MULTI")
		c.do("GET", "foo")
		if got := c.do("EXEC").raw; (got == "*-1\r\n") != slotRemoved {
			t.Errorf("slot removed: %v, EXEC = %q", slotRemoved, got)
		}
	}
}
