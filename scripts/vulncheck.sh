#!/bin/sh
# Fails if govulncheck finds a vulnerability, but not if it cannot run, as without a network.
# Usage: scripts/vulncheck.sh DATABASE-URL
set -u

found=$(${GO:-go} tool govulncheck -db "$1" . 2>&1)
case $? in
0) ;;
1) echo "vulnerability check skipped: $found" ;;
*)
	echo "$found"
	exit 1
	;;
esac
