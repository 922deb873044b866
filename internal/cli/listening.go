package cli

import (
	"bufio"
	"encoding/hex"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// localListeners returns the TCP addresses on which other processes of this binary listen, according to
// /proc. In a container, this finds the server regardless of its port.
func localListeners() []string {
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return nil
	}
	sockets := map[string]bool{}
	exes, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, exe := range exes {
		dir := filepath.Dir(exe)
		if to, err := os.Readlink(exe); err != nil || to != self || filepath.Base(dir) == strconv.Itoa(os.Getpid()) {
			continue
		}
		fds, _ := filepath.Glob(dir + "/fd/*")
		for _, fd := range fds {
			if to, err := os.Readlink(fd); err == nil && strings.HasPrefix(to, "socket:[") {
				sockets[strings.Trim(to, "socket:[]")] = true
			}
		}
	}
	var addrs []string
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		f, err := os.Open(table)
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(f); lines.Scan(); {
			if addr, inode := parseListener(lines.Text()); addr != "" && sockets[inode] {
				addrs = append(addrs, addr)
			}
		}
		f.Close()
	}
	return onePerPort(addrs)
}

// parseListener parses a line of /proc/net/tcp. addr is empty unless the socket is in the LISTEN state.
func parseListener(line string) (addr, inode string) {
	const local, state, ino, listens = 1, 3, 9, "0A"
	f := strings.Fields(line)
	if len(f) <= ino || f[state] != listens {
		return "", ""
	}
	host, port, _ := strings.Cut(f[local], ":")
	ip, err := hex.DecodeString(host)
	n, err2 := strconv.ParseUint(port, 16, 16)
	if err != nil || err2 != nil {
		return "", ""
	}
	for i := 0; i+4 <= len(ip); i += 4 { // 32-bit words in host byte order, assumed little-endian
		slices.Reverse(ip[i : i+4])
	}
	where := net.IP(ip)
	switch {
	case where.IsUnspecified() && len(ip) == net.IPv6len:
		where = net.IPv6loopback
	case where.IsUnspecified():
		where = net.IPv4(127, 0, 0, 1)
	}
	return net.JoinHostPort(where.String(), strconv.FormatUint(n, 10)), f[ino]
}

// onePerPort keeps one address per port. It prefers loopback, since protected mode may reject
// connections to the others.
func onePerPort(addrs []string) []string {
	slices.SortStableFunc(addrs, func(a, b string) int { return loopbackRank(a) - loopbackRank(b) })
	seen := map[string]bool{}
	return slices.DeleteFunc(addrs, func(a string) bool {
		_, port, _ := net.SplitHostPort(a)
		dup := seen[port]
		seen[port] = true
		return dup
	})
}

func loopbackRank(addr string) int {
	host, _, _ := net.SplitHostPort(addr)
	if net.ParseIP(host).IsLoopback() {
		return 0
	}
	return 1
}
