// Package fdstoretest implements systemd's side of the file descriptor store, for tests that need no host.
package fdstoretest

import (
	"crypto/rand"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/fdstore"
)

// Manager stores the descriptors that are sent to its socket.
type Manager struct {
	Socket string // the value for NOTIFY_SOCKET

	t       testing.TB
	listed  chan []*os.File
	closing sync.Mutex // held while stored files are closed or duplicated
}

// Requests of the Manager to itself. They go through the socket, so that they follow all earlier notifications.
const listRequest, clearRequest = "X_LIST=1", "X_CLEAR=1"

// Start returns a Manager that stores up to limit descriptors, like FileDescriptorStoreMax.
func Start(t testing.TB, limit int) *Manager {
	m := &Manager{Socket: "@vedette-test-" + rand.Text(), t: t, listed: make(chan []*os.File)}
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.Socket})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Clear(); c.Close() })
	go m.serve(c, limit)
	return m
}

func (m *Manager) serve(c *net.UnixConn, limit int) {
	var stored []*os.File
	for data, control := make([]byte, 4096), make([]byte, 4096); ; {
		n, controlBytes, _, _, err := c.ReadMsgUnix(data, control)
		if err != nil {
			return
		}
		request, name, _ := strings.Cut(string(data[:n]), "\nFDNAME=")
		for _, fd := range fdstore.Attached(control[:controlBytes]) {
			if f := os.NewFile(uintptr(fd), name); request == "FDSTORE=1" && len(stored) < limit {
				stored = append(stored, f)
			} else {
				f.Close()
			}
		}
		m.closing.Lock()
		stored = slices.DeleteFunc(stored, func(f *os.File) bool {
			hangups, _ := unix.Poll([]unix.PollFd{{Fd: int32(f.Fd())}}, 0)
			return (hangups > 0 || request == clearRequest || request == "FDSTOREREMOVE=1" && f.Name() == name) && f.Close() == nil
		})
		m.closing.Unlock()
		if request == listRequest || request == clearRequest {
			m.listed <- slices.Clone(stored)
		}
	}
}

func (m *Manager) ask(request string) []*os.File {
	c, err := net.Dial("unixgram", m.Socket)
	if err == nil {
		_, err = c.Write([]byte(request))
		c.Close()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	return <-m.listed
}

// Files returns the stored descriptors. They still belong to the Manager.
func (m *Manager) Files() []*os.File { return m.ask(listRequest) }

// Clear empties the store, as systemctl stop does.
func (m *Manager) Clear() { m.ask(clearRequest) }

// Open returns the store as a new process would see it.
func (m *Manager) Open() *fdstore.Store {
	var inherited []*os.File
	stored := m.Files()
	m.closing.Lock()
	defer m.closing.Unlock()
	for _, f := range stored {
		fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			m.t.Fatal(err)
		}
		inherited = append(inherited, os.NewFile(uintptr(fd), f.Name()))
	}
	return fdstore.New(m.Socket, inherited)
}
