package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// Planned and automatic failovers work between a Redis and a Vedette server that use rename-command and
// grant the sentinel only its documented ACL permissions. Scripts get the same arguments as under Redis
// Sentinel.
func TestSentinelDirectives(t *testing.T) {
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	s := harness.StartServers(t, harness.Plain, harness.Servers(redis, harness.Vedette), harness.ServerLines(
		"rename-command SLAVEOF follow", "rename-command CONFIG setup", "rename-command PUBLISH tell",
		"user sentinel on >secret +subscribe +publish +failover +script|kill +function|kill +ping +info +multi +exec +slaveof "+
			"+config|rewrite +client|kill +client|setname +client|pause +client|unpause &__sentinel__:hello"))
	dir, port := t.TempDir(), harness.FreePort(t)
	script, out := filepath.Join(dir, "script"), filepath.Join(dir, "called")
	// Write each line with a single echo, because scripts run concurrently.
	text := "#!/bin/sh\nline=$#\nfor a; do line=\"$line|$a\"; done\necho \"$line\" >> " + out + "\n"
	if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "sentinel.conf")
	lines := []string{ // per-master options deliberately precede "sentinel monitor"
		"sentinel auth-user m sentinel", "sentinel auth-pass m secret", "sentinel rename-command m slaveof follow",
		"sentinel rename-command m CONFIG setup", "sentinel rename-command m publish tell",
		"sentinel down-after-milliseconds m " + strconv.Itoa(int(harness.DownAfter.Milliseconds())),
		"sentinel failover-timeout m 10000", "sentinel notification-script m " + script,
		"sentinel client-reconfig-script m " + script, fmt.Sprintf("sentinel monitor m 127.0.0.1 %d 1", s.MasterPort),
		"port " + strconv.Itoa(port), "bind 127.0.0.1", "dir " + dir, "loglevel verbose",
	}
	text = strings.ReplaceAll(strings.Join(lines, "\n")+"\n", " m ", " "+harness.MasterName+" ")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.Launch(t, harness.Vedette, port, dir, file, "--sentinel")
	s.Sentinels = append(s.Sentinels, p)
	s.AwaitSettled()
	first, second := s.Servers[0], s.Servers[1]
	harness.Eventually(t, func() error { _, err := harness.Query(p, "SENTINEL", "FAILOVER", harness.MasterName); return err })
	if m := s.AwaitMaster(first); m != second {
		t.Fatalf("the master is %s", m.Name)
	}
	harness.Eventually(t, func() error { return harness.CheckInstancesHealthy(p, "REPLICAS") })
	second.Kill()
	s.AwaitMaster(second)
	toSecond := fmt.Sprintf("7|%s|leader|start|127.0.0.1|%d|127.0.0.1|%d\n", harness.MasterName, first.Port, second.Port)
	toFirst := fmt.Sprintf("7|%s|leader|start|127.0.0.1|%d|127.0.0.1|%d\n", harness.MasterName, second.Port, first.Port)
	harness.Eventually(t, func() error {
		called, err := os.ReadFile(out)
		if err != nil {
			return err
		}
		for _, want := range []string{toSecond, toFirst,
			fmt.Sprintf("2|+monitor|master %s 127.0.0.1 %d quorum 1\n", harness.MasterName, first.Port),
			fmt.Sprintf("2|+switch-master|%s 127.0.0.1 %d 127.0.0.1 %d\n", harness.MasterName, first.Port, second.Port),
			fmt.Sprintf("2|+sdown|master %s 127.0.0.1 %d\n", harness.MasterName, second.Port),
		} {
			if !strings.Contains(string(called), want) {
				return fmt.Errorf("no %q among\n%s", want, called)
			}
		}
		return nil
	})
	harness.Eventually(t, func() error { // the last script may still be running; none should need a retry
		r, err := harness.Query(p, "SENTINEL", "PENDING-SCRIPTS")
		if err == nil && len(r.Elems) != 0 {
			err = fmt.Errorf("pending scripts: %q", r.Raw)
		}
		return err
	})
	checkNoFailoverDenials(t, first)
}

// checkNoFailoverDenials ignores the optional permissions for detecting drift, which a sentinel tries after 20 s.
func checkNoFailoverDenials(t *testing.T, p *harness.Process) {
	t.Helper()
	isRequired := func(denial harness.Reply) bool {
		return !slices.Contains([]string{"config|get", "acl|list"}, harness.Pairs(denial)["object"])
	}
	if r, err := harness.Query(p, "ACL", "LOG"); err != nil || slices.ContainsFunc(r.Elems, isRequired) {
		t.Errorf("ACL denials for the sentinel user: %q, %v", r.Raw, err)
	}
}
