// Package hostsize lets a seed choose the size of host that a test deployment imitates, so that a machine
// with two CPUs also runs the servers' I/O threads and the proxies' additional event loops.
package hostsize

import (
	"fmt"
	"hash/fnv"
	"strconv"
)

// Size is a size of host.
type Size string

const (
	// Small changes nothing, so each process sizes itself for this machine. That is a small host in CI.
	Small Size = "small"
	// Large runs two I/O threads in each server, and two event loops for each proxy port. Those are the
	// fewest that run concurrently with each other. Idle ones sleep in epoll_wait.
	Large Size = "large"
)

// largeIOThreads is the io-threads directive of a large host. It counts the event loop.
const largeIOThreads = 3

// ForSeed returns Large for two seeds in five, and never for consecutive ones. The period is coprime with
// those of the chaos worlds' other variations, so every combination occurs.
func ForSeed(seed uint64) Size {
	if seed%5 == 1 || seed%5 == 3 {
		return Large
	}
	return Small
}

// ForName is like [ForSeed] for one of several deployments that share a seed.
func ForName(seed uint64, name string) Size {
	hash := fnv.New64a()
	fmt.Fprint(hash, seed, " ", name)
	return ForSeed(hash.Sum64())
}

// ServerLines returns the directives for a Vedette server. They fix the number of I/O threads, because a
// test's load is too light for automatic scaling to start any. Do not give them to Redis, whose threads spin.
func (s Size) ServerLines() []string {
	if s != Large {
		return nil
	}
	return []string{fmt.Sprint("io-threads ", largeIOThreads)}
}

// ServerArgs returns [Size.ServerLines] as command-line arguments.
func (s Size) ServerArgs() []string {
	if s != Large {
		return nil
	}
	return []string{"--io-threads", strconv.Itoa(largeIOThreads)}
}

// ProxyEnv returns the environment variables for a proxy or a sentinel. Unlike --threads, they also apply to
// a sentinel's proxy ports, and every release accepts them.
func (s Size) ProxyEnv() []string {
	if s != Large {
		return nil
	}
	return []string{"GOMAXPROCS=8"}
}
