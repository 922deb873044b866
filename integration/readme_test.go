package integration

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The README's example with a master, a replica and three sentinels works when both code blocks are
// pasted together, without manual pauses.
func TestReadme(t *testing.T) {
	need(t, "redis-cli")
	t.Parallel()
	text, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text2, found := strings.Cut(string(text), "A master, a replica, and three sentinels")
	blocks := strings.Split(text2, "```")
	if !found || len(blocks) < 5 {
		t.Fatal("the README has no such blocks")
	}
	script := "trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT\n" + blocks[1] + blocks[3]
	ports := map[string]string{}
	script = regexp.MustCompile(`\b(6379|6380|2637\d|2638\d)\b`).ReplaceAllStringFunc(script, func(p string) string {
		if ports[p] == "" {
			ports[p] = strconv.Itoa(freePort(t))
		}
		return ports[p]
	})
	script = strings.ReplaceAll(strings.ReplaceAll(script, "/tmp", t.TempDir()), "./vedette", vedette)
	if !strings.Contains(script, "down-after-milliseconds mymaster 1000\\n") || !strings.Contains(script, "\nsleep 3\n") {
		t.Fatal("the README's down-after (1 s) or sleep (3 s) changed; check that the sleep still covers a failover")
	}
	// Relax the README's timing. On a busy host, the master can stall for longer and a failover is
	// slower.
	script = strings.NewReplacer("mymaster 1000", fmt.Sprint("mymaster ", downAfter.Milliseconds()), "sleep 3", fmt.Sprintf(
		"until redis-cli -p %s sentinel get-master-addr-by-name mymaster | grep -qx %s; do sleep 0.2; done", ports["26379"], ports["6380"])).Replace(script)

	bash := exec.Command("timeout", "--foreground", fmt.Sprint(waitTimeout.Seconds()), "bash", "-m") // -m enables job control, as in an interactive shell
	bash.Stdin = strings.NewReader(script)
	bash.WaitDelay = time.Minute
	out := &lockedBuffer{}
	bash.Stdout, bash.Stderr = out, out
	if err := bash.Run(); err != nil {
		t.Logf("the last command: %v", err)
	}
	want := "127.0.0.1\n" + ports["6379"] + "\n127.0.0.1\n" + ports["6380"] + "\n"
	plain := regexp.MustCompile(`(?m)^(127\.0\.0\.1|\d+)\n`).FindAllString(out.String(), -1)
	if strings.Join(plain, "") != want {
		t.Errorf("the addresses are %q, want %q:\n%s", plain, want, out)
	}
}
