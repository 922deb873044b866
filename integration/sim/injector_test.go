package sim

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// Seen from outside, a failover leader performs a sequence of actions: it proposes Raft entries and
// sends commands to data servers. This file injects a fault at any of them.

// faultPoint is the instant just before or just after the failover leader sends the nth action of a
// given name.
type faultPoint struct {
	name  string
	nth   int
	after bool
}

func (p faultPoint) String() string {
	when := "before"
	if p.after {
		when = "after"
	}
	return fmt.Sprintf("%s %s %d", when, p.name, p.nth)
}

// entryKinds returns the kinds of Raft entries that make up a failover.
func entryKinds() []string {
	return []string{"claim", "select", "target-failed", "switch", "end", "abort"}
}

// changesState reports whether p's action changes another process's state. If it does not, a fault
// after it is equivalent to a fault before the next action.
func (p faultPoint) changesState() bool {
	command, _, _ := strings.Cut(p.name, " to ")
	return slices.Contains(entryKinds(), command) ||
		slices.Contains([]string{"SLAVEOF", "EXEC", "FAILOVER", "CLIENT PAUSE", "CLIENT UNPAUSE"}, command)
}

// faultInjector intercepts the failover leader's network writes and injects a fault at one faultPoint.
type faultInjector struct {
	c         *cluster
	at        faultPoint                         // the zero value never triggers
	inject    func(failoverLeader *sentinelNode) // called on a goroutine of the failover leader
	triggered chan *sentinelNode                 // receives the failover leader after inject has run

	mu             sync.Mutex // guards the fields below
	ids            map[*sentinelNode]string
	failoverLeader *sentinelNode // nil until a sentinel proposes a failover claim
	target         string        // address of the selected replica; "" until proposed
	old            string        // address of the old master
	counts         map[string]int
	seen           []faultPoint
	fired          bool
}

// injectAt starts intercepting all sentinels, and calls inject at the given point.
func (c *cluster) injectAt(at faultPoint, inject func(failoverLeader *sentinelNode)) *faultInjector {
	fi := &faultInjector{c: c, at: at, inject: inject, triggered: make(chan *sentinelNode, 1),
		ids: map[*sentinelNode]string{}, counts: map[string]int{}, old: c.currentMaster()}
	for _, s := range c.sentinels {
		v, err := c.client.do(context.Background(), s.addr(), "SENTINEL", "MYID")
		c.must(err)
		fi.ids[s] = v.Text()
	}
	for _, s := range c.sentinels {
		s.spy.set(func(addr string, b []byte, write func([]byte) (int, error)) (int, error) {
			return fi.intercept(s, addr, b, write)
		})
	}
	return fi
}

// end stops intercepting and returns the fault points seen.
func (fi *faultInjector) end() []faultPoint {
	for _, s := range fi.c.sentinels {
		s.spy.set(nil)
	}
	fi.mu.Lock()
	defer fi.mu.Unlock()
	return fi.seen
}

// intercept handles one network write by s.
func (fi *faultInjector) intercept(s *sentinelNode, addr string, b []byte, write func([]byte) (int, error)) (int, error) {
	fi.mu.Lock()
	cut, hit := fi.scan(s, addr, b)
	if hit && cut == 0 {
		// Inject while holding mu, or the same Raft entry could reach another sentinel meanwhile.
		fi.inject(s)
	}
	fi.mu.Unlock()
	if !hit {
		return write(b)
	}
	proc := s.proc
	if cut > 0 {
		if n, err := write(b[:cut]); err != nil {
			return n, err
		}
		fi.inject(s)
	}
	fi.triggered <- s
	if proc.dead.Load() {
		return cut, syscall.ECONNRESET
	}
	n, err := write(b[cut:])
	return cut + n, err
}

// scan records the fault points in a write by s. If the trigger point is among them, hit is true and
// cut is the number of bytes to send before the fault. The caller holds mu.
func (fi *faultInjector) scan(s *sentinelNode, addr string, b []byte) (cut int, hit bool) {
	if fi.fired {
		return 0, false
	}
	if name := fi.entry(s, b); name != "" {
		return fi.reached(name, 0, len(b))
	}
	if s != fi.failoverLeader || fi.c.node(addr) == nil {
		return 0, false
	}
	for at := 0; at < len(b); {
		args, next := parseCommand(b, at)
		if cut, hit := fi.reached(fi.name(addr, args), at, next); hit {
			return cut, true
		}
		at = next
	}
	return 0, false
}

// reached records the fault points before and after the action in bytes [begin, end), and reports
// whether either is the trigger.
func (fi *faultInjector) reached(name string, begin, end int) (cut int, hit bool) {
	if name != "end" && fi.counts["end"] > 0 {
		return 0, false // the failover has already ended
	}
	fi.counts[name]++
	for _, p := range []faultPoint{{name, fi.counts[name], false}, {name, fi.counts[name], true}} {
		fi.seen = append(fi.seen, p)
		if p != fi.at {
			continue
		}
		fi.fired = true
		if p.after {
			return end, true
		}
		return begin, true
	}
	return 0, false
}

var (
	entryInLog  = regexp.MustCompile(`"from":"([0-9a-f]{40})","at":"[^"]*","kind":"([a-z-]+)"`)
	entryTarget = regexp.MustCompile(`"pick":"([^"]*)"`)
)

// entry returns the kind of Raft entry that s is sending to a peer, or "" if b has no entry of a
// failover led by s.
func (fi *faultInjector) entry(s *sentinelNode, b []byte) string {
	kind := ""
	for _, m := range entryInLog.FindAllSubmatch(b, -1) {
		if string(m[1]) == fi.ids[s] && slices.Contains(entryKinds(), string(m[2])) {
			kind = string(m[2])
		}
	}
	switch {
	case kind == "claim":
		fi.failoverLeader = s
	case s != fi.failoverLeader:
		return ""
	case kind == "select":
		fi.target = string(entryTarget.FindSubmatch(b)[1])
	}
	return kind
}

// name labels a command by the role of its recipient, so that labels are stable across runs.
func (fi *faultInjector) name(addr string, args []string) string {
	recipient := "another"
	switch {
	case addr == fi.old:
		recipient = "the old master"
	case fi.target == "":
		recipient = "a replica"
	case addr == fi.target:
		recipient = "the target"
	}
	switch text := strings.Join(args[:min(2, len(args))], " "); args[0] {
	case "CLIENT", "CONFIG":
		if text == "CLIENT KILL" {
			text = strings.Join(args, " ")
		}
		return text + " to " + recipient
	}
	return args[0] + " to " + recipient
}

// parseCommand parses the RESP command at offset at, and returns the offset of the next one.
func parseCommand(b []byte, at int) (args []string, next int) {
	line := func() string {
		n := bytes.Index(b[at:], []byte("\r\n"))
		text := string(b[at : at+n])
		at += n + 2
		return text
	}
	count, _ := strconv.Atoi(line()[1:])
	for range count {
		size, _ := strconv.Atoi(line()[1:])
		args = append(args, string(b[at:at+size]))
		at += size + 2
	}
	return args, at
}

// crashNow kills a sentinel's network and disk. Unlike kill, it is safe to call from the sentinel's own
// goroutines. The test must call kill afterwards.
func (s *sentinelNode) crashNow() {
	s.proc.dead.Store(true)
	s.proc.host.Kill()
	s.disk.Crash()
}
