//go:build !linux

package link

import "net"

func tcpStatsOf(net.Conn) TCPStats { return TCPStats{} }
