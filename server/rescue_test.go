package server

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// A demoted master saves a rescue file if it has writes that the new master lacks, and not otherwise.
func TestRescueFileOnDemotion(t *testing.T) {
	old, next := startServer(t, nil), startServer(t, nil)
	next.replicaOf(old)
	old.do("SET both 1")
	next.waitInSync(old)
	eventually(t, "an acknowledgement", func() bool { return old.do("WAIT 1 1000") == "1" })
	next.do("REPLICAOF NO ONE")
	next.do("SET new 1")
	eventually(t, "the replica is gone", func() bool { return old.info("connected_slaves") == "0" })
	old.do("SET alone 1")
	old.replicaOf(next)
	old.want("GET alone", "(nil)")
	old.want("GET new", "1")
	kept := func(n *testServer) []string {
		files, _ := filepath.Glob(filepath.Join(n.dir, "dump.rdb.alone-*"))
		return files
	}
	eventually(t, "the rescue file exists", func() bool { return len(kept(old)) == 1 })
	saved := startServer(t, func(c *config.Config) { c.Dir, c.DBFilename = old.dir, filepath.Base(kept(old)[0]) })
	saved.want("GET alone", "1")
	saved.want("GET both", "1")
	saved.want("GET new", "(nil)")

	eventually(t, "an acknowledgement", func() bool { return next.do("WAIT 1 1000") == "1" })
	old.do("REPLICAOF NO ONE")
	next.replicaOf(old)
	time.Sleep(50 * time.Millisecond)
	if files := kept(next); len(files) > 0 {
		t.Errorf("unexpected rescue files: %v", files)
	}
}

// A restarted master also saves a rescue file if it loaded writes that the new master lacks.
func TestRescueFileAfterRestart(t *testing.T) {
	old, next := startServer(t, nil), startServer(t, nil)
	next.replicaOf(old)
	old.do("SET both 1")
	next.waitInSync(old)
	old.do("SAVE")
	equal := copyDump(t, old)
	next.do("REPLICAOF NO ONE")
	next.do("SET new 1")
	eventually(t, "the replica is gone", func() bool { return old.info("connected_slaves") == "0" })
	old.do("SET alone 1")
	old.do("SAVE")
	for dir, kept := range map[string]int{equal: 0, copyDump(t, old): 1} {
		back := startServer(t, func(c *config.Config) { c.Dir = dir })
		back.want("GET both", "1")
		back.replicaOf(next)
		back.want("GET new", "1")
		back.want("GET alone", "(nil)")
		find := func() []string {
			files, _ := filepath.Glob(filepath.Join(dir, "dump.rdb.alone-*"))
			return files
		}
		if kept == 0 {
			if files := find(); len(files) > 0 {
				t.Errorf("unexpected rescue files: %v", files)
			}
			continue
		}
		eventually(t, "the rescue file exists", func() bool { return len(find()) == 1 })
		saved := startServer(t, func(c *config.Config) { c.Dir, c.DBFilename = dir, filepath.Base(find()[0]) })
		saved.want("GET alone", "1")
	}
}

// copyDump copies a server's dump.rdb to a new directory and returns that directory.
func copyDump(t *testing.T, n *testServer) string {
	dir := t.TempDir()
	data, err := os.ReadFile(filepath.Join(n.dir, "dump.rdb"))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "dump.rdb"), data, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
