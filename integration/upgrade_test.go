package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// firstRelease is the commit of the first release, withoutClusters the last one whose sentinels cannot lead a
// Redis Cluster, and withModules one that runs modules.
const firstRelease, withoutClusters, withModules = "c5c481f", "c651a33", "4ab1eea"

// A set of the first release is upgraded as docs/upgrade.md says, one process at a time with the
// files it has, while a client writes, and goes back the same way. Sentinels of both builds decide
// failovers together. No-loss operation is refused until everybody knows it.
func TestLongUpgradeFromFirstRelease(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, firstRelease)
	began := time.Now()
	u := &upgrade{set: newSet(t, old, old, old)}
	for _, p := range u.data {
		if _, err := ask(p, "CONFIG", "SET", "save", "3600 1"); err != nil {
			t.Fatal(err)
		}
		p.Args = append(p.Args, "--save", "3600 1")
	}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	u.refused(u.sentinels[0], "Unknown option")

	u.change(u.sentinels[0], vedette)
	u.failOver(u.sentinels[1]) // led by an old one
	u.refused(u.sentinels[0], "is not a Vedette that knows it")
	u.change(u.sentinels[1], vedette)
	u.masterDies()
	u.change(u.sentinels[2], vedette)
	u.changeData(vedette)
	u.setNoLoss("yes")
	u.awaitSafe()
	u.writer.awaitMore(t, 20)
	t.Logf("upgraded after %v", time.Since(began).Round(time.Millisecond))

	u.setNoLoss("no")
	for _, p := range u.sentinels { // an old one does not start with a line it does not know
		eventually(t, func() error { return inFile(p, "no-loss", false) })
	}
	u.change(u.sentinels[0], old)
	eventually(t, func() error { // until the others have heard what it is now, asked in a way that changes nothing
		_, err := ask(u.sentinels[1], "SENTINEL", "SET", setName, "no-loss", "no")
		if err == nil || !strings.Contains(err.Error(), "upgrade all") {
			return fmt.Errorf("the earlier version is not noticed: %v", err)
		}
		return nil
	})
	u.refused(u.sentinels[1], "upgrade all sentinels first")
	u.change(u.sentinels[1], old)
	last := u.sentinels[2]
	last.stop()
	store := filepath.Join(last.Dir, "vedette-sentinel-"+strconv.Itoa(last.Port))
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	u.change(last, old)
	eventually(t, func() error { return formed(last, 3) })
	u.changeData(old)
	u.allThere()
	t.Logf("back after %v", time.Since(began).Round(time.Millisecond))
}

// Sentinels that know nothing of clusters are upgraded. As long as one is left, a cluster that is monitored keeps
// its votes; then they lead it, and go on if one of them goes back. Their old set has lost nothing.
func TestLongUpgradeThenCluster(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withoutClusters)
	u := &upgrade{set: newSet(t, old, old, old)}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	c := startCluster(t, 3, "")
	leads := func(shard string, node int) {
		t.Helper()
		eventually(t, func() error {
			r, err := ask(u.sentinels[0], "SENTINEL", "GET-MASTER-ADDR-BY-NAME", shard)
			if err == nil && (len(r.elems) != 2 || r.elems[1].text != strconv.Itoa(c.Nodes[node].Port)) {
				err = fmt.Errorf("%s is at %v, not at port %d", shard, r.elems, c.Nodes[node].Port)
			}
			return err
		})
	}
	u.change(u.sentinels[0], vedette)
	u.tell(0, "MONITOR", "orders", "127.0.0.1", strconv.Itoa(c.Nodes[0].Port), "2")
	u.change(u.sentinels[1], vedette)
	u.masterDies()
	if log := authorityOf(c.Nodes[0].Addr(), "cluster_sentinels"); log != "" {
		t.Errorf("the cluster obeys %s, though a sentinel does not know clusters", log)
	}
	u.change(u.sentinels[2], vedette)
	u.changeData(vedette)
	leads("orders/1", 0)
	setAt(t, u.sentinels[0], "orders", "down-after-milliseconds", "1000")
	awaitReplica(t, c.Nodes[0].Addr())
	c.Nodes[0].Kill()
	leads("orders/1", 3)

	u.replace(u.sentinels[2], old)
	awaitReplica(t, c.Nodes[1].Addr())
	c.Nodes[1].Kill()
	leads("orders/2", 4)
	u.allThere()
}

// Data servers are upgraded, and go back, while a client writes values of a module's own type: nothing that
// was answered is lost.
func TestLongUpgradeAmidWritesOfAModule(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withModules)
	u := &upgrade{set: newSetWith(t, "enable-module-command yes\nappendonly yes\n", old, old, old)}
	u.addSentinels(vedette, 3)
	module, err := filepath.Abs("../module/examples/roaring.wasm")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ask(u.data[0], "MODULE", "LOAD", module); err != nil {
		t.Fatal(err)
	}
	number := func(key string) string { return strings.TrimPrefix(key, "n:") }
	u.writer = u.startWriting("n", func(key string) ([]string, string) {
		return []string{"ROARING.ADD", "numbers", number(key)}, ":"
	})
	u.changeData(vedette)
	u.changeData(old)
	master, err := u.agreed()
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	keys := u.writer.end()
	for _, key := range keys {
		if r, err := ask(master, "ROARING.HAS", "numbers", number(key)); err != nil || r.text != "1" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		t.Errorf("%d of %d numbers are lost", lost, len(keys))
	}
}

// withoutLineage is the last release whose sentinels record no lineage.
const withoutLineage = "e3a198b"

