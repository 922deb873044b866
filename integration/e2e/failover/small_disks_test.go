package failover

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// smallSet is the reference deployment on small volumes, with an application behind a proxy.
type smallSet struct {
	*harness.Set
	proxy harness.Proxy
	app   *harness.Client
}

// startOnSmallDisks gives each data server a tmpfs of the given size in MB, in a private mount namespace.
func startOnSmallDisks(t *testing.T, sizes [3]int, variations ...harness.Variation) smallSet {
	unshare := harness.Need(t, "unshare")
	if err := exec.Command(unshare, "-m", "mount", "-t", "tmpfs", "none", t.TempDir()).Run(); err != nil {
		skip.Unsupported(t, "not allowed to mount a file system in a namespace")
	}
	s := harness.StartServers(t, variations...)
	for i, p := range s.Servers {
		p.Kill()
		volume := filepath.Join(p.Dir, "store")
		harness.Must(t, os.Mkdir(volume, 0o700))
		p.AppendConf("dir " + volume)
		p.Wrap(unshare, "-m", "sh", "-c", fmt.Sprintf(`mount -t tmpfs -o size=%dm none "$0" && exec "$@"`, sizes[i]), volume)
		p.Restart()
	}
	s.AddSentinels(harness.Vedette, 3)
	s.AwaitSettled()
	proxy := s.AddProxy()
	return smallSet{s, proxy, harness.Dial(t, proxy.Process)}
}

// keysPerMB is the number of keys that smallSet.write needs for a megabyte.
const keysPerMB = 16

// write sets the keys from first on to values that do not compress, in pipelines of a megabyte. It stops
// at an error.
func (s smallSet) write(first, megabytes int) (keys int, refusal string) {
	value := make([]byte, 1<<20/keysPerMB)
	for keys < megabytes*keysPerMB && refusal == "" {
		for i := range keysPerMB {
			rand.Read(value)
			s.app.Send("SET", fmt.Sprint(first+keys+i), string(value))
		}
		for range keysPerMB {
			r, err := s.app.Read()
			harness.Must(s.T, err)
			if r.Text != "OK" {
				refusal = r.Text
			} else if refusal == "" {
				keys++
			}
		}
	}
	return keys, refusal
}

func (s smallSet) mustWrite(first, megabytes int) {
	s.T.Helper()
	if keys, refusal := s.write(first, megabytes); refusal != "" {
		s.T.Fatalf("after %d keys: %s", keys, refusal)
	}
}

// checkOnlyGrowthIsRefused uses a new connection, and deletes the key 0.
func (s smallSet) checkOnlyGrowthIsRefused() {
	s.T.Helper()
	c := harness.Dial(s.T, s.proxy.Process)
	for _, command := range [][]string{{"SET", "k", "v"}, {"EVAL", "redis.call('set', 'k', 'v')", "0"}} {
		harness.Must(s.T, c.Try(command, "-MISCONF Too few servers have disk space"))
	}
	harness.Equal(s.T, c.Do("PING").Text, "PONG")
	harness.Equal(s.T, len(c.Do("GET", "0").Text), 1<<20/keysPerMB)
	harness.Equal(s.T, c.Do("DEL", "0").Text, "1")
	harness.Equal(s.T, c.Do("EVAL", "return redis.call('del', '1')", "0").Text, "1")
	harness.Eventually(s.T, func() error {
		out, status := s.RunTool("status")
		if status == 0 || !strings.Contains(out, "has no room for more data") {
			return fmt.Errorf("exit status %d:\n%s", status, out)
		}
		return nil
	})
}

func (s smallSet) awaitWrites() {
	s.T.Helper()
	harness.Eventually(s.T, func() error { return s.app.Try([]string{"SET", "k", "v"}, "+OK") })
	s.AwaitNoLossState("safe")
}

func TestEqualDisksDoNotFill(t *testing.T) {
	size := 50
	if tier.Includes(t, tier.Full) {
		size = 200
		// Writers wait at most ten seconds for a rewrite. Beside other tests, one of 80 MB can take longer.
		harness.Alone(t)
	} else {
		harness.Parallel(t)
	}
	s := startOnSmallDisks(t, [3]int{size, size, size})
	for range 4 {
		s.mustWrite(0, size*3/10+(size-50)*2/15) // 15 or 80 MB
	}
	history, _ := s.RunTool("history") // a starved host can cause a failover too
	if strings.Contains(history, "disk") {
		t.Errorf("overwriting has caused a failover:\n%s", history)
	}
	keys, _ := s.write(0, size)
	t.Logf("volumes of %d MB hold %d MB", size, keys/keysPerMB)
	s.checkOnlyGrowthIsRefused()
	for key := range keys / 2 {
		s.app.Do("DEL", fmt.Sprint(key))
	}
	s.awaitWrites()
	s.mustWrite(keys/2, keys/2/keysPerMB)
}

// compactAOF rewrites the AOF of p until it holds one copy of a dataset of the given size.
func compactAOF(t *testing.T, p *harness.Process, size int) {
	t.Helper()
	c := harness.Dial(t, p)
	harness.Eventually(t, func() error {
		if c.Info("persistence", "aof_rewrite_in_progress") != "0" {
			return fmt.Errorf("%s: a rewrite is running", p.Name)
		}
		base, err := strconv.Atoi(c.Info("persistence", "aof_base_size"))
		if err == nil && base < size {
			reply := c.Do("BGREWRITEAOF")
			return fmt.Errorf("%s: the last rewrite left %d bytes; another one: %s", p.Name, base, reply.Text)
		}
		return err
	})
	// The old files are deleted in the background.
	harness.Eventually(t, func() error {
		var fs syscall.Statfs_t
		err := syscall.Statfs(volumeOf(p), &fs)
		if used := int(fs.Blocks-fs.Bfree) * int(fs.Bsize); used >= 2*size {
			return fmt.Errorf("%s: %d bytes are in use", p.Name, used)
		}
		return err
	})
}

