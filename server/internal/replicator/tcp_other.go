//go:build !linux

package replicator

import "github.com/vedette-ha/vedette/replication"

// tcpStats returns false: only Linux reports the state of a TCP connection.
func tcpStats(int) (replication.TCPStats, bool) { return replication.TCPStats{}, false }
