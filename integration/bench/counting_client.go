package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/growth"
)

// requestPool holds pre-encoded requests whose replies have a known number of lines, so that the
// client can count lines instead of parsing them. redis-benchmark allocates an object per reply element
// and saturates before either server does.
type requestPool struct {
	requests [][]byte // sent round-robin; each is a full pipeline
	lines    []int    // reply lines per request, repeating like the requests
	host     string   // an IPv4 address; the default is loopback
	password string   // for AUTH, if not empty
}

// randomPoolSize is the number of requests generated for a command with random arguments.
const randomPoolSize = 1 << 14

// newRequestPool encodes the requests of a workload. It sends the command once to learn the length of
// its reply.
func newRequestPool(addr string, l typeLoad) (requestPool, error) {
	args := strings.Fields(l.command)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], escapedSpace, " ")
	}
	replyLines, err := countLines(addr, args)
	if err != nil {
		return requestPool{}, err
	}
	after := strings.Fields(l.after)
	if len(after) > 0 {
		lines, err := countLines(addr, after)
		if err != nil {
			return requestPool{}, err
		}
		replyLines += lines
	}
	r := requestPool{lines: []int{replyLines * l.pipeline}, requests: make([][]byte, 1)}
	if strings.Contains(l.command, randPlaceholder) {
		r.requests = make([][]byte, randomPoolSize)
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range r.requests {
		for range l.pipeline {
			r.requests[i] = appendRandomized(r.requests[i], args, rng, l.randRange)
			if len(after) > 0 {
				r.requests[i] = appendCommand(r.requests[i], after...)
			}
		}
	}
	return r, nil
}

// escapedSpace stands for a space inside a command argument.
const escapedSpace = "␣"

// randPlaceholder is replaced by a random number below typeLoad.randRange, as in redis-benchmark.
const randPlaceholder = "__rand_int__"

func appendRandomized(out []byte, args []string, rng *rand.Rand, randRange int) []byte {
	expanded := make([]string, len(args))
	for i, w := range args {
		if expanded[i] = w; strings.Contains(w, randPlaceholder) {
			expanded[i] = strings.Replace(w, randPlaceholder, fmt.Sprintf("%012d", rng.IntN(randRange)), 1)
		}
	}
	return appendCommand(out, expanded...)
}

// countLines sends a command and counts the lines of its reply.
func countLines(addr string, args []string) (int, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	const pong = "+PONG\r\n"
	if _, err := conn.Write(appendCommand(appendCommand(nil, args...), "PING")); err != nil {
		return 0, err
	}
	var reply []byte
	for buf := make([]byte, 64<<10); !bytes.HasSuffix(reply, []byte(pong)); {
		n, err := conn.Read(buf)
		if err != nil {
			return 0, err
		}
		reply = append(reply, buf[:n]...)
	}
	if reply[0] == '-' {
		return 0, fmt.Errorf("%.100s", reply)
	}
	return bytes.Count(reply, []byte("\n")) - 1, nil
}

// pendingConn is a connection with a request in flight.
type pendingConn struct {
	fd    int
	left  int // reply lines still expected
	since time.Time
}

// runCounted runs a workload with the line-counting client, keeping one pipeline in flight per
// connection.
func (p *process) runCounted(ctx context.Context, l typeLoad) (metrics, error) {
	r, err := newRequestPool(p.Addr(), l)
	if err != nil {
		return nil, err
	}
	return p.runPool(ctx, r, l)
}

