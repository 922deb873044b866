package failover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// writePages makes the AOFs several pages long.
func writePages(s *harness.Set, master *harness.Process) {
	c := harness.Dial(s.T, master)
	for range 20 {
		harness.Equal(s.T, c.Do("SET", "padding", strings.Repeat("x", 1000)).Text, "OK")
	}
	s.WriteKeys(master, "before")
}

// zeroPage overwrites the second page of a stopped server's AOF, and returns a function that undoes that.
func zeroPage(p *harness.Process) (repair func()) {
	paths, _ := filepath.Glob(filepath.Join(p.Dir, "appendonlydir/*.incr.aof"))
	path := paths[len(paths)-1]
	intact, err := os.ReadFile(path)
	harness.Must(p.T, err)
	damaged := append([]byte(nil), intact...)
	clear(damaged[4096:8192])
	harness.Must(p.T, os.WriteFile(path, damaged, 0o644))
	return func() { harness.Must(p.T, os.WriteFile(path, intact, 0o644)) }
}

func TestDamagedCopyIsReplaced(t *testing.T) {
	for name, variation := range map[string]harness.Variation{"reference": harness.Without(0), "asynchronous": harness.Without(reference.NoLoss)} {
		t.Run(name, func(t *testing.T) {
			if name != "reference" {
				tier.Need(t, tier.Full)
			}
			harness.Parallel(t)
			s := harness.StartSet(t, variation)
			master, replica := s.Servers[0], s.Servers[1]
			writePages(s, master)
			for _, p := range []*harness.Process{replica, master} {
				s.AwaitSettled()
				if p == master { // it returns before the sentinels can replace it
					s.MustTool(nil, "pause", harness.MasterName)
				}
				p.Kill()
				zeroPage(p)
				p.Start()
				if p == master {
					s.AwaitStatus(2, "which is damaged")
					s.MustTool(nil, "resume", harness.MasterName)
				}
				s.AwaitStatus(0, p.Addr()+" has replaced damaged data files")
				s.AwaitSettled()
				s.CheckKeys(p, "before")
				harness.Must(t, os.RemoveAll(filepath.Join(p.Dir, "appendonlydir/appendonly.aof.damaged")))
			}
			s.CheckKeys(s.AwaitMaster(master), "before")
		})
	}
}

// Without an intact copy, no empty server may become the master, and a repaired one brings the data back.
func TestAllCopiesAreDamaged(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Without(reference.NoLoss), harness.ShortTimers)
	master := s.Servers[0]
	writePages(s, master)
	s.AwaitSettled()
	for _, p := range s.Servers {
		p.Freeze()
	}
	var repairs []func()
	for _, p := range s.Servers {
		p.Kill()
		repairs = append(repairs, zeroPage(p))
	}
	for _, p := range s.Servers {
		p.Start()
	}
	s.AwaitStatus(2, "repair its files with vedette check-aof")
	s.Servers[1].Stop()
	repairs[1]()
	s.Servers[1].Restart()
	s.CheckKeys(s.AwaitMaster(master), "before")
	s.AwaitSettled()
	s.CheckKeys(master, "before")
}

func TestStatusNamesATruncatedAOF(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t)
	replica := s.Servers[1]
	writePages(s, s.Servers[0])
	s.AwaitSettled()
	replica.Kill()
	paths, _ := filepath.Glob(filepath.Join(replica.Dir, "appendonlydir/*.incr.aof"))
	harness.Must(t, os.Truncate(paths[len(paths)-1], 10_000))
	replica.Start()
	s.AwaitStatus(0, replica.Addr()+" has started with a truncated AOF")
	s.AwaitSettled()
	s.CheckKeys(replica, "before")
}
