package harness

import (
	"flag"
	"math/rand/v2"
	"testing"
)

// DefaultBackupRounds is the default of [BackupRounds].
const DefaultBackupRounds = 2

// The flags of all end-to-end packages. They are defined here even if one package uses them, because
// `go test ./integration/e2e/... -args FLAG` passes a flag to every package.
var (
	binary     = flag.String("binary", "", "absolute path of the binary to test (default: build one)")
	long       = flag.Bool("long", false, "also run the TestLong* tests, as `make test-long` does")
	randomSeed = flag.Uint64("random.seed", 1, "seed for random commands; 0 picks a random seed")

	RandomCommands = flag.Int("random.commands", 20_000, "number of random commands to compare; 0 runs until a mismatch or -timeout")
	Crashes        = flag.Int("crashes", 12, "number of times TestKilledAtAnyInstant kills the server")
	Kills          = flag.Int("kills", 20, "number of processes that TestLongMovesAreKilled kills")
	Partitions     = flag.Int("partitions", 5, "number of times TestLongNoLossInPartitions partitions the master")
	ClientRounds   = flag.Int("client-rounds", 1, "rounds of failovers and kills in TestLongProxyClients")
	Gray           = flag.Bool("gray", false, "run TestGrayFailures, as `make nightly` does; needs root")
	AllProcedures  = flag.Bool("all-procedures", false, "with -long, run every operating procedure, which takes several minutes")
	OldBinary      = flag.String("old", "", "absolute path of the binary from which hosts are upgraded (default: build the previous release)")
	HoldHosts      = flag.Bool("hold", false, "keep a test's hosts running after it has ended, for use by hand")
	AllProxyTests  = flag.Bool("proxy.all", false, "run all differential tests and a rolling upgrade through the proxy, as `make nightly` does")
	BackupRounds   = flag.Int("backup.rounds", DefaultBackupRounds,
		"number of rounds of random commands, migrations and kills in the backup tests; a higher one also runs the slowest tests")
)

// NeedLong skips the test unless -long is set, as `make test-long` does.
func NeedLong(t *testing.T) {
	t.Helper()
	if !*long {
		t.Skip("make test-long runs it")
	}
}

// NeedAllProcedures skips the test unless -all-procedures is set, as `make nightly` does.
func NeedAllProcedures(t *testing.T) {
	t.Helper()
	if !*AllProcedures {
		t.Skip("-all-procedures runs it")
	}
}

// Seed returns and logs the seed for a test's random commands.
func Seed(t *testing.T) uint64 {
	t.Helper()
	seed := *randomSeed
	if seed == 0 {
		seed = rand.Uint64()%1_000_000 + 1
	}
	t.Logf("-random.seed %d", seed)
	return seed
}