// runPool sends the requests of r, with the connections, pipeline depth and request count of l.
func (p *process) runPool(ctx context.Context, r requestPool, l typeLoad) (metrics, error) {
	epoll, err := syscall.EpollCreate1(0)
	if err != nil {
		return nil, err
	}
	defer syscall.Close(epoll)
	all := map[int32]*pendingConn{}
	defer func() {
		for _, w := range all {
			syscall.Close(w.fd)
		}
	}()
	for range l.conns {
		fd, err := connect(cmp.Or(r.host, child.Host), p.Port)
		if err != nil {
			return nil, err
		}
		all[int32(fd)] = &pendingConn{fd: fd}
		if err := authenticate(fd, r.password); err != nil {
			return nil, err
		}
		if err := syscall.EpollCtl(epoll, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)}); err != nil {
			return nil, err
		}
	}
	before, err := p.cpu()
	if err != nil {
		return nil, err
	}
	start, busyBefore := time.Now(), growth.ProcessTime()
	elapsed, err := r.exchange(ctx, epoll, all, l.requests/l.pipeline)
	if err != nil {
		return nil, err
	}
	wall, busy := time.Since(start), growth.ProcessTime()-busyBefore
	after, err := p.cpu()
	if err != nil {
		return nil, err
	}
	slices.Sort(elapsed)
	at := func(q float64) float64 { return milliseconds(elapsed[int(q*float64(len(elapsed)-1))]) }
	n := float64(len(elapsed) * l.pipeline)
	return metrics{
		"rps": n / wall.Seconds(), "cpu_us": float64(after-before) / n / float64(time.Microsecond),
		"p50_ms": at(0.5), "p99_ms": at(0.99), "p999_ms": at(0.999),
		"client_busy": busy.Seconds() / wall.Seconds(),
	}, nil
}

// exchange sends n requests and returns how long each took.
func (r requestPool) exchange(ctx context.Context, epoll int, all map[int32]*pendingConn, n int) ([]time.Duration, error) {
	elapsed := make([]time.Duration, 0, n)
	left := n // requests to send
	send := func(w *pendingConn) error {
		left--
		w.left, w.since = r.lines[left%len(r.requests)%len(r.lines)], time.Now()
		return writeAll(w.fd, r.requests[left%len(r.requests)])
	}
	for _, w := range all {
		if left > 0 {
			if err := send(w); err != nil {
				return nil, err
			}
		}
	}
	events, buf := make([]syscall.EpollEvent, len(all)), make([]byte, 64<<10)
	for len(elapsed) < n {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		ready, err := syscall.EpollWait(epoll, events, 1000)
		if err != nil && err != syscall.EINTR {
			return nil, err
		}
		for _, ev := range events[:max(ready, 0)] {
			w := all[ev.Fd]
			got, err := syscall.Read(w.fd, buf)
			if err != nil {
				return nil, err
			}
			if got == 0 {
				return nil, io.ErrUnexpectedEOF
			}
			if w.left -= bytes.Count(buf[:got], []byte("\n")); w.left > 0 {
				continue
			}
			if w.left < 0 {
				return nil, fmt.Errorf("a reply has %d lines too many", -w.left)
			}
			elapsed = append(elapsed, time.Since(w.since))
			if left > 0 {
				if err := send(w); err != nil {
					return nil, err
				}
			}
		}
	}
	return elapsed, nil
}

// writeAll writes to a blocking socket, where a signal can cause a short write.
func writeAll(fd int, p []byte) error {
	for len(p) > 0 {
		n, err := syscall.Write(fd, p)
		if err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// authenticate sends AUTH on a blocking socket, unless password is empty.
func authenticate(fd int, password string) error {
	if password == "" {
		return nil
	}
	if _, err := syscall.Write(fd, appendCommand(nil, "AUTH", password)); err != nil {
		return err
	}
	reply := make([]byte, 256)
	n, err := syscall.Read(fd, reply)
	if err == nil && string(reply[:n]) != "+OK\r\n" {
		err = fmt.Errorf("AUTH: %q", reply[:n])
	}
	return err
}

// connect returns a blocking socket, connected to an IPv4 address.
func connect(host string, port int) (int, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return -1, err
	}
	_ = syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1)
	if err := syscall.Connect(fd, &syscall.SockaddrInet4{Port: port, Addr: netip.MustParseAddr(host).As4()}); err != nil {
		syscall.Close(fd)
		return -1, err
	}
	return fd, nil
}
