//go:build linux

package sandbox

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func newNetwork(t *testing.T, hosts int) *Network {
	n, err := New(hosts)
	if err != nil {
		skip.Unsupported(t, err)
	}
	t.Cleanup(n.Close)
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestDrop(t *testing.T) {
	n := newNetwork(t, 2)
	ip := n.NewIP()
	must(t, n.SetIP(0, ip))
	must(t, n.SetIP(1, n.NewIP()))
	var l net.Listener
	must(t, n.Hosts[0].Do(func() (err error) { l, err = net.Listen("tcp4", ip+":0"); return err }))
	defer l.Close()
	dial := func(from *Host, limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		c, err := from.Dial(ctx, "tcp", l.Addr().String())
		if err == nil {
			c.Close()
		}
		return err
	}
	must(t, dial(n.Hosts[1], time.Minute))
	heal, err := n.Drop([]Link{{1, 0}})
	if err != nil {
		skip.Unsupported(t, "the kernel cannot filter on a bridge: ", err)
	}
	if dial(n.Hosts[1], 100*time.Millisecond) == nil {
		t.Error("connected across the partition")
	}
	must(t, dial(n.Hub, time.Minute))
	must(t, heal())
	must(t, dial(n.Hosts[1], time.Minute))
}

func TestFsyncDelay(t *testing.T) {
	h := newNetwork(t, 0).Hub
	if err := h.FsyncError(); err != nil {
		skip.Unsupported(t, err)
	}
	const delay = 200 * time.Millisecond
	h.AddFsyncDelay(delay)
	began := time.Now()
	_, err := h.Run(t.Context(), "", "sync", t.TempDir())
	if took := time.Since(began); err != nil || took < delay {
		t.Errorf("fsync took %v, error %v", took, err)
	}
}

func TestForget(t *testing.T) {
	n := newNetwork(t, 3)
	ip := n.NewIP()
	must(t, errors.Join(n.SetIP(0, ip), n.SetIP(1, n.NewIP()), n.SetIP(2, n.NewIP())))
	var l net.Listener
	must(t, n.Hosts[0].Do(func() (err error) { l, err = net.Listen("tcp", ":6379"); return err }))
	defer l.Close()
	// connect returns a function that sends a byte in each direction, and counts those that arrive.
	connect := func(from int) func(time.Duration) int {
		near, err := n.Hosts[from].Dial(t.Context(), "tcp", ip+":6379")
		must(t, err)
		far, err := l.Accept()
		must(t, err)
		t.Cleanup(func() { near.Close(); far.Close() })
		return func(limit time.Duration) (arrived int) {
			for _, ends := range [][2]net.Conn{{near, far}, {far, near}} {
				_, err := ends[0].Write([]byte{0})
				must(t, errors.Join(err, ends[1].SetReadDeadline(time.Now().Add(limit))))
				read, _ := ends[1].Read(make([]byte, 1))
				arrived += read
			}
			return arrived
		}
	}
	old, other := connect(1), connect(2)
	if _, err := n.Forget([]Link{{1, 0}}); err != nil {
		skip.Unsupported(t, "the kernel cannot filter on a bridge: ", err)
	}
	got := [3]int{old(100 * time.Millisecond), connect(1)(time.Minute), other(time.Minute)}
	if want := [3]int{0, 2, 2}; got != want {
		t.Errorf("bytes through the forgotten, a new and an unrelated connection: got %v, want %v", got, want)
	}
}

func TestHangFsyncs(t *testing.T) {
	h := newNetwork(t, 0).Hub
	if err := h.FsyncError(); err != nil {
		skip.Unsupported(t, err)
	}
	const hang = 200 * time.Millisecond
	began := time.Now()
	time.AfterFunc(hang, h.HangFsyncs())
	_, err := h.Run(t.Context(), "", "sync", t.TempDir())
	if took := time.Since(began); err != nil || took < hang {
		t.Errorf("fsync took %v, error %v", took, err)
	}
}
