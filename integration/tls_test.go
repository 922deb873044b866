package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// Failover works with TLS on every link, including Raft. Vedette sentinels fail over a mixed replica
// set, and a Redis Sentinel fails over a Vedette one. Only the test's own queries use the plaintext
// ports.
func TestFailoverOverTLS(t *testing.T) {
	t.Parallel()
	redis, err := exec.LookPath("redis-server")
	if err != nil {
		failOverTLS(t, vedette, 3, vedette, vedette)
		return
	}
	t.Run("our sentinels", func(t *testing.T) { failOverTLS(t, vedette, 3, redis, vedette) })
	t.Run("Redis's sentinel", func(t *testing.T) { failOverTLS(t, redis, 1, vedette, vedette) })
}

// launchSecured starts a process with TLS on all links and text appended to its configuration.
func launchSecured(t *testing.T, ca *testca.CA, program, name, text string, args ...string) (p *process, tlsPort string) {
	t.Helper()
	cert, key := ca.Issue(name, time.Hour)
	dir, port := t.TempDir(), freePort(t)
	tlsPort = strconv.Itoa(freePort(t))
	file := filepath.Join(dir, name+".conf")
	text = fmt.Sprintf("port %d\ntls-port %s\nbind 127.0.0.1\ndir %s\ntls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %s\ntls-replication yes\n",
		port, tlsPort, dir, cert, key, ca.File) + text
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return launch(t, program, port, dir, append([]string{file}, args...)...), tlsPort
}

func failOverTLS(t *testing.T, sentinel string, count int, masters, replicas string) {
	ca := testca.New(t)
	master, first := launchSecured(t, ca, masters, "master", "save \"\"\nrepl-diskless-sync-delay 0\n")
	replica, second := launchSecured(t, ca, replicas, "replica", "save \"\"\nreplicaof 127.0.0.1 "+first+"\n")
	master.waitReady()
	replica.waitReady()
	eventually(t, func() error { // Redis Sentinel polls for replicas at startup, then every 10 s
		if r, err := query(master, "INFO", "replication"); !strings.Contains(r.text, "state=online") {
			return fmt.Errorf("the master has no replica: %s, %v", r.text, err)
		}
		return nil
	})
	var sentinels []*process
	var ports []string
	for i := range count {
		p, port := launchSecured(t, ca, sentinel, fmt.Sprint("sentinel", i), fmt.Sprintf("sentinel monitor %s 127.0.0.1 %s %d\nsentinel down-after-milliseconds %s %d\n",
			setName, first, count/2+1, setName, downAfter.Milliseconds()), "--sentinel")
		sentinels, ports = append(sentinels, p), append(ports, port)
	}
	eventually(t, func() error {
		for i, p := range sentinels {
			if sentinel == vedette {
				if err := checkBootstrapped(p, len(sentinels)); err != nil {
					return fmt.Errorf("%s: %w", p.name, err)
				}
			}
			if m, err := queryMap(p, "SENTINEL", "MASTER", setName); err != nil || m["num-slaves"] != "1" {
				return fmt.Errorf("%s knows %q replicas, %v", p.name, m["num-slaves"], err)
			}
			if err := checkInstancesHealthy(p, "REPLICAS"); err != nil {
				return err
			}
			others, err := query(p, "SENTINEL", "SENTINELS", setName)
			if err != nil || len(others.elems) != count-1 {
				return fmt.Errorf("%s knows %d others, %v", p.name, len(others.elems), err)
			}
			if count == 1 {
				continue
			}
			if known := pairs(others.elems[0])["port"]; !slices.Contains(ports, known) || known == ports[i] {
				return fmt.Errorf("%s lists a peer on port %s, want another of the TLS ports %v", p.name, known, ports)
			}
		}
		return nil
	})
	master.Kill()
	eventually(t, func() error {
		for _, p := range sentinels {
			addr, err := query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName)
			if got := addr.strings(); err != nil || len(got) != 2 || got[1] != second {
				return fmt.Errorf("%s reports master %v, %v", p.name, got, err)
			}
		}
		return nil
	})
	if _, err := query(replica, "SET", "a", "1"); err != nil {
		t.Error(err)
	}
}
