package failover

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Two of three hosts freeze, and an operator promotes the surviving Redis server by hand. Its writes either survive
// through the advised command, or are reported as lost.
func TestLongManualPromotionWithoutMajority(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	for _, takeover := range []bool{false, true} {
		t.Run(fmt.Sprint("takeover=", takeover), func(t *testing.T) {
			harness.Parallel(t)
			s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis, redis))
			s.WriteKeys(s.Servers[0], "before")
			survivor, frozen := s.Servers[1], []*harness.Process{s.Servers[0], s.Servers[2], s.Sentinels[1], s.Sentinels[2]}
			for _, p := range frozen {
				p.Freeze()
			}
			awaitStatus := func(pattern string) (match string) {
				harness.Eventually(t, func() error {
					out, _ := s.RunTool("status", "--timeout", "2s")
					if match = regexp.MustCompile(pattern).FindString(strings.Join(strings.Fields(out), " ")); match == "" {
						return fmt.Errorf("want %s, got %s", pattern, out)
					}
					return nil
				})
				return match
			}
			awaitStatus("REPLICAOF NO ONE")
			harness.MustOK(t, survivor.Addr(), "REPLICAOF", "NO", "ONE")
			harness.MustOK(t, survivor.Addr(), "SET", "alone", "1")
			awaitStatus("will be discarded")
			if takeover {
				s.MustTool(nil, append(strings.Fields(awaitStatus(`failover \S+ --takeover --force --to \S+ --sentinel [\d.]+:\d+`)), "--yes")...)
			}
			for _, p := range frozen {
				p.Signal(syscall.SIGCONT)
			}
			harness.Eventually(t, func() error {
				master, err := s.AgreedMaster()
				if err != nil {
					return err
				}
				if takeover && master != survivor {
					return fmt.Errorf("the master is %s", master.Addr())
				}
				return s.CheckTopology(master)
			})
			kept := strings.Contains(strings.Join(harness.KeysOf(t, survivor.Addr()), " "), "alone")
			if takeover && !kept {
				t.Error("the takeover lost the write")
			} else if !kept {
				awaitStatus("Writes were lost")
			}
		})
	}
}
