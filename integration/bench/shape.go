package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/plural"
)

// operation is what counts as one request of a [shape].
type operation struct {
	name, title string
	commands    string // separated by semicolons; KEY is a random key that exists, and VALUE a value
	replyLines  int
	reconnects  bool // each request has its own connection
}

var (
	opSet       = operation{"set", "SET", "SET KEY VALUE", 1, false}
	opGet       = operation{"get", "GET", "GET KEY", 2, false}
	opMSet      = operation{"mset", "MSET of 10 ×", "MSET" + strings.Repeat(" KEY VALUE", 10), 1, false}
	opMulti     = operation{"multi", "MULTI with SET and GET", "MULTI; SET KEY VALUE; GET KEY; EXEC", 7, false}
	opScript    = operation{"script", "EVAL with SET", "EVAL return(redis.call('SET',KEYS[1],ARGV[1])) 1 KEY VALUE", 1, false}
	opQueue     = operation{"queue", "LPUSH and BRPOP", "LPUSH queue VALUE; BRPOP queue 0", 6, false}
	opMixed     = operation{"mixed", "SET and GET", "SET KEY VALUE; GET KEY", 3, false}
	opReconnect = operation{"connect", "Connect and GET", "GET KEY", 2, true}
)

// shape is a kind of traffic.
type shape struct {
	op                     operation
	bytes, conns, pipeline int
}

const (
	// A shape's dataset is small, because each run writes it anew.
	maxShapeKeys, maxShapeBytes = 10_000, 10_000_000
	// shapeTime is the usual duration of a run, without its warm-up.
	shapeTime = 1200 * time.Millisecond
)

func (s shape) name() string {
	return fmt.Sprintf("%s-%dB-c%d-P%d", s.op.name, s.bytes, s.conns, s.pipeline)
}

func (s shape) title() string {
	size := fmt.Sprint(s.bytes, " B")
	if s.bytes%1000 == 0 {
		size = fmt.Sprint(s.bytes/1000, " KB")
	}
	return fmt.Sprintf("%s %s, %s, pipeline %d", s.op.title, size, plural.Count(s.conns, "connection"), s.pipeline)
}

func shapeCases(shapes []shape) (cases []benchCase) {
	for _, s := range shapes {
		cases = append(cases, benchCase{s.name(), s.title()})
	}
	return cases
}

func (s shape) dataset() dataset { return dataset{min(maxShapeKeys, maxShapeBytes/s.bytes), s.bytes} }

// commands returns the arguments of each command of a request.
func (s shape) commands() (commands [][]string) {
	expand := strings.NewReplacer(" KEY", " key:"+randPlaceholder, " VALUE", " "+string(newValues(s.bytes, 1).next()))
	for text := range strings.SplitSeq(s.op.commands, ";") {
		commands = append(commands, strings.Fields(expand.Replace(text)))
	}
	return commands
}

// measure writes the dataset, and sends requests for about d.
func (s shape) measure(ctx context.Context, e endpoint, d time.Duration) (metrics, error) {
	ctx, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()
	if err := e.fill(ctx, s.dataset()); err != nil {
		return nil, err
	}
	return runFor(d, s.conns*s.pipeline, func(n int) (metrics, error) { return s.send(ctx, e, n) })
}

// runFor returns the metrics of a run that lasts about d. Shorter runs warm up and find its number of
// requests, which is a multiple of step.
func runFor(d time.Duration, step int, send func(n int) (metrics, error)) (metrics, error) {
	for n := step; ; {
		m, err := send(n)
		if err != nil {
			return nil, err
		}
		switch share := float64(n) / m["rps"] / d.Seconds(); {
		case share >= 0.6:
			return m, nil
		case share >= 0.06:
			n = (int(float64(n)/share)/step + 1) * step
		default:
			n *= 4
		}
	}
}

// send sends n requests with redis-benchmark, unless they have several commands, which it cannot send.
func (s shape) send(ctx context.Context, e endpoint, n int) (metrics, error) {
	commands := s.commands()
	if len(commands) > 1 {
		return s.sendCounted(ctx, e, n)
	}
	args := append(e.args(), "-r", strconv.Itoa(s.dataset().keys), "-c", strconv.Itoa(s.conns), "-P", strconv.Itoa(s.pipeline))
	if s.op.reconnects {
		args = append(args, "-k", "0")
	}
	if s.op == opSet { // a large value would not fit on the command line
		return e.benchmark(ctx, n, append(args, "-t", "set", "-d", strconv.Itoa(s.bytes))...)
	}
	return e.benchmark(ctx, n, slices.Concat(args, commands[0])...)
}

// sendCounted sends n requests with the counting client. Its latencies are those of whole pipelines.
func (s shape) sendCounted(ctx context.Context, e endpoint, n int) (metrics, error) {
	r, rng, commands := e.pool(), rand.New(rand.NewPCG(1, 1)), s.commands()
	r.lines, r.requests = []int{s.op.replyLines * s.pipeline}, make([][]byte, min(n, randomPoolSize)/s.pipeline)
	for i := range r.requests {
		for _, args := range slices.Repeat(commands, s.pipeline) {
			r.requests[i] = appendRandomized(r.requests[i], args, rng, s.dataset().keys)
		}
	}
	return e.runPool(ctx, r, typeLoad{conns: s.conns, pipeline: s.pipeline, requests: n})
}
