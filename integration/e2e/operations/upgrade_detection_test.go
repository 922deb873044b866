package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// withoutHeartbeats is the last release that lacks fast-detection.
const withoutHeartbeats = harness.Revision0

// If fast-detection is enabled beside an older sentinel or server, a frozen master is replaced only after
// down-after-milliseconds. The sentinels say why, and no acknowledged write is lost.
func TestLongMixedVersionsFallBack(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	old, current := harness.BuildRelease(t, withoutHeartbeats), harness.Vedette
	for _, tc := range []struct {
		older    string
		servers  []string
		fallback string
	}{
		{"master", []string{old, current, current}, "older version, and sends no heartbeats"},
		{"replica", []string{current, old, current}, "older version, and sends no heartbeats"},
		{"sentinel", []string{current, current, current}, "a sentinel runs an older version"},
	} {
		t.Run(tc.older, func(t *testing.T) {
			u := &upgrade{Set: harness.StartSet(t, harness.Plain, harness.Servers(tc.servers...))}
			u.SetNoLoss("yes")
			u.AwaitSettled()
			u.SentinelCommand(0, "SET", harness.MasterName, "fast-detection", "auto")
			upgraded := u.Sentinels
			if tc.older == "sentinel" {
				u.awaitMasterField(upgraded, "silent-wait", "^500$")
				u.downgradeSentinel(u.Sentinels[2], old)
				upgraded = upgraded[:2]
			}
			u.awaitMasterField(upgraded, "fast-detection-fallback", tc.fallback)
			u.writer = workload.StartWriter(u.Set, "during")
			u.writer.AwaitMore(t, 20)

			master, frozen := u.Servers[0], time.Now()
			master.Freeze()
			u.awaitMasterField(u.Sentinels, "config-epoch", "^[1-9]")
			// The wait starts with the first PING that gets no reply, which may precede the freeze.
			if took := time.Since(frozen); took < harness.DownAfter/2 {
				t.Errorf("the master was replaced after only %v", took)
			}
			master.Signal(syscall.SIGCONT)
			u.AwaitMaster(master)
			u.writer.AwaitMore(t, 20)
			u.verifyWrites()
			u.MustTool([]string{"nothing lost"}, "history")
		})
	}
}

// downgradeSentinel restarts a sentinel with a release that does not know fast-detection, which stays enabled.
func (u *upgrade) downgradeSentinel(p *harness.Process, bin string) {
	u.T.Helper()
	p.Stop()
	file := filepath.Join(p.Dir, "sentinel.conf")
	text, err := os.ReadFile(file)
	harness.Must(u.T, err)
	harness.Must(u.T, os.WriteFile(file, regexp.MustCompile(`(?m)^sentinel fast-detection .*$`).ReplaceAll(text, nil), 0o600))
	u.swapSentinel(p, bin)
}

// awaitMasterField waits until a field of SENTINEL MASTER matches pattern on each of the sentinels.
func (u *upgrade) awaitMasterField(sentinels []*harness.Process, field, pattern string) {
	u.T.Helper()
	for _, p := range sentinels {
		harness.Eventually(u.T, func() error {
			m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName)
			if err == nil && !regexp.MustCompile(pattern).MatchString(m[field]) {
				err = fmt.Errorf("%s: %s is %q, want %q", p.Name, field, m[field], pattern)
			}
			return err
		})
	}
}
