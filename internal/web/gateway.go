package web

import (
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"strings"
)

// gateway returns the default gateway. In a container this is the host, which is also the source
// address of connections through a published port.
func gateway() netip.Addr {
	table, err := os.ReadFile("/proc/net/route")
	if err != nil {
		return netip.Addr{}
	}
	return defaultRoute(string(table))
}

// defaultRoute returns the default gateway from the contents of /proc/net/route. The columns are
// interface, destination and gateway, with addresses in hex in host byte order.
func defaultRoute(table string) netip.Addr {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 3 || f[1] != "00000000" {
			continue
		}
		if b, err := hex.DecodeString(f[2]); err == nil && len(b) == 4 {
			var ip [4]byte
			binary.NativeEndian.PutUint32(ip[:], binary.BigEndian.Uint32(b))
			return netip.AddrFrom4(ip)
		}
	}
	return netip.Addr{}
}
