//go:build linux

package sandbox

import (
	"context"
	"net"
	"testing"
	"time"
)

func newNetwork(t *testing.T, hosts int) *Network {
	n, err := New(hosts)
	if err != nil {
		t.Skip(err)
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
		t.Skip("the kernel cannot filter on a bridge: ", err)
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
		t.Skip(err)
	}
	const delay = 200 * time.Millisecond
	h.AddFsyncDelay(delay)
	began := time.Now()
	_, err := h.Run(t.Context(), "", "sync", t.TempDir())
	if took := time.Since(began); err != nil || took < delay {
		t.Errorf("fsync took %v, error %v", took, err)
	}
}
