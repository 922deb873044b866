package cluster

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// The commands in docs/how-to/cluster.md work as documented. They run in a separate network namespace.
func TestClusterPage(t *testing.T) {
	harness.Parallel(t)
	harness.Need(t, "redis-cli")
	harness.Need(t, "redis-server")
	harness.Need(t, "unshare")
	harness.Need(t, "ip")
	if os.Geteuid() != 0 {
		skip.Unsupported(t, "needs root: the documented fixed ports require a network namespace")
	}
	alone := harness.CodeOf(t, "how-to/cluster.md", "Single-node cluster", "")[0]
	three := harness.CodeOf(t, "how-to/cluster.md", "Three masters with replicas", "")[0]
	grow := harness.CodeOf(t, "how-to/cluster.md", "Scaling out", "")[0]
	move := harness.CodeOf(t, "how-to/cluster.md", "Resharding", "")[0]
	replace := harness.CodeOf(t, "how-to/cluster.md", "Migrating from Redis Cluster", "")[0]
	redis := strings.NewReplacer("./vedette server", "redis-server")
	for name, script := range map[string]string{
		"alone": alone + "redis-cli -c -p 7000 get greeting",
		"grow":  three + grow + "until ./vedette status --cluster 127.0.0.1:7008 >status; do sleep 1; done\ngrep -c '^[0-9].* master ' status >result\nredis-cli -c -p 7007 get greeting",
		"move":  three + move + "redis-cli -c -p 7003 get greeting",
		"come":  redis.Replace(three) + replace + "redis-cli -c -p 7011 get greeting",
		"leave": three + redis.Replace(replace) + "redis-cli -c -p 7011 get greeting",
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			dir := t.TempDir()
			if err := os.Symlink(harness.Vedette, dir+"/vedette"); err != nil {
				t.Fatal(err)
			}
			all := exec.Command("unshare", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec",
				"ip link set lo up\n"+strings.ReplaceAll(script, "/tmp/", dir+"/")+" >>result") // apart from the servers' log lines
			all.Dir = dir
			out, err := harness.Output(t, all, docScriptTimeout)
			want := "hello\n"
			if name == "grow" {
				want = "4\n" + want
			}
			if got, _ := os.ReadFile(dir + "/result"); err != nil || string(got) != want {
				t.Errorf("got %q, %v; want %q\n%s", got, err, want, out)
			}
		})
	}
}

// docScriptTimeout allows for a busy host. The documented commands have no timeouts of their own.
const docScriptTimeout = 5 * time.Minute
