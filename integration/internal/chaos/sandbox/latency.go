//go:build linux

package sandbox

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	tunName = "delay0"
	// tunMTU is large, because each packet costs the relay two system calls.
	tunMTU = 65000
	// maxDelayedPackets bounds a host's packets in flight. Further ones wait in the kernel's queue.
	maxDelayedPackets = 4096
)

// Latency delays the packets between hosts. It relays them through TUN devices, because not every kernel
// has netem. They bypass the bridge, and so the faults of the [Network].
type Latency struct {
	roundTrip atomic.Int64
	devices   map[netip.Addr]*os.File
	relaying  sync.WaitGroup
}

type delayedPacket struct {
	to    *os.File
	bytes []byte
	due   time.Time
}

// AddLatency starts relaying between the hosts, whose addresses are ips. The caller must close the result.
func (n *Network) AddLatency(ips []string, roundTrip time.Duration) (*Latency, error) {
	l := &Latency{devices: map[netip.Addr]*os.File{}}
	l.AddRoundTrip(roundTrip)
	for i, h := range n.Hosts {
		lines := []string{fmt.Sprintf("link set %s mtu %d up", tunName, tunMTU)}
		for _, peer := range slices.Concat(ips[:i], ips[i+1:]) {
			lines = append(lines, fmt.Sprintf("route add %s dev %s src %s", peer, tunName, ips[i]))
		}
		err := h.Do(func() (err error) { l.devices[netip.MustParseAddr(ips[i])], err = openTUN(); return err })
		if err == nil {
			err = h.ip(lines...)
		}
		if err != nil {
			l.Close()
			return nil, err
		}
	}
	for _, device := range l.devices {
		queue := make(chan delayedPacket, maxDelayedPackets)
		l.relaying.Go(func() { l.receive(device, queue) })
		l.relaying.Go(func() { deliver(queue) })
	}
	return l, nil
}

// AddRoundTrip changes the round-trip time by d, which may be negative.
func (l *Latency) AddRoundTrip(d time.Duration) { l.roundTrip.Add(int64(d)) }

// Close returns the traffic to the bridge.
func (l *Latency) Close() {
	for _, device := range l.devices {
		device.Close()
	}
	l.relaying.Wait()
}

func openTUN() (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, os.NewSyscallError("open /dev/net/tun", err)
	}
	request, _ := unix.NewIfreq(tunName) // fails only for a long name
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return nil, os.NewSyscallError("TUNSETIFF", err)
	}
	return os.NewFile(uintptr(fd), tunName), nil
}

// receive queues a host's outgoing IPv4 packets until its device is closed, and then closes queue.
func (l *Latency) receive(device *os.File, queue chan<- delayedPacket) {
	defer close(queue)
	for buf := make([]byte, tunMTU); ; {
		n, err := device.Read(buf)
		if err != nil {
			return
		}
		version, destination := buf[0]>>4, netip.AddrFrom4([4]byte(buf[16:20]))
		if to := l.devices[destination]; version == 4 && to != nil {
			queue <- delayedPacket{to, slices.Clone(buf[:n]), time.Now().Add(time.Duration(l.roundTrip.Load() / 2))}
		}
	}
}

func deliver(queue <-chan delayedPacket) {
	for p := range queue {
		sleepUntil(p.due)
		_, _ = p.to.Write(p.bytes) // a network may lose packets
	}
}

// timerResolution is how late the Go runtime's timers can fire in an idle process.
const timerResolution = time.Millisecond

// sleepUntil waits on a kernel timer, which is not subject to timerResolution.
func sleepUntil(due time.Time) {
	left := time.Until(due)
	if left <= 0 {
		return
	}
	if fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK); err == nil {
		timer := os.NewFile(uintptr(fd), "timer")
		defer timer.Close()
		if unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil) == nil {
			_, _ = timer.Read(make([]byte, 8))
		}
	}
	time.Sleep(time.Until(due)) // in case the timer failed
}
