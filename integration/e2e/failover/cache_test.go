package failover

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A full sync must not leave a file from which a deleted key returns.
func TestCacheRestartsEmpty(t *testing.T) {
	harness.Parallel(t)
	s := startCache(t)
	old := s.Servers[0]
	harness.Equal(t, harness.Dial(t, old).Do("SET", "k", "1").Text, "OK")
	old.Stop()
	old.Restart()
	s.AwaitMaster(old)
	s.AwaitSettled()
	master, err := s.AgreedMaster()
	harness.Must(t, err)
	harness.Equal(t, harness.Dial(t, master).Do("DEL", "k").Text, "1")

	all := slices.Concat(s.Sentinels, s.Servers)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.Restart()
	}
	harness.Eventually(t, func() error { return s.CheckTopology(awaitWritable(t, s)) })
	for _, p := range s.Servers {
		var exists harness.Reply
		harness.Eventually(t, func() error { // a role change closes connections
			exists, err = harness.Query(p, "EXISTS", "k")
			return err
		})
		harness.Equal(t, exists.Text, "0")
	}
}

// A replica that has missed a deletion keeps its memory while the other servers restart. Whenever it returns, it must
// not become the master.
func TestOutdatedCacheLosesToAnEmptyOne(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, name := range []string{"returns early", "returns late", "master stays down"} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			s := startCache(t)
			master, outdated := s.Servers[0], s.Servers[2]
			c := harness.Dial(t, master)
			for i := range 50 {
				c.Do("SET", fmt.Sprint("k", i), "1")
			}
			harness.Equal(t, c.Do("WAIT", "2", "0").Text, "2")
			outdated.Freeze()
			c.Do("CLIENT", "KILL", "TYPE", "replica")
			harness.Equal(t, c.Do("DEL", "k0").Text, "1")
			time.Sleep(4 * time.Second) // the sentinels record the offsets twice

			for _, p := range s.Servers[:2] {
				p.Kill()
			}
			survivors := s.Servers
			if name == "master stays down" {
				survivors = s.Servers[1:]
				s.SentinelCommand(0, "SET", harness.MasterName, "failover-timeout", "3000")
			} else {
				master.Restart()
			}
			s.Servers[1].Restart()
			if name == "returns late" {
				awaitWritable(t, s)
			}
			outdated.Signal(syscall.SIGCONT)
			awaitWritable(t, s)
			for _, p := range survivors {
				harness.Eventually(t, func() error {
					if harness.Dial(t, p).Do("EXISTS", "other").Text != "1" {
						return fmt.Errorf("%s lacks the new master's write", p.Addr())
					}
					return nil
				})
				harness.Equal(t, harness.Dial(t, p).Do("EXISTS", "k0").Text, "0")
			}
		})
	}
}

func startCache(t *testing.T) *harness.Set {
	return harness.StartSet(t, harness.Without(reference.AOF|reference.NoLoss), harness.NoSnapshots, harness.ServerLines("maxmemory-policy allkeys-lru"))
}

// awaitWritable returns the master, once it accepts a write.
func awaitWritable(t *testing.T, s *harness.Set) (master *harness.Process) {
	t.Helper()
	harness.Eventually(t, func() (err error) {
		if master, err = s.AgreedMaster(); err != nil {
			return err
		}
		_, err = harness.Query(master, "SET", "other", "1")
		return err
	})
	return master
}
