package chaos

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestAsynchronous(t *testing.T) { runSample(t, "default") }

func TestNoLoss(t *testing.T) { runSample(t, "no-loss") }

func TestWitness(t *testing.T) { runSample(t, "witness") }

func TestCluster(t *testing.T) { runSample(t, "cluster") }

func TestSupervisedCluster(t *testing.T) { runSample(t, "supervised") }

func TestShardsBehindProxies(t *testing.T) { runSample(t, "shards") }

func TestProxy(t *testing.T) { runSample(t, "proxy") }

func TestAccidents(t *testing.T) { runSample(t, "accidents") }

func TestCache(t *testing.T) { runSample(t, "cache") }

func TestLostSite(t *testing.T) { runSample(t, "standby") }

func TestRedisServers(t *testing.T) {
	harness.Need(t, "redis-server")
	runSample(t, "redis")
}

// Every eighth seed has a sentinel of the older release.
func TestOlderSentinel(t *testing.T) {
	tier.Need(t, tier.Full)
	old := harness.BuildRelease(t, harness.WithoutLineage)
	runChaos(t, "-mode=default,no-loss", "-seed=8", "-old="+old)
}

// Seed 4 has a proxy of the older release, and seed 8 two of its servers.
func TestProxyWithOlderReleases(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, commit := range []string{harness.Revision0, harness.LatestRelease} {
		old := harness.BuildRelease(t, commit)
		runChaos(t, "-mode=proxy", "-seed=4", "-old="+old)
		runChaos(t, "-mode=proxy", "-seed=8", "-old="+old)
	}
}

func runSample(t *testing.T, mode string) {
	tier.Need(t, tier.CI)
	runChaos(t, "-mode="+mode, "-sample", "-parallel=2")
}

// What the program prints if this machine cannot inject any fault, or some faults.
var (
	unsupportedHost  = regexp.MustCompile(`this host cannot inject faults.*`)
	unavailableFault = regexp.MustCompile(`(?m)^.* are unavailable.*`)
)

func runChaos(t *testing.T, args ...string) {
	t.Helper()
	_, err := tryChaos(t, harness.Vedette, args...)
	harness.Must(t, err)
}

// tryChaos returns the output of a run against binary, and an error if a world failed.
func tryChaos(t *testing.T, binary string, args ...string) (string, error) {
	t.Helper()
	harness.Need(t, "ip")
	harness.Need(t, "nft")
	program := harness.BuildTool(t, "integration/internal/chaos")
	out, err := exec.CommandContext(t.Context(), program, append(args, "-binary="+binary, "-restores=4")...).CombinedOutput()
	t.Logf("chaos %v\n%s", args, out)
	if limit := unsupportedHost.Find(out); limit != nil {
		skip.Unsupported(t, string(limit))
	}
	for _, limit := range unavailableFault.FindAll(out, -1) {
		skip.Part(t, skip.Reason{Kind: skip.KindUnsupported, Detail: string(limit)})
	}
	return string(out), err
}
