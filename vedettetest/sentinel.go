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
	lines []string // of sentinel.conf
}

// sentinel makes the i-th sentinel, which was not started yet.
func (w *network) sentinel(t testing.TB, i int, lines []string) (*Sentinel, error) {
	n, err := w.add(t, "sentinel", sentinel.DefaultPort)
	if err != nil {
		return nil, err
	}
	s := &Sentinel{node: n, id: fmt.Sprintf("%040x", i+1), disk: sentinel.NewMemoryDisk(), lines: lines}
	n.program, n.settle, n.crash, n.erase = s.make, s.shortenTilt, s.disk.Crash, func() error { s.disk.Erase(); return nil }
	return s, nil
}

// make is the program of its node.
func (s *Sentinel) make(l *life) (func(context.Context) error, error) {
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
		Ready: func() { close(l.ready) }, Turn: l.gate.turn,
		Listen: func(_ context.Context, host string, port int) (net.Listener, error) {
			return s.host.Listen(net.JoinHostPort(host, strconv.Itoa(port)))
		},
	})
	if err != nil {
		return nil, err
	}
	return x.Run, nil
}

// shortenTilt has it trust its clock soon after it was held up, which a busy machine does, too:
// not only after half a minute.
func (s *Sentinel) shortenTilt() error {
	_, err := s.ask(s.net.over, "SENTINEL", "DEBUG", "tilt-period", 100)
	return err
}
