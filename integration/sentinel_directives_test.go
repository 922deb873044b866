package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Planned and automatic failovers work between a Redis and a Vedette server that use rename-command and
// grant the sentinel only its documented ACL permissions. Scripts get the same arguments as under Redis
// Sentinel.
func TestSentinelDirectives(t *testing.T) {
	t.Parallel()
	redis := need(t, "redis-server")
	s := &replicaSet{t: t, quorum: 1}
	for i := range 2 {
		dir, port := t.TempDir(), freePort(t)
		file := filepath.Join(dir, "redis.conf")
		text := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nsave \"\"\nrepl-diskless-sync-delay 0\n"+
			"rename-command SLAVEOF follow\nrename-command CONFIG setup\nrename-command PUBLISH tell\n"+
			"user sentinel on >secret +subscribe +publish +failover +script|kill +function|kill +ping +info +multi +exec +slaveof "+
			"+config|rewrite +client|kill +client|setname +client|pause +client|unpause &__sentinel__:hello\n", port, dir)
		program := redis
		if i == 0 {
			s.firstPort = port
		} else {
			program = vedette
			text += fmt.Sprintf("replicaof 127.0.0.1 %d\n", s.firstPort)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s.data = append(s.data, launch(t, program, port, dir, file))
	}
	dir, port := t.TempDir(), freePort(t)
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
		"sentinel down-after-milliseconds m " + strconv.Itoa(int(downAfter.Milliseconds())),
		"sentinel failover-timeout m 10000", "sentinel notification-script m " + script,
		"sentinel client-reconfig-script m " + script, fmt.Sprintf("sentinel monitor m 127.0.0.1 %d 1", s.firstPort),
		"port " + strconv.Itoa(port), "bind 127.0.0.1", "dir " + dir, "loglevel verbose",
	}
	text = strings.ReplaceAll(strings.Join(lines, "\n")+"\n", " m ", " "+setName+" ")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := launch(t, vedette, port, dir, file, "--sentinel")
	s.sentinels = append(s.sentinels, p)
	s.awaitSettled()
	first, second := s.data[0], s.data[1]
	eventually(t, func() error { _, err := query(p, "SENTINEL", "FAILOVER", setName); return err })
	if m := s.awaitMaster(first); m != second {
		t.Fatalf("the master is %s", m.name)
	}
	eventually(t, func() error { return checkInstancesHealthy(p, "REPLICAS") })
	second.Kill()
	s.awaitMaster(second)
	toSecond := fmt.Sprintf("7|%s|leader|start|127.0.0.1|%d|127.0.0.1|%d\n", setName, first.Port, second.Port)
	toFirst := fmt.Sprintf("7|%s|leader|start|127.0.0.1|%d|127.0.0.1|%d\n", setName, second.Port, first.Port)
	eventually(t, func() error {
		called, err := os.ReadFile(out)
		if err != nil {
			return err
		}
		for _, want := range []string{toSecond, toFirst,
			fmt.Sprintf("2|+monitor|master %s 127.0.0.1 %d quorum 1\n", setName, first.Port),
			fmt.Sprintf("2|+switch-master|%s 127.0.0.1 %d 127.0.0.1 %d\n", setName, first.Port, second.Port),
			fmt.Sprintf("2|+sdown|master %s 127.0.0.1 %d\n", setName, second.Port),
		} {
			if !strings.Contains(string(called), want) {
				return fmt.Errorf("no %q among\n%s", want, called)
			}
		}
		return nil
	})
	eventually(t, func() error { // the last script may still be running; none should need a retry
		r, err := query(p, "SENTINEL", "PENDING-SCRIPTS")
		if err == nil && len(r.elems) != 0 {
			err = fmt.Errorf("pending scripts: %q", r.raw)
		}
		return err
	})
	if r, err := query(first, "ACL", "LOG"); err != nil || len(r.elems) != 0 {
		t.Errorf("ACL denials for the sentinel user: %q, %v", r.raw, err)
	}
}
