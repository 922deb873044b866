// Package slow implements SLOWLOG, COMMANDLOG and the latency monitor (LATENCY).
package slow
