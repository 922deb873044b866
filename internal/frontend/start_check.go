package frontend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// StartCheck lets a running server or sentinel compare its state with the configuration, of type C, that its
// next start would load. It reaches Run in the context, which keeps it out of their public API.
type StartCheck[C any] struct {
	check atomic.Pointer[func(context.Context, C) error]
}

type startCheckKey[C any] struct{}

// Attach returns a context for [RegisterStartCheck].
func (s *StartCheck[C]) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, startCheckKey[C]{}, s)
}

// Run calls the registered function, if any. Calls must not overlap.
func (s *StartCheck[C]) Run(ctx context.Context, next C) error {
	if check := s.check.Load(); check != nil {
		return (*check)(ctx, next)
	}
	return nil
}

// RegisterStartCheck sets the function of the StartCheck in ctx, if there is one.
func RegisterStartCheck[C any](ctx context.Context, check func(context.Context, C) error) {
	if s, ok := ctx.Value(startCheckKey[C]{}).(*StartCheck[C]); ok {
		s.check.Store(&check)
	}
}

// Check returns an error if [Listeners.Open] would fail even with free ports. It resolves no host name.
func (p ListenConfig) Check() error {
	usesTCP := p.Port != 0 || p.TLSPort != 0
	if p.UnixSocket == "" && !usesTCP {
		return errors.New("it has no port, tls-port or unixsocket")
	}
	usable := p.UnixSocket != ""
	for _, addr := range p.Bind {
		switch host, optional := strings.CutPrefix(addr, "-"); {
		case !usesTCP:
		case !lacksAddress(host):
			usable = true
		case !optional:
			return fmt.Errorf("this host does not have the address %s of its bind directive", host)
		}
	}
	if !usable {
		return errors.New("this host has none of the addresses of its bind directive")
	}
	return fscheck.SocketPath(p.UnixSocket)
}

// lacksAddress reports whether host is an IP address that this machine does not have.
func lacksAddress(host string) bool {
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
		return false
	}
	// A UDP socket needs the address as a listener does, but accepts no connections.
	conn, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}

// ScratchRenamer returns [Table.Rename] of a table that has the role's implemented commands, but no handlers.
// The table is built on first use.
func (r Role) ScratchRenamer() func(old, name string) error {
	table := sync.OnceValue(func() *Table[struct{}] {
		var rows []Row[struct{}]
		for _, d := range r.Docs() {
			if d.Summary != "" {
				rows = append(rows, Row[struct{}]{Name: d.Name})
			}
		}
		return NewTable(r, rows)
	})
	return func(old, name string) error { return table().Rename(old, name) }
}

// CheckNewPorts returns an error if one of ports is privileged or in use. It skips 0. The ports in own may be in
// use, because a restart releases them. It listens on the others for a moment.
func CheckNewPorts(ctx context.Context, bind []string, ports, own []int) error {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start")
	firstUnprivileged, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	for _, port := range ports {
		isOwn := slices.Contains(own, port)
		if port == 0 || isOwn && port >= firstUnprivileged {
			continue
		}
		for _, host := range bind {
			ln, err := netpoll.ListenTCP(ctx, strings.Trim(host, "-*"), port, 1)
			if op := (*net.OpError)(nil); err == nil {
				ln.Close()
			} else if errors.As(err, &op) && (errors.Is(err, syscall.EADDRINUSE) && !isOwn || errors.Is(err, syscall.EACCES)) {
				return fmt.Errorf("it could not listen on port %d of its configuration: %w", port, op.Err)
			}
		}
	}
	return nil
}

// IsSocketGone reports whether the file of a listening Unix socket was deleted or replaced. path may be empty.
func IsSocketGone(path string) bool {
	if path == "" || path[0] == '@' { // an abstract socket has no file
		return false
	}
	file, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist) || err == nil && file.Mode()&os.ModeSocket == 0
}

// BusPortOffset is the distance from the client port to the default port of the cluster bus.
const BusPortOffset = 10000

// BusPort returns the port of the cluster bus, given the directives of the same names.
func BusPort(clusterPort, port, tlsPort int, tlsCluster bool) int {
	if tlsCluster {
		port = tlsPort
	}
	return cmp.Or(clusterPort, port+BusPortOffset)
}
