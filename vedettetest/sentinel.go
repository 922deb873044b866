package vedettetest

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel"
)

// Sentinel is a sentinel of a [Set]. Its methods are safe for concurrent use.
type Sentinel struct {
	*node
	id    string
	disk  *sentinel.MemoryDisk
	lines []string // sentinel.conf directives
}

// newSentinel creates the i-th sentinel without starting it.
func (w *network) newSentinel(t testing.TB, i int, lines []string) (*Sentinel, error) {
	n, err := w.add(t, "sentinel", sentinel.DefaultPort)
	if err != nil {
		return nil, err
	}
	s := &Sentinel{node: n, id: fmt.Sprintf("%040x", i+1), disk: sentinel.NewMemoryDisk(), lines: lines}
	n.build, n.afterStart, n.crash, n.erase = s.newInstance, s.shortenTilt, s.disk.Crash, func() error { s.disk.Erase(); return nil }
	return s, nil
}

// newInstance implements node.build.
func (s *Sentinel) newInstance(l *process) (func(context.Context) error, error) {
	host, port, _ := net.SplitHostPort(s.addr)
	own := []string{"port " + port, "bind " + s.host.IP(), "sentinel announce-ip " + host, "sentinel myid " + s.id}
	ds, err := conf.Parse("sentinel.conf", strings.Join(append(own, s.lines...), "\n"))
	if err != nil {
		return nil, err
	}
	c, err := sentinel.NewConf("", ds)
	if err != nil {
		return nil, err
	}
	x, err := sentinel.New(sentinel.Options{
		Config: c.Config, Log: zerolog.Nop(), Disk: s.disk, Dial: s.net.dial(l.Dial),
		Ready: func() { close(l.ready) }, Turn: l.gate.wait,
		Listen: func(_ context.Context, host string, port int) (net.Listener, error) {
			return s.host.Listen(net.JoinHostPort(host, strconv.Itoa(port)))
		},
	})
	if err != nil {
		return nil, err
	}
	return x.Run, nil
}

// shortenTilt cuts TILT mode from 30 s to 100 ms, since Freeze or a busy test host can trigger it.
func (s *Sentinel) shortenTilt() error {
	_, err := s.do(s.net.ctx, "SENTINEL", "DEBUG", "tilt-period", 100)
	return err
}
