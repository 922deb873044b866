package replicator

import (
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/replication"
)

// tcpStats returns the state of the TCP socket fd, and false if it is not one.
func tcpStats(fd int) (replication.TCPStats, bool) {
	i, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return replication.TCPStats{}, false
	}
	queued, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	return replication.TCPStats{DeliveredBytes: i.Bytes_acked, QueuedBytes: int(int32(queued)), Segments: i.Data_segs_out, Retransmitted: i.Total_retrans}, err == nil
}
