//go:build linux

// Package sandbox runs processes on simulated hosts whose network and disk can be impaired.
// It knows nothing about Vedette.
//
// The network namespaces are anonymous and the processes die with their parent, so the kernel
// removes both however the program ends. The caller's own network is never changed.
package sandbox

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// A Host is a network namespace. It is safe for concurrent use.
type Host struct {
	namespace  *os.File
	calls      chan func()
	fsyncs     *os.File // seccomp listener; nil if fsyncErr is set
	fsyncErr   error
	fsyncDelay atomic.Int64
	fsyncHang  sync.RWMutex  // locked while the disk hangs
	fsyncFlags atomic.Uint32 // of the responses to intercepted calls
}

func newHost() (*Host, error) {
	h := startThread()
	err := h.Do(func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("creating a network namespace requires root (CAP_SYS_ADMIN and CAP_NET_ADMIN): %w", err)
		}
		h.fsyncs, h.fsyncErr = interceptFsync()
		h.namespace, err = os.Open(threadNamespace)
		return err
	})
	if err != nil {
		h.close()
		return nil, err
	}
	if h.fsyncErr == nil {
		go h.serveFsyncs()
	}
	return h, nil
}

func (h *Host) close() {
	close(h.calls)
	h.namespace.Close()
	h.fsyncs.Close()
}

// Do calls f on the host's thread. A process that f starts runs on the host.
func (h *Host) Do(f func() error) error {
	result := make(chan error)
	h.calls <- func() { result <- f() }
	return <-result
}

// Run runs a program on the host and returns its combined output.
func (h *Host) Run(ctx context.Context, stdin, program string, args ...string) (string, error) {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	cmd.SysProcAttr = &unix.SysProcAttr{Pdeathsig: unix.SIGKILL, Setpgid: true}
	if err := h.Do(cmd.Start); err != nil {
		return "", err
	}
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("%s: %w: %s", program, err, &out)
	}
	return out.String(), nil
}

func (h *Host) ip(lines ...string) error {
	_, err := h.Run(context.Background(), strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
	return err
}

// Dial connects from the host. addr must be numeric or from [NameOf], so that the calling thread creates the socket.
func (h *Host) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return DialIn(ctx, h.namespace, network, numeric(addr))
}

// DialIn connects from a network namespace to a numeric address.
func DialIn(ctx context.Context, namespace *os.File, network, addr string) (net.Conn, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		return nil, err
	}
	defer home.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	defer func() {
		if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Sprint("sandbox: cannot leave a network namespace: ", err))
		}
	}()
	return new(net.Dialer).DialContext(ctx, network, addr)
}
