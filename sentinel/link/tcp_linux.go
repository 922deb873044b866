package link

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

func tcpStatsOf(conn net.Conn) (stats TCPStats) {
	controlSocket(conn, func(fd uintptr) {
		if i, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			stats = TCPStats{Retransmits: i.Total_retrans, RTT: time.Duration(i.Rtt) * time.Microsecond}
		}
	})
	return stats
}
