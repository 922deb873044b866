package sim

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// A real file system loses power, and with it everything that was not fsynced. The server then has exactly
// its last snapshot, whether that was the first one or replaced another.
func TestSnapshotSurvivesPowerCut(t *testing.T) {
	disk, err := sandbox.NewDisk(filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		skip.Unsupported(t, err)
	}
	defer func() {
		if err := disk.Close(false); err != nil {
			t.Error(err)
		}
	}()
	simulate(t, 1, func(_ *testing.T, c *cluster) {
		c.extraConf = "shutdown-on-sigterm nosave now force\n"
		n := &node{c: c, name: "n1", host: c.net.Host("10.0.1.1"), dir: disk.Dir}
		c.nodes = append(c.nodes, n)
		defer c.stop()
		n.configure()
		c.must(disk.Sync())
		n.start("")
		for _, save := range []string{"BGSAVE", "BGSAVE", "SAVE"} {
			c.awaitWritable("probe", n)
			saved, _ := c.writeFor(n, "saved", time.Second)
			c.command(n.addr(), save)
			unsaved, _ := c.writeFor(n, "unsaved", time.Second)
			n.kill()
			c.must(disk.CutPower())
			n.start("")
			c.awaitWritable("probe", n)
			c.wantKept(n, append(saved, unsaved...), len(saved))
		}
	})
}
