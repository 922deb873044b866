package proxy

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/signals"
)

const (
	selfCheckInterval = 2 * time.Second
	// connectPatience ends before TCP repeats a lost SYN.
	connectInterval, connectPatience = 3 * time.Second, 900 * time.Millisecond
	// A check samples up to maxTimers timers. Starvation delays at least minLateTimers of them by lateAfter.
	maxTimers, minLateTimers = 12, 2
	timerSample, lateAfter   = 25 * time.Millisecond, 50 * time.Millisecond
)

// checkSelf records the faults that clients suffer before their requests reach an event loop, until ctx is
// canceled. A sentinel's proxy is checked by that sentinel's peers instead.
func (x *endpoint) checkSelf(ctx context.Context) {
	o, recorder := &x.opts, signals.Of(&x.opts.Log)
	if recorder == nil || o.Listen != nil || o.SentinelID != "" {
		return
	}
	o.prober.Repeat(ctx, selfCheckInterval, func() time.Duration {
		if frontend.IsSocketGone(o.UnixSocket) {
			recorder.Record(info.SignalUnixSocket, info.SignalWarning, info.Example{File: o.UnixSocket, Text: "its Unix socket was deleted or replaced"})
		}
		if len(o.Bind) > 0 && o.Port != 0 && o.isLocal() {
			x.ports[0].checkReachable(ctx, recorder)
		}
		if slices.ContainsFunc(loopsOf(x.ports), (*eventLoop).hasActiveClients) && isStarved(func(d time.Duration) { sleep(ctx, d, nil) }) {
			// This class is always a hint, so a busy host does not degrade the deployment.
			recorder.Record(info.SignalStarved, info.SignalProbe, info.Example{Text: "its timers keep firing at least " + lateAfter.String() + " late"})
		}
		return selfCheckInterval
	})
}

// checkNewConnections tests the way from this host to a responsive sentinel, until ctx is canceled. Only the
// sending host can notice that its connection attempts are dropped.
func (l *sentinelLink) checkNewConnections(ctx context.Context) {
	recorder := signals.Of(&l.opts.Log)
	if recorder == nil || l.opts.Listen != nil || l.opts.SentinelID != "" {
		return
	}
	connect := probe.Probe{Addr: l.addr, Timeout: connectPatience, Dial: new(net.Dialer).DialContext}
	failed := func(r probe.Result) bool {
		return r.Err != nil && !r.FailedWith(syscall.EMFILE, syscall.EADDRNOTAVAIL) // those have their own signals
	}
	l.opts.prober.Watch(ctx, l.addr, connectInterval, func() (probe.Result, time.Duration) {
		r := connect.Run(ctx)
		if r.Err == nil {
			r = connect.Run(ctx) // a rate limit often admits the first
		}
		if failed(r) {
			return r, connectPatience
		}
		return r, l.opts.fleet.stretch(connectInterval, maxProbeInterval)
	}, func(r probe.Result) {
		if failed(r) {
			recorder.Record(info.SignalSlowConnect, info.SignalProbe, info.Example{Client: l.addr, Text: r.Reason()})
		}
	})
}

// checkReachable connects to the port of a local proxy, as its clients do.
func (p *port) checkReachable(ctx context.Context, recorder *signals.Recorder) {
	ip, err := netip.ParseAddr(strings.Replace(p.opts.Bind[0], "localhost", "127.0.0.1", 1))
	if err != nil { // an optional address, which the host may lack
		return
	}
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { p.selfCheck.Store(new(bindToFreePort(int(fd), ip).String())) })
	}}
	r := probe.Probe{Addr: netip.AddrPortFrom(ip, uint16(p.opts.Port)).String(), Timeout: DefaultTimeout, Dial: dialer.DialContext,
		Exchange: func(_ context.Context, nc net.Conn) error {
			_ = nc.(*net.TCPConn).CloseWrite()
			_ = nc.SetReadDeadline(time.Now().Add(DefaultTimeout))
			_, _ = nc.Read(make([]byte, 1)) // until admit has closed it
			return nil
		}}.Run(ctx)
	switch p.selfCheck.Store(nil); {
	case r.FailedWith(syscall.EADDRNOTAVAIL):
		recorder.Record(info.SignalLocalPorts, info.SignalWarning, info.Example{Text: r.Reason()})
	case r.Err != nil && ctx.Err() == nil && !r.FailedWith(syscall.EMFILE): // the listener logs that
		recorder.Record(info.SignalOwnPort, info.SignalWarning, info.Example{Text: r.Reason()})
	}
}

// bindToFreePort gives a socket its source address before it connects. If no port is entirely unused, the socket
// stays unbound and the port is 0. That is no fault, because connections to different addresses share ports.
func bindToFreePort(fd int, ip netip.Addr) netip.AddrPort {
	var local syscall.Sockaddr = &syscall.SockaddrInet6{Addr: ip.As16()}
	if ip.Is4() {
		local = &syscall.SockaddrInet4{Addr: ip.As4()}
	}
	_ = syscall.Bind(fd, local)
	bound, _ := syscall.Getsockname(fd)
	switch a := bound.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrPortFrom(ip, uint16(a.Port))
	case *syscall.SockaddrInet6:
		return netip.AddrPortFrom(ip, uint16(a.Port))
	}
	return netip.AddrPortFrom(ip, 0)
}

// isStarved reports whether wait keeps returning late, and the delays make up most of the time.
func isStarved(wait func(time.Duration)) bool {
	start, late, lost := time.Now(), 0, time.Duration(0)
	for range maxTimers {
		began := time.Now()
		wait(timerSample)
		if delay := time.Since(began) - timerSample; delay >= lateAfter {
			late, lost = late+1, lost+delay
		}
		if late >= minLateTimers && 2*lost > time.Since(start) {
			return true
		}
	}
	return false
}
