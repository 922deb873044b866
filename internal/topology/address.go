package topology

import (
	"net"
	"strings"
)

// WrongAddress is an address at which a master lists a replica that is not there.
type WrongAddress struct{ Addr, Why string }

// Values of [WrongAddress.Why].
const (
	AddressLoopback    = "loopback"
	AddressOtherServer = "other-server"
)

// IsLoopback reports whether host is a loopback address, or localhost. The failover logic calls it on every
// event, so other hosts are rejected without parsing.
func IsLoopback(host string) bool {
	return host == "localhost" || (strings.HasPrefix(host, "127.") || strings.Contains(host, ":")) && net.ParseIP(host).IsLoopback()
}

// IsNetworkIP reports whether host is an IP address other than loopback.
func IsNetworkIP(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && !ip.IsLoopback()
}
