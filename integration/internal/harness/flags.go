package harness

import (
	"flag"
	"testing"
)

// The flags of all end-to-end packages. They are defined here even if one package uses them, because
// `go test ./integration/e2e/... -args FLAG` passes a flag to every package.
var (
	binary     = flag.String("binary", "", "absolute path of the binary to test (default: build one)")
	randomSeed = flag.Uint64("random.seed", 1, "seed for random commands and host sizes; 0 picks a random seed")
	hostSize   = flag.String("host.size", "", "size of host that deployments imitate: small or large (default: by seed and test)")

	RandomCommands = flag.Int("random.commands", 20_000, "number of random commands to compare; 0 runs until a mismatch or -timeout")
	Crashes        = flag.Int("crashes", 12, "number of times TestKilledAtAnyInstant kills the server")
	Kills          = flag.Int("kills", 20, "number of processes that TestLongMovesAreKilled kills")
	Partitions     = flag.Int("partitions", 5, "number of times TestLongNoLossInPartitions partitions the master")
	ClientRounds   = flag.Int("client-rounds", 1, "rounds of failovers and kills in TestLongProxyClients")
	OldBinary      = flag.String("old", "", "absolute path of the binary from which hosts are upgraded (default: build the previous release)")
	HoldHosts      = flag.Bool("hold", false, "keep a test's hosts running after it has ended, for use by hand")
	BackupRounds   = flag.Int("backup.rounds", 2, "number of rounds of random commands, migrations and kills in the backup tests")
)

// Seed returns and logs the seed for a test's random commands.
func Seed(t *testing.T) uint64 {
	t.Helper()
	t.Logf("-random.seed %d", *randomSeed)
	return *randomSeed
}
