// Package fdstore keeps sockets open while a service restarts, in systemd's file descriptor store. See
// sd_pid_notify_with_fds(3).
package fdstore

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"golang.org/x/sys/unix"
)

// notifyTimeout limits each wait for systemd.
const notifyTimeout = 2 * time.Second

// ErrNotKept means that the service manager has closed a descriptor instead of storing it.
var ErrNotKept = errors.New("the service manager stores no file descriptors; the unit needs FileDescriptorStoreMax=64")

// Store is the file descriptor store of a service. It is safe for concurrent use.
type Store struct {
	// CheckSuccessor, if set, returns why nothing should be left to the next process.
	CheckSuccessor func() error

	mu        sync.Mutex
	listeners []string   // the names of those in use
	socket    string     // the address for notifications
	inherited []*os.File // what the previous process has left, and this one has not claimed yet
}

// Open returns the store of this process, or nil if no service manager listens. It must be called only once, and
// before any child process starts.
func Open() *Store {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	return New(socket, activation.Files(true))
}

// New returns the store behind a notification socket. The files have the names under which they were stored.
func New(socket string, inherited []*os.File) *Store {
	return &Store{socket: socket, inherited: inherited}
}

// Listen returns the stored listener for an address. If there is none, it calls open and stores the result.
// Connections then wait in the accept queue while no process runs, even after a crash.
func (s *Store) Listen(address string, open func() (net.Listener, error)) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := listenerName(address)
	if !slices.Contains(s.listeners, name) {
		s.listeners = append(s.listeners, name)
	}
	if f := s.claim(name); f != nil {
		ln, err := net.FileListener(f)
		if f.Close(); err == nil && isReachable(ln) {
			return ln, nil
		} else if err == nil {
			ln.Close()
		}
		s.remove(name)
	}
	ln, err := open()
	if errors.Is(err, syscall.EADDRINUSE) && s.dropListeners() { // the configuration has changed
		ln, err = open()
	}
	if err != nil {
		return nil, err
	}
	if socket, ok := ln.(*net.UnixListener); ok {
		socket.SetUnlinkOnClose(false)
	}
	if socket, ok := ln.(syscall.Conn); ok {
		_ = s.notify("FDSTORE=1\nFDNAME="+name, socket) // the next process opens the listener again
	}
	return ln, nil
}

// listenerName hashes an address, because names cannot contain colons.
func listenerName(address string) string {
	return fmt.Sprintf("listener-%.8x", sha256.Sum256([]byte(address)))
}

// Has reports whether the previous process has left a listener for an address.
func (s *Store) Has(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := listenerName(address)
	return slices.ContainsFunc(s.inherited, func(f *os.File) bool { return f != nil && f.Name() == name })
}

// Forget removes listeners from the store, so that closing them frees their addresses.
func (s *Store) Forget(addresses ...string) {
	for _, address := range addresses {
		s.remove(listenerName(address))
	}
}

// isReachable reports false for a Unix socket whose file has been deleted.
func isReachable(ln net.Listener) bool {
	if addr, ok := ln.Addr().(*net.UnixAddr); ok {
		_, err := os.Lstat(addr.Name)
		return err == nil
	}
	return true
}

func (s *Store) claim(name string) *os.File {
	for i, f := range s.inherited {
		if f != nil && f.Name() == name {
			s.inherited[i] = nil
			return f
		}
	}
	return nil
}

// dropListeners closes the listeners that have not been claimed, and reports whether there were any.
func (s *Store) dropListeners() (dropped bool) {
	for _, f := range s.inherited {
		if f != nil && f.Name() != parcelName {
			s.claim(f.Name()).Close()
			s.remove(f.Name())
			dropped = true
		}
	}
	if dropped {
		_ = s.barrier() // a port that is still in use is reported by bind
	}
	return dropped
}

// remove ignores errors, because the next process removes what it does not use.
func (s *Store) remove(name string) { _ = s.notify("FDSTOREREMOVE=1\nFDNAME="+name, nil) }

// barrier returns once systemd has processed all earlier notifications.
func (s *Store) barrier() error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	if err := errors.Join(s.notify("BARRIER=1", w), w.Close(), r.SetDeadline(time.Now().Add(notifyTimeout))); err != nil {
		return err
	}
	_, err = io.ReadAll(r)
	return err
}

// notify sends a notification with the descriptor of attached, which may be nil. go-systemd cannot attach one.
func (s *Store) notify(text string, attached syscall.Conn) error {
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: s.socket})
	if err != nil {
		return err
	}
	defer c.Close()
	var rights []byte
	if attached != nil {
		rights = unix.UnixRights(descriptor(attached))
	}
	raw, err := c.SyscallConn()
	if err = errors.Join(err, c.SetDeadline(time.Now().Add(notifyTimeout))); err != nil {
		return err
	}
	timeout := raw.Write(func(fd uintptr) bool {
		err = unix.Sendmsg(int(fd), []byte(text), rights, nil, 0)
		return err != unix.EAGAIN
	})
	return errors.Join(timeout, err)
}

// descriptor returns the number of an open file or socket, or -1. Unlike [os.File.Fd], it never makes it blocking.
func descriptor(c syscall.Conn) int {
	number := -1
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { number = int(fd) })
	}
	return number
}