// That release and this one fail over together, and open each other's append-only files and Raft stores.
// Once all processes are upgraded, a master that lost its directory overwrites nothing.
func TestLongUpgradeToLineage(t *testing.T) {
	needLong(t)
	t.Parallel()
	old := buildRelease(t, withoutLineage)
	u := &upgrade{set: newSet(t, old, old, old)}
	u.store(u.data[0], "before")
	for _, p := range u.data {
		dial(t, p).do("CONFIG", "SET", "appendonly", "yes")
		p.Args = append(p.Args, "--appendonly", "yes")
	}
	u.addSentinels(old, 3)
	u.writer = u.startWriter("during")
	u.change(u.sentinels[0], vedette)
	u.changeData(vedette)
	u.failOver(u.sentinels[1], "NOGOODSLAVE") // led by an old one
	u.change(u.sentinels[1], vedette)
	u.change(u.sentinels[2], vedette)
	u.allThere()

	master, err := u.agreed()
	if err != nil {
		t.Fatal(err)
	}
	u.awaitGuards()
	u.store(master, "wiped")
	master.Kill()
	for _, name := range []string{"appendonlydir", "dump.rdb", "dump.rdb.monitored"} {
		if err := os.RemoveAll(filepath.Join(master.Dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	master.restart()
	u.holds(u.awaitMaster(master), "wiped")
	u.awaitSettled()

	u.writer = u.startWriter("later")
	for _, p := range u.sentinels {
		u.change(p, old)
	}
	u.changeData(old)
	u.allThere()
}

// upgrade is a set whose programs change while a client writes.
type upgrade struct {
	*set
	writer *ledger
}

// change restarts a sentinel as another program, and waits as docs/upgrade.md says.
func (u *upgrade) change(p *process, bin string) {
	u.t.Helper()
	u.replace(p, bin)
	eventually(u.t, func() error {
		_, err := ask(p, "SENTINEL", "CKQUORUM", setName)
		return err
	})
}

// changeData restarts the replicas and then the master, which becomes a replica first.
func (u *upgrade) changeData(bin string) {
	u.t.Helper()
	master, err := u.agreed()
	if err != nil {
		u.t.Fatal(err)
	}
	for _, p := range u.data {
		if p != master {
			u.changeReplica(p, bin)
		}
	}
	u.failOver(u.sentinels[0], "NOGOODSLAVE") // until it has heard from the replicas since they started
	u.changeReplica(master, bin)
	u.writer.awaitMore(u.t, 20)
}

func (u *upgrade) changeReplica(p *process, bin string) {
	u.t.Helper()
	u.replace(p, bin)
	eventually(u.t, func() error {
		r, err := ask(p, "INFO", "replication")
		if err == nil && !strings.Contains(r.text, "master_link_status:up") {
			err = errors.New(r.text)
		}
		return err
	})
}

// replace ends a process as systemctl does, and starts another program with its files.
func (u *upgrade) replace(p *process, bin string) {
	u.t.Helper()
	if !p.ended() {
		p.stop()
	}
	p.Program = bin
	p.restart()
}

// masterDies kills the master. What its replicas had is there, and everything else goes on.
func (u *upgrade) masterDies() {
	u.t.Helper()
	u.allThere()
	old, err := u.agreed()
	if err != nil {
		u.t.Fatal(err)
	}
	u.store(old, "killed")
	old.Kill()
	u.holds(u.awaitMaster(old), "killed")
	old.restart()
	u.awaitSettled()
	u.writer = u.startWriter("later")
}

// allThere ends the writer and looks up everything that it was told is written.
func (u *upgrade) allThere() {
	u.t.Helper()
	master, err := u.agreed()
	if err != nil {
		u.t.Fatal(err)
	}
	keys, lost := u.writer.end(), 0
	c := dial(u.t, master)
	for _, key := range keys {
		if r := c.do("GET", key); r.text != "v" {
			lost++
		}
	}
	if lost > 0 || len(keys) == 0 {
		u.t.Errorf("%d of %d acknowledged writes are lost", lost, len(keys))
	}
}

// refused waits until a sentinel says why no-loss operation cannot be switched on.
func (u *upgrade) refused(p *process, why string) {
	u.t.Helper()
	eventually(u.t, func() error {
		r, err := ask(p, "SENTINEL", "SET", setName, "no-loss", "yes")
		if err == nil {
			u.t.Fatalf("SENTINEL SET no-loss yes: %q", r.text)
		}
		if strings.Contains(err.Error(), why) {
			return nil
		}
		return fmt.Errorf("%w; it is to say %q", err, why) // a failover may be about to end
	})
}

// buildRelease builds the program of an earlier commit from the history of this repository, with the versions
// of other modules that are here already.
func buildRelease(t *testing.T, commit string) string {
	t.Helper()
	git := need(t, "git")
	if exec.Command(git, "-C", "..", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("commit %s is not in the history here: this is no full clone", commit)
	}
	dir := t.TempDir()
	archive := exec.Command(git, "archive", commit)
	archive.Dir = ".."
	unpack := exec.Command("tar", "x", "-C", dir)
	var err error
	if unpack.Stdin, err = archive.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(archive.Start(), unpack.Run(), archive.Wait()); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"go.mod", "go.sum"} {
		b, err := os.ReadFile(filepath.Join("..", name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	// The flags are those of the tests: with others, all libraries would be compiled once more.
	build := exec.Command("go", "build", "-pgo=off", "-o", "earlier", ".")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return filepath.Join(dir, "earlier")
}
