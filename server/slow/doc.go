// Package slow remembers what took long: commands, for SLOWLOG, and whatever else held up the loop, for
// LATENCY.
package slow
