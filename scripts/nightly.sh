#!/bin/sh
# make nightly. It stops at the first failure.
# Arguments: the packages for the race detector. Environment: SEEDS, FROM, and SCRIPT_ENV in the Makefile.
set -eux

# build_release COMMIT NAME builds an earlier release as bin/NAME.
build_release() {
	rm -rf bin/old
	mkdir bin/old
	git archive "$1" | tar -x -C bin/old
	(cd bin/old && $GO build -buildvcs=false -o "../$2" .)
	rm -rf bin/old
}

$GO test -c -o bin/sim.test ./integration/sim
(
	cd integration/sim
	../../bin/sim.test -test.run '^Test(Seeds|Members|Pods|NoLossSeeds|ShardSeeds|HandoverSeeds|.*SurvivorSeeds|RestoredSentinelSeeds|ComebackSeeds|PowerCutSeeds|ProxySeeds|DesiredSeeds|OtherZoneSeeds)$' \
		-test.timeout 24h -operate-seeds $SEEDS -proxy-seeds $SEEDS -comeback-seeds $SEEDS -seeds $SEEDS \
		-noloss-seeds $SEEDS -member-seeds $SEEDS -shard-seeds $SEEDS -pod-seeds $SEEDS -from $FROM -report 1m
)
$GO test -tags failpoints -run Failpoints ./server
env $RACE "$@"
VEDETTE_TEST_IO_THREADS=3 env $ONE_BUILD -timeout 30m -skip CostGrows $E2E
VEDETTE_TEST_IO_THREADS=random env $ONE_BUILD -timeout 1h -skip CostGrows $E2E ./server
env $ONE_BUILD -timeout 1h -run '^Test(Random|KilledAtAnyInstant)' $E2E -args -long -random.commands 100000 -crashes 50
env $ONE_BUILD -timeout 4h -run TestLongMovesAreKilled ./integration/e2e/cluster -args -long -kills 200
env $ONE_BUILD -timeout 1h -run 'TestRandomBackups|TestLong(Backup|Restore)' $E2E -args -long -backup.rounds 20 -random.seed 0
env $ONE_BUILD -timeout 1h -run TestRandomHistories ./backup/internal/job -args -backup.histories 2000
$MAKE --no-print-directory test-hosts ALL=1
env $ONE_BUILD -timeout 1h -run TestLongProxyClients ./integration/e2e/proxy -args -long -client-rounds 5
env $ONE_BUILD -timeout 1h -run 'TestLongRestartSupervised|TestLongShardsBehind' $E2E -args -long -all-procedures
env $ONE_BUILD -timeout 1h ./integration/e2e/migrate -args -long -all-procedures
env $ONE_BUILD -timeout 30m -run TestGrayFailures ./integration/e2e/monitoring -args -gray
$GO test -timeout 24h ./proxy/internal/session -run RandomPrograms -args -programs $SEEDS
env $ONE_BUILD -timeout 1h -run '^TestProxy' $E2E -args -proxy.all -random.commands 100000
$GO test -timeout 24h ./server/cluster -run WorldUnderFaults -args -seeds $SEEDS -from $FROM
$GO test -p 1 -timeout 1h -run LargeModel ./failover/internal/model/... ./proxy/internal/model -args -large
$GO test -timeout 24h ./sentinel/internal/membership -run Model -args -more-faults 1

build_release e3a198b vedette-old
build_release f198edf vedette-no-tunnels
$MAKE --no-print-directory chaos FAULTS=2000 OLD=bin/vedette-old
$MAKE --no-print-directory chaos FAULTS=2000 MODE=witness,cluster,supervised,shards
$MAKE --no-print-directory chaos FAULTS=1600 MODE=proxy OLD=bin/vedette-no-tunnels
