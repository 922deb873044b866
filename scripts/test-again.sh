#!/bin/sh
# Runs a test command repeatedly, two at a time, and counts the failures of each test.
# Usage: scripts/test-again.sh RUNS COMMAND...
set -u
export RUNS="$1"
shift

mkdir -p bin/again
rm -f bin/again/*.log
seq "$RUNS" | xargs -P 2 -I @RUN@ sh -c '
	"$@" >"bin/again/$0.log" 2>&1 && rm "bin/again/$0.log"
	echo "run $0 of $RUNS"' @RUN@ "$@"

grep -shE '^(--- FAIL|FAIL.*/|panic)' bin/again/*.log | cut -d' ' -f1-3 | cut -f1-2 | sort | uniq -c
if [ -n "$(find bin/again -name '*.log')" ]; then
	echo 'logs of the failed runs are in bin/again'
	exit 1
fi
