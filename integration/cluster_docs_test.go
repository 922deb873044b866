package integration

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The commands in docs/cluster.md work as documented. They run in a separate network namespace.
func TestClusterPage(t *testing.T) {
	t.Parallel()
	need(t, "redis-cli")
	need(t, "redis-server")
	need(t, "unshare")
	need(t, "ip")
	if os.Geteuid() != 0 {
		t.Skip("needs root: the documented fixed ports require a network namespace")
	}
	alone := codeOf(t, "cluster.md", "Single-node cluster", "")[0]
	three := codeOf(t, "cluster.md", "Three masters with replicas", "")[0]
	grow := codeOf(t, "cluster.md", "Scaling out", "")[0]
	move := codeOf(t, "cluster.md", "Resharding", "")[0]
	replace := codeOf(t, "cluster.md", "Migrating from Redis Cluster", "")[0]
	redis := strings.NewReplacer("./vedette server", "redis-server")
	for name, script := range map[string]string{
		"alone": alone + "redis-cli -c -p 7000 get greeting",
		"grow":  three + grow + "echo\n./vedette status --cluster 127.0.0.1:7008 | grep -c master\nredis-cli -c -p 7007 get greeting",
		"move":  three + move + "redis-cli -c -p 7003 get greeting",
		"come":  redis.Replace(three) + replace + "redis-cli -c -p 7011 get greeting",
		"leave": three + redis.Replace(replace) + "redis-cli -c -p 7011 get greeting",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			if err := os.Symlink(vedette, dir+"/vedette"); err != nil {
				t.Fatal(err)
			}
			all := exec.Command("unshare", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec",
				"ip link set lo up\n"+strings.ReplaceAll(script, "/tmp/", dir+"/"))
			all.Dir = dir
			out, err := output(t, all, docScriptTimeout)
			if err != nil || !strings.HasSuffix(out, "hello\n") || name == "grow" && !strings.HasSuffix(out, "\n4\nhello\n") {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// docScriptTimeout allows for a busy host. The documented commands have no timeouts of their own.
const docScriptTimeout = 5 * time.Minute
