#!/bin/sh
# The part of make nightly that follows make test-all: the random tests, with many more cases. It stops at the
# first failure. The Makefile sets GO, MAKE, ONE_BUILD, SEEDS and FROM.
set -eux
E2E='-p 6 ./integration/e2e/...'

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
$MAKE --no-print-directory bin/versitygw
full="env VEDETTE_TEST_TIER=full $ONE_BUILD"
env $ONE_BUILD -timeout 1h $E2E -args -host.size large
$full -timeout 1h -run '^Test(Random|ProxyRandom|KilledAtAnyInstant)' $E2E -args -random.commands 100000 -crashes 50
$full -timeout 4h -run TestLongMovesAreKilled ./integration/e2e/cluster -args -kills 200
$full -timeout 1h -run 'TestRandomBackups|TestLong(Backup|Restore)' $E2E -args -backup.rounds 20 -random.seed 0
$full -timeout 1h -run TestRandomHistories ./backup/internal/job -args -backup.histories 2000
$full -timeout 1h -run TestLongProxyClients ./integration/e2e/proxy -args -client-rounds 5
$full -timeout 1h -run TestLongFaultInEachPhase ./integration/e2e/migrate -args -random.seed 0
$GO test -timeout 24h ./proxy/internal/session -run RandomPrograms -args -programs $SEEDS
$GO test -timeout 24h ./server/cluster -run WorldUnderFaults -args -seeds $SEEDS -from $FROM
$GO test -timeout 24h ./sentinel/internal/membership -run Model -args -more-faults 1

build_release e3a198b vedette-old
build_release f198edf vedette-no-tunnels
$MAKE --no-print-directory chaos FAULTS=2000 OLD=bin/vedette-old
$MAKE --no-print-directory chaos FAULTS=2000 MODE=witness,cluster,supervised,shards
$MAKE --no-print-directory chaos FAULTS=1600 MODE=proxy OLD=bin/vedette-no-tunnels
$MAKE --no-print-directory chaos FAULTS=200 MODE=accidents,cache,standby
$MAKE --no-print-directory chaos FAULTS=800 MODE=redis
