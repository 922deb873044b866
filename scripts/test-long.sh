#!/bin/sh
# make test-long. Every stage runs even if an earlier one fails.
# Arguments: the packages for the race detector. Environment: SCRIPT_ENV in the Makefile.
set -u

failed=
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT
# try NAME COMMAND... runs one stage.
try() {
	name=$1
	shift
	echo "$name:"
	rm -f "$logs/passed"
	{ "$@" 2>&1 && touch "$logs/passed"; } | tee "$logs/stage"
	test -e "$logs/passed" && return
	failed="$failed, $name"
	# Later stages and the hosts' journals would bury the reason.
	grep -E -e '--- FAIL|^FAIL.|FAILED|^panic:' "$logs/stage" | head -n 5 >>"$logs/reasons"
	sed '/: the journal of /q' "$logs/stage" | grep -vE '^(ok|\?|===|\[)' | tail -n 12 >>"$logs/reasons"
}

try 'integration' $MAKE --no-print-directory test-integration
try 'race detector' env $RACE ./server ./proxy "$@" # the slowest packages start first
try 'failpoints' env $ONE_BUILD -tags failpoints -run Failpoints ./replication ./failover/... ./sentinel ./server/cluster ./server/keyspace ./integration/sim
try 'versitygw' $MAKE --no-print-directory bin/versitygw
try 'object stores' env $ONE_BUILD ./backup/internal/objects -run '^TestLong' -args -long
try 'long integration' env $ONE_BUILD -timeout 30m $E2E -run '^Test(Long|Random|KilledAtAnyInstant)' \
  -args -long -binary "$PWD"/vedette -random.commands 30000 -crashes 20
try 'hosts' $MAKE --no-print-directory test-hosts BINARY=vedette
try 'simulator' env $ONE_BUILD -timeout 30m ./integration/sim -run '^Test(Seeds|NoLossSeeds|WitnessSeeds|Members|Pods|ComebackSeeds|PowerCutSeeds|Resume|NoFalseAlarm)$' \
  -args -long -from 31 -seeds 15 -noloss-seeds 15 -member-seeds 5 -pod-seeds 5 -comeback-seeds 15
try 'chaos' $MAKE --no-print-directory chaos BINARY=vedette MODE=default,no-loss,witness,cluster,supervised,shards,proxy RESTORES=4 CHAOSFLAGS='-sample -parallel 2'

test -z "$failed" || { cut -c -300 "$logs/reasons"; echo "failed: ${failed#, }"; exit 1; }
