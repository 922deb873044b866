package fdstore_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/fdstore"
	"github.com/vedette-ha/vedette/internal/testsupport/fdstoretest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func listen(s *fdstore.Store, name, network, address string) net.Listener {
	return must(s.Listen(name, func() (net.Listener, error) { return net.Listen(network, address) }))
}

func TestConnectionsQueueBetweenProcesses(t *testing.T) {
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		m := fdstoretest.Start(t, 4)
		ln := listen(m.Open(), "a", network, address)
		ln.Close()
		defer must(net.Dial(network, ln.Addr().String())).Close()
		next := must(m.Open().Listen("a", nil))
		must(next.Accept()).Close()
		next.Close()
	}
}

func TestOutdatedListenersAreReplaced(t *testing.T) {
	m, path := fdstoretest.Start(t, 4), filepath.Join(t.TempDir(), "s")
	ln := listen(m.Open(), "old", "tcp", "127.0.0.1:0")
	ln.Close()
	listen(m.Open(), "new", "tcp", ln.Addr().String()).Close()

	listen(m.Open(), "deleted", "unix", path).Close()
	must(0, os.Remove(path))
	s := m.Open()
	listen(s, "deleted", "unix", path).Close()
	must(net.Dial("unix", path)).Close()

	if _, _, err := s.Take(); err != nil || len(m.Files()) != 1 {
		t.Errorf("%d listeners are stored (%v), want only the claimed one", len(m.Files()), err)
	}
}

// The second store stands for a start after the first has crashed, before systemd has removed the parcel.
func TestParcelIsTakenOnceAndInOrder(t *testing.T) {
	m := fdstoretest.Start(t, 4)
	var fds []int
	for i := range 300 {
		pair := must(unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0))
		must(unix.Write(pair[0], fmt.Append(nil, i)))
		unix.Close(pair[0])
		defer unix.Close(pair[1])
		fds = append(fds, pair[1])
	}
	parcel := must(m.Open().NewParcel())
	must(0, parcel.Fill([]byte("state"), fds))
	parcel.Close()
	first, second := m.Open(), m.Open()
	state, conns, err := first.Take()
	if string(state) != "state" || len(conns) != len(fds) {
		t.Fatalf("took %q and %d connections: %v", state, len(conns), err)
	}
	for i, fd := range conns {
		nc := os.NewFile(uintptr(fd), "")
		if got := string(must(io.ReadAll(nc))); got != fmt.Sprint(i) {
			t.Errorf("connection %s is at position %d", got, i)
		}
		nc.Close()
	}
	if state, conns, err := second.Take(); state != nil || conns != nil || err != nil || len(m.Files()) > 0 {
		t.Errorf("took %q and %d connections again: %v", state, len(conns), err)
	}
}

func TestMissingStoreIsDetected(t *testing.T) {
	if _, err := fdstoretest.Start(t, 0).Open().NewParcel(); !errors.Is(err, fdstore.ErrNotKept) {
		t.Errorf("got %v", err)
	}
}
