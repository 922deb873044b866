package hosts

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"sync"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// This file lets the test and this machine's programs reach the fleet's network.

// Workstation stands for the workstation in [Fleet.Dialer] and [Fleet.Forward].
const Workstation = ""

// Dialer returns a function that connects from a host to a numeric address.
func (f *Fleet) Dialer(from string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		namespace, err := os.Open(f.namespace(from))
		if err != nil {
			return nil, fmt.Errorf("the host %q is not running: %w", from, err)
		}
		defer namespace.Close()
		return sandbox.DialIn(ctx, namespace, network, addr)
	}
}

// namespace returns the path of a host's network namespace, which exists only while the host runs.
func (f *Fleet) namespace(name string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	pid := 0
	if name == Workstation {
		pid = f.workstation
	} else if h := f.hosts[name]; h != nil {
		pid = h.pid
	}
	return fmt.Sprintf("/proc/%d/ns/net", pid)
}

// From returns a script that runs script with the workstation's files and programs, but a host's network.
func From(host, script string) string {
	return "nsenter --net=$FLEET/hosts/" + host + "/proc/1/ns/net bash -ec " + shellquote.Quote(script)
}

// Forward returns a loopback port of this machine that leads to addr as seen from a host, like ssh -L.
func (f *Fleet) Forward(from, addr string) (port int) {
	f.T.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	f.Check(err)
	ctx, cancel := context.WithCancel(context.Background()) // later cleanups may still use the port
	var running sync.WaitGroup
	f.T.Cleanup(func() { cancel(); ln.Close(); running.Wait() })
	running.Go(func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer near.Close()
				if far, err := f.Dialer(from)(ctx, "tcp", addr); err == nil {
					defer far.Close()
					defer context.AfterFunc(ctx, func() { near.Close(); far.Close() })()
					running.Go(func() { relay(far, near) })
					relay(near, far)
				}
			})
		}
	})
	return ln.Addr().(*net.TCPAddr).Port
}

// relay copies a stream and its end. The reader sees an error as that end.
func relay(to, from net.Conn) {
	_, _ = io.Copy(to, from)
	_ = to.(*net.TCPConn).CloseWrite()
}
