package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/platform/child"
)

// process is a server under measurement.
type process struct{ *child.Process }

// startServer starts a Vedette or Redis data server on a free port and waits until it is ready. Save
// points are disabled unless args sets them.
func (b *bench) startServer(ctx context.Context, side string, args ...string) (*process, error) {
	port, err := b.ports.Free()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(b.dir, side)
	if err != nil {
		return nil, err
	}
	p := &process{&child.Process{Port: port, Dir: dir, Program: b.binary(side), Args: append([]string{
		"--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", dir, "--save", ""}, args...)}}
	if err := p.Start(); err != nil {
		return nil, err
	}
	if err := p.Ready(ctx, loadTimeout); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}

// loadTimeout bounds the wait for a server to load its dataset.
const loadTimeout = 5 * time.Minute

func (b *bench) binary(side string) string {
	if side == vedetteSide {
		return b.vedette
	}
	return b.redis
}

// client returns a new go-redis client for p. The caller must close it.
func (p *process) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: p.Addr(), Protocol: 2, DisableIdentity: true,
		ReadTimeout: time.Minute, MaxRetries: -1})
}

// startPair starts one Vedette and one Redis server.
func (b *bench) startPair(ctx context.Context, args ...string) (map[string]*process, error) {
	servers := map[string]*process{}
	for _, side := range []string{redisSide, vedetteSide} {
		p, err := b.startServer(ctx, side, args...)
		if err != nil {
			killAll(servers)
			return nil, err
		}
		servers[side] = p
	}
	return servers, nil
}

func killAll(servers map[string]*process) {
	for _, p := range servers {
		p.Kill()
	}
}

// sides returns the run order within a pair. Vedette and Redis alternate in going first.
func sides(pair int) []string {
	if pair%2 == 0 {
		return []string{redisSide, vedetteSide}
	}
	return []string{vedetteSide, redisSide}
}

// cpu returns the CPU time used by p and its reaped children, so that the cost of a snapshot fork is
// included.
func (p *process) cpu() (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(b), ") ") // skip the process name, which may contain spaces
	fields := strings.Fields(rest)
	if len(fields) < 15 {
		return 0, fmt.Errorf("unexpected /proc/%d/stat", p.PID())
	}
	var ticks time.Duration
	for _, f := range fields[11:15] { // utime stime cutime cstime
		n, err := strconv.Atoi(f)
		if err != nil {
			return 0, err
		}
		ticks += time.Duration(n)
	}
	return ticks * (time.Second / 100), nil
}

func (p *process) cpuSeconds() (float64, error) {
	used, err := p.cpu()
	return used.Seconds(), err
}

// rss returns the resident set size of p in bytes.
func (p *process) rss() (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.PID()))
	if err != nil {
		return 0, err
	}
	var size, resident int
	if _, err := fmt.Sscan(string(b), &size, &resident); err != nil {
		return 0, err
	}
	return float64(resident * os.Getpagesize()), nil
}

// pss returns the proportional set size of p in bytes, which divides shared pages among their users.
func (p *process) pss() (float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.PID()))
	if err != nil {
		return 0, err
	}
	var kb float64
	_, rest, _ := strings.Cut(string(b), "\nPss:")
	_, err = fmt.Sscan(rest, &kb)
	return kb * 1024, err
}
