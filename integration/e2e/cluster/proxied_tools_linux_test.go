package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// tool runs a subcommand as the administrator. It fails unless the command succeeds and prints all of wants.
func (c *proxiedCluster) tool(command string, wants ...string) error {
	cmd := exec.CommandContext(c.t.Context(), harness.Vedette, strings.Fields(command)...)
	cmd.Env = append(os.Environ(), "VEDETTE_PROFILE="+c.Profile())
	out, err := cmd.CombinedOutput()
	for _, want := range wants {
		if err == nil && !strings.Contains(string(out), want) {
			err = fmt.Errorf("no %q", want)
		}
	}
	if err != nil {
		return fmt.Errorf("vedette %s: %w:\n%s", command, err, out)
	}
	return nil
}

// countKeys asks each master that a port lists, as cluster clients do for DBSIZE and KEYS.
func (c *proxiedCluster) countKeys(port int) (keys int) {
	for _, n := range diagnosis.ParseNodes(c.dial(port).Do("CLUSTER", "NODES").Text, "") {
		own, err := strconv.Atoi(strings.TrimPrefix(n.Addr, "127.0.0.1:"))
		harness.Must(c.t, err)
		count, err := strconv.Atoi(c.dial(own).Do("DBSIZE").Text)
		harness.Must(c.t, err)
		keys += count
	}
	return keys
}

// checkTools needs a new cluster with two shards, and leaves a key in each.
func (c *proxiedCluster) checkTools() {
	t := c.t
	for shard, number := range []int{1, 16000} {
		harness.Equal(t, c.dial(c.ProxyPortOf(shard)).Do("SET", keyInSlot(number), "v").Text, "OK")
	}
	for _, port := range []int{c.Proxy.Port, c.ProxyPortOf(0), c.ProxyPortOf(1)} {
		harness.Equal(t, c.countKeys(port), 2)
	}
	for options, want := range map[string]string{
		"":                            "master of 2 shards",
		"--proxy " + c.Proxy.Addr():   "proxy  of 2 shards",
		"--master " + c.MasterName(1): "master " + c.master(1).Addr(),
	} {
		harness.Eventually(t, func() error { return c.tool("watch --for 600ms --every 200ms "+options, want) })
	}
}

func TestLongDrillBehindTheProxy(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Alone(t) // a drill refuses to start while a server is slow
	c := startProxiedCluster(t)
	for _, scenario := range []string{"switchover", "move-slots"} {
		harness.Eventually(t, func() error { return c.tool("status") })
		harness.Must(t, c.tool(fmt.Sprintf("drill run %s --yes --master %s --proxy %s --max-outage %s --output %s/report.json",
			scenario, c.MasterName(1), c.Proxy.Addr(), harness.WaitTimeout, t.TempDir()), "will also write through the proxy"))
	}
	harness.Equal(t, c.countKeys(c.Proxy.Port), 0)
}