func TestDisksThatOthersHaveFilled(t *testing.T) {
	harness.Parallel(t)
	s := startOnSmallDisks(t, [3]int{50, 50, 50})
	s.mustWrite(0, 12)
	// Otherwise a server may start a rewrite while its disk fills. That fails, and frees its file's space again.
	for _, p := range s.Servers {
		compactAOF(t, p, 12<<20)
	}
	for _, p := range slices.Backward(s.Servers) { // the master last, so that no failover can help
		fillDisk(t, p)
		harness.Eventually(t, func() error {
			if room := harness.Dial(t, p).Info("persistence", "vedette_disk_room"); room != "2" {
				return fmt.Errorf("%s: vedette_disk_room:%s", p.Name, room)
			}
			return nil
		})
	}
	s.checkOnlyGrowthIsRefused()
	harness.Equal(t, s.app.Do("FLUSHALL").Text, "OK")
	s.awaitWrites()
}

func TestUnequalDisks(t *testing.T) {
	tier.Need(t, tier.Full)
	for name, c := range map[string]struct {
		sizes   [3]int
		refused bool
	}{
		"a small master":     {[3]int{40, 200, 200}, false},
		"a small replica":    {[3]int{200, 40, 200}, false},
		"two small replicas": {[3]int{200, 40, 40}, true},
	} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			s := startOnSmallDisks(t, c.sizes)
			if !c.refused {
				s.mustWrite(0, 45)
				s.AwaitStatus(1, "disk")
			} else {
				s.write(0, 45)
				s.checkOnlyGrowthIsRefused()
			}
			harness.Equal(t, s.app.Do("FLUSHALL").Text, "OK")
			s.awaitWrites()
		})
	}
}

func TestMaxmemoryFitsSmallDisks(t *testing.T) {
	harness.Parallel(t)
	s := startOnSmallDisks(t, [3]int{500, 500, 500}, harness.ServerLines("maxmemory auto:3"))
	harness.Eventually(t, func() error {
		limit := harness.Dial(t, s.Servers[0]).Info("memory", "maxmemory_human")
		if !strings.HasPrefix(limit, "12") || !strings.HasSuffix(limit, ".00M") { // a quarter of what is free
			return fmt.Errorf("maxmemory is %s", limit)
		}
		return nil
	})
}

// A server that could not rewrite its AOF for a while has filled its disk with it. No new AOF fits beside that one.
func TestReplicaReplacesTheAOFThatFillsItsDisk(t *testing.T) {
	async := harness.Without(reference.NoLoss)
	for name, variation := range map[string]harness.Variation{"reference": harness.Without(0), "asynchronous": async, "full sync": harness.Without(0)} {
		t.Run(name, func(t *testing.T) {
			if name != "reference" {
				tier.Need(t, tier.Full)
			}
			harness.Parallel(t)
			s := startOnSmallDisks(t, [3]int{200, 40, 200}, variation)
			replica := s.Servers[1]
			c := harness.Dial(t, replica)
			harness.Equal(t, c.Do("CONFIG", "SET", "auto-aof-rewrite-percentage", "0").Text, "OK")
			for range 9 {
				s.mustWrite(0, 5)
			}
			awaitInfo(t, c, "aof_last_write_status", "err")
			if name == "full sync" {
				s.forceFullSync(replica)
			}
			harness.Equal(t, c.Do("CONFIG", "SET", "auto-aof-rewrite-percentage", "100").Text, "OK")
			awaitInfo(t, c, "aof_last_write_status", "ok")
			awaitInfo(t, c, "vedette_disk_room", "")
			s.AwaitSettled()
			s.MustTool(nil, "check-aof", filepath.Join(fmt.Sprintf("/proc/%d/root", replica.PID()), replica.Dir, "store/appendonlydir"))
		})
	}
}

func awaitInfo(t *testing.T, c *harness.Client, field, want string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if got := c.Info("persistence", field); got != want {
			return fmt.Errorf("%s:%s", field, got)
		}
		return nil
	})
}

// forceFullSync makes a replica miss more writes than its master keeps for it.
func (s smallSet) forceFullSync(replica *harness.Process) {
	c, master := harness.Dial(s.T, replica), harness.Dial(s.T, s.Servers[0])
	user, password := c.Do("CONFIG", "GET", "masteruser").Strings()[1], c.Do("CONFIG", "GET", "masterauth").Strings()[1]
	harness.Equal(s.T, c.Do("CONFIG", "SET", "masteruser", "unknown", "masterauth", "wrong").Text, "OK")
	c.Do("CLIENT", "KILL", "TYPE", "master")
	before := master.Info("stats", "sync_full")
	for range 20 {
		s.mustWrite(0, 5)
	}
	harness.Equal(s.T, c.Do("CONFIG", "SET", "masteruser", user, "masterauth", password).Text, "OK")
	harness.Eventually(s.T, func() error {
		if master.Info("stats", "sync_full") == before {
			return errors.New("no full sync has begun")
		}
		return nil
	})
}
