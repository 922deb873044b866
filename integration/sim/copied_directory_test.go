package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func (n *node) copyID() string {
	n.c.client.drop(n.addr())
	return info.Map(n.c.command(n.addr(), "INFO", "replication"))["noloss_copy"]
}

// n3 starts from a copy of n2's directory and acknowledges writes that n2 lacks. n2 must not be promoted.
func TestNoLossCopiedDirectory(t *testing.T) {
	for name, stop := range map[string]func(*node){"stopped": (*node).kill, "running": func(*node) {}} {
		t.Run(name, func(t *testing.T) {
			withIdleCluster(t, 1, func(c *cluster) {
				failoverVariant{noLoss: true}.prepare(c)
				c.enableAOFAlways()
				c.incrCounter()
				original, clone := c.nodes[1], c.nodes[2]
				id := original.copyID()
				clone.kill()
				stop(original)
				c.copyDir(original.dir, clone.dir)
				clone.setDirInConf(original.dir)
				if original.proc == nil {
					original.start("")
				}
				time.Sleep(3 * time.Second)
				c.inject("cut n1 n2")
				clone.start("")
				clone.crash() // a restart before the first sync must not legitimize the ID
				clone.start("")
				time.Sleep(5 * time.Second)
				if original.copyID() != id || clone.copyID() == id {
					c.t.Errorf("copy ID %s: the original has %s, and the clone %s", id, original.copyID(), clone.copyID())
				}
				want := c.incrCounter()
				c.inject("crash n1")
				c.inject("crash n3")
				c.inject("heal")
				time.Sleep(10 * time.Second)
				c.clearFaults()
				c.wantCounter(want)
			})
		})
	}
}

// A directory that was moved looks like a copy. The replica set must resume even if all were moved.
func TestNoLossMovedDirectories(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		c.enableAOFAlways()
		want := c.incrCounter()
		for _, n := range c.nodes {
			n.crash()
			old := n.dir
			n.dir += ".moved"
			c.copyDir(old, n.dir)
			n.setDirInConf(old)
		}
		c.clearFaults()
		c.wantCounter(want)
	})
}

// setDirInConf updates a configuration file that was copied from the directory old.
func (n *node) setDirInConf(old string) {
	text, err := os.ReadFile(n.confPath())
	n.c.must(err)
	n.c.must(os.WriteFile(n.confPath(), []byte(strings.ReplaceAll(string(text), old, n.dir)), 0o644))
}

// A marker file of an older version names no owner. It keeps its copy ID, and gets one at startup.
func TestNoLossMarkerWithoutOwner(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		failoverVariant{noLoss: true}.prepare(c)
		c.enableAOFAlways()
		c.incrCounter() // acknowledged only once the AOFs are complete
		n := c.nodes[1]
		id, path := n.copyID(), filepath.Join(n.dir, "dump.rdb.no-loss")
		n.crash()
		text, err := os.ReadFile(path)
		c.must(err)
		owner := regexp.MustCompile("(?m)^owner .*\n")
		c.must(os.WriteFile(path, owner.ReplaceAll(text, nil), 0o644))
		c.clearFaults()
		c.incrCounter()
		if text, _ = os.ReadFile(path); n.copyID() != id || !owner.Match(text) {
			c.t.Errorf("copy ID %s became %s, with the marker %q", id, n.copyID(), text)
		}
	})
}
