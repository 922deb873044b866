package server

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// A master that wrote when its replicas had gone to another one keeps its data in a file before it
// follows that. One whose replica has everything does not.
func TestWhatOnlyTheOldMasterHad(t *testing.T) {
	old, next := ours(t, nil), ours(t, nil)
	next.follow(old)
	old.do("SET both 1")
	next.inStep(old)
	eventually(t, "an acknowledgement", func() bool { return old.do("WAIT 1 1000") == "1" })
	next.do("REPLICAOF NO ONE")
	next.do("SET new 1")
	eventually(t, "the replica is gone", func() bool { return old.info("connected_slaves") == "0" })
	old.do("SET alone 1")
	old.follow(next)
	old.want("GET alone", "(nil)")
	old.want("GET new", "1")
	kept := func(n *testServer) []string {
		files, _ := filepath.Glob(filepath.Join(n.dir, "dump.rdb.alone-*"))
		return files
	}
	eventually(t, "a file", func() bool { return len(kept(old)) == 1 })
	saved := ours(t, func(c *config.Config) { c.Dir, c.DBFilename = old.dir, filepath.Base(kept(old)[0]) })
	saved.want("GET alone", "1")
	saved.want("GET both", "1")
	saved.want("GET new", "(nil)")

	eventually(t, "an acknowledgement", func() bool { return next.do("WAIT 1 1000") == "1" })
	old.do("REPLICAOF NO ONE")
	next.follow(old)
	time.Sleep(50 * time.Millisecond)
	if files := kept(next); len(files) > 0 {
		t.Errorf("kept though nothing is lost: %v", files)
	}
}

// So does a server that had such writes on disk when it started.
func TestWhatOnlyADeadMasterHad(t *testing.T) {
	old, next := ours(t, nil), ours(t, nil)
	next.follow(old)
	old.do("SET both 1")
	next.inStep(old)
	old.do("SAVE")
	equal := copyDump(t, old)
	next.do("REPLICAOF NO ONE")
	next.do("SET new 1")
	eventually(t, "the replica is gone", func() bool { return old.info("connected_slaves") == "0" })
	old.do("SET alone 1")
	old.do("SAVE")
	for dir, kept := range map[string]int{equal: 0, copyDump(t, old): 1} {
		back := ours(t, func(c *config.Config) { c.Dir = dir })
		back.want("GET both", "1")
		back.follow(next)
		back.want("GET new", "1")
		back.want("GET alone", "(nil)")
		find := func() []string {
			files, _ := filepath.Glob(filepath.Join(dir, "dump.rdb.alone-*"))
			return files
		}
		if kept == 0 {
			if files := find(); len(files) > 0 {
				t.Errorf("kept though nothing is lost: %v", files)
			}
			continue
		}
		eventually(t, "a file", func() bool { return len(find()) == 1 })
		saved := ours(t, func(c *config.Config) { c.Dir, c.DBFilename = dir, filepath.Base(find()[0]) })
		saved.want("GET alone", "1")
	}
}

// copyDump returns a folder with the snapshot that a server has saved.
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
