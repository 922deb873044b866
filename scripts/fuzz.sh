#!/bin/sh
# Runs every fuzz target, and stops at the first failure.
# Usage: scripts/fuzz.sh TIME-PER-TARGET
set -eu
GO=${GO:-go}

for pkg in $($GO list ./...); do
	for target in $($GO test -list '^Fuzz' "$pkg" | grep '^Fuzz'); do
		echo "$pkg $target"
		$GO test -run '^$' -fuzz "^$target\$" -fuzztime "$1" -fuzzminimizetime 10x "$pkg"
	done
done
