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

// The README's set of a master, a replica and three sentinels works when its two blocks are
// pasted at once: they wait for what has to be there.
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
	pasted := "trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT\n" + blocks[1] + blocks[3]
	ports := map[string]string{}
	pasted = regexp.MustCompile(`\b(6379|6380|2637\d|2638\d)\b`).ReplaceAllStringFunc(pasted, func(p string) string {
		if ports[p] == "" {
			ports[p] = strconv.Itoa(freePort(t))
		}
		return ports[p]
	})
	pasted = strings.ReplaceAll(strings.ReplaceAll(pasted, "/tmp", t.TempDir()), "./vedette", vedette)
	if !strings.Contains(pasted, "down-after-milliseconds mymaster 1000\\n") || !strings.Contains(pasted, "\nsleep 3\n") {
		t.Fatal("the README no longer waits three seconds for a master that is down after one: is its sleep long enough?")
	}
	// A busy machine keeps a master silent for longer than the README allows, and is slower to replace it.
	pasted = strings.NewReplacer("mymaster 1000", fmt.Sprint("mymaster ", downAfter.Milliseconds()), "sleep 3", fmt.Sprintf(
		"until redis-cli -p %s sentinel get-master-addr-by-name mymaster | grep -qx %s; do sleep 0.2; done", ports["26379"], ports["6380"])).Replace(pasted)

	bash := exec.Command("timeout", "--foreground", fmt.Sprint(patience.Seconds()), "bash", "-m") // job control, as at a prompt
	bash.Stdin = strings.NewReader(pasted)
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
