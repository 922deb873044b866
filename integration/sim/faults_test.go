package sim

import (
	"bufio"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// fault is one line of a script: a time since the deployment converged, and an action.
//
//	1.5s kill n1             kill a server or sentinel; its port refuses connections
//	3s start n1              restart with its data and rewritten configuration
//	3s start n1 anew         restart with its data and original configuration
//	3s start n1 empty        restart without data if others have it; wait for the sync
//	3s start n1 wiped        restart with an empty directory and original configuration
//	3s start n1 rolled-back  restart with the directory saved by "backup n1"
//	3s start n1 rebooted     restart with the AOF as a power cut leaves it
//	1.5s crash n1            like kill, but the server saves nothing on exit
//	1.5s shutdown n1         send SHUTDOWN SAVE
//	0s durable               set appendfsync always; add no-loss yes to the original configuration
//	2s pause s2              SIGSTOP, until resume
//	2s freeze s2             stall its network but not its timers, until thaw
//	2s slow n1 5ms           delay each event-loop iteration by up to 5ms
//	2s clock n1 -1h          step its wall clock
//	2s reset n1              reset all its connections
//	2s cut n1 s1,s2          block traffic in both directions; c is the client host
//	2s oneway n1 s2          block traffic from n1 to s2
//	2s part n1 s1 c          partition these hosts from the rest
//	2s bridge n1 n2 s1       like part, but both sides still reach the first host
//	2s heal                  end all partitions
//	2s delay n1 n2 20ms      add latency in both directions
//	2s hello s1 lost         drop hello messages to s1, or delay them ("3s"), until "ok"
//	2s disk s1 20ms          delay each Raft store write; also "stuck" or "full", until "ok"
//	4s failover s1           send SENTINEL FAILOVER to s1
//	4s on +switch-master kill k
//	                         inject a fault at the next such event within triggerTimeout;
//	                         k is the sentinel that published it
//
// An action that does not apply, such as killing a dead process, is a no-op. The alias m is the current
// master and l the Raft leader (n1 and s1 if unknown). The aliases nodes, replicas, sentinels and
// followers are groups.
type fault struct {
	at   time.Duration
	line string
}

func (f fault) String() string { return f.at.String() + " " + f.line }

// readScript reads a script; blank lines and those that begin with # are skipped.
func readScript(text string) (script []fault, err error) {
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		at, what, _ := strings.Cut(line, " ")
		d, err := time.ParseDuration(at)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", line, err)
		}
		script = append(script, fault{d, strings.TrimSpace(what)})
	}
	return script, nil
}

// run executes a script and then clears all faults.
func (c *cluster) run(script []fault) {
	c.t.Helper()
	done := make(chan struct{})
	defer close(done)
	r := &scriptRun{c: c, begin: time.Now(), fired: make(chan string, len(script)), done: done}
	for _, f := range script {
		r.wait(r.begin.Add(f.at))
		r.execute(f.line)
	}
	c.clearFaults()
}

// scriptRun is the state of a running script.
type scriptRun struct {
	c     *cluster
	begin time.Time
	fired chan string   // faults whose trigger event has occurred
	done  chan struct{} // closed when the script ends
}

// wait sleeps until the given time, injecting event-triggered faults as they fire.
func (r *scriptRun) wait(until time.Time) {
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	for {
		select {
		case line := <-r.fired:
			line = r.c.resolve(line)
			r.note("# then: " + line)
			r.c.inject(line)
		case <-t.C:
			return
		}
	}
}

// execute runs one line of the script.
func (r *scriptRun) execute(line string) {
	if rest, ok := strings.CutPrefix(line, "on "); ok {
		event, then, _ := strings.Cut(rest, " ")
		r.note(fault{time.Since(r.begin), line}.String())
		go r.arm(event, then)
		return
	}
	line = r.c.resolve(line)
	r.note(fault{time.Since(r.begin), line}.String())
	r.c.inject(line)
}

func (r *scriptRun) note(line string) { r.c.faultLog = append(r.c.faultLog, line) }

// triggerTimeout is how long an "on" fault waits for its event.
const triggerTimeout = 5 * time.Second

// arm waits for event and then queues the fault for injection.
func (r *scriptRun) arm(event, then string) {
	select {
	case e := <-r.c.events.expect(event):
		args := strings.Fields(then)
		for i, w := range args {
			if w == "k" {
				args[i] = e.from
			}
		}
		r.fired <- strings.Join(args, " ")
	case <-time.After(triggerTimeout):
	case <-r.done:
	}
}

// resolve expands the aliases in a script line to host names.
func (c *cluster) resolve(line string) string {
	args := strings.Fields(line)
	for i, w := range args[1:] {
		args[i+1] = c.expandAlias(w)
	}
	return strings.Join(args, " ")
}

// expandAlias returns the comma-separated host names for an alias. Other words are returned unchanged.
func (c *cluster) expandAlias(word string) string {
	names := hostNames()
	switch word {
	case "m":
		if n := c.node(c.currentMaster()); n != nil {
			return n.name
		}
		return names[0]
	case "l":
		return c.leader().name
	case "nodes":
		return strings.Join(names[:3], ",")
	case "sentinels":
		return strings.Join(names[3:6], ",")
	case "replicas":
		return except(names[:3], c.expandAlias("m"))
	case "followers":
		return except(names[3:6], c.expandAlias("l"))
	}
	return word
}

func except(names []string, one string) string {
	return strings.Join(slices.DeleteFunc(names, func(n string) bool { return n == one }), ",")
}

// leader returns the Raft leader, or the first sentinel if there is none.
func (c *cluster) leader() *sentinelNode {
	for _, s := range c.sentinels {
		v, err := c.client.do(context.Background(), s.addr(), "INFO", "raft")
		if err == nil && strings.Contains(v.Text(), "raft_leading:1") {
			return s
		}
	}
	return c.sentinels[0]
}

// inject applies one fault, given in script syntax.
func (c *cluster) inject(line string) {
	c.t.Helper()
	word := append(strings.Fields(line), "", "", "", "")
	target := word[1]
	switch word[0] {
	case "kill":
		c.kill(target)
	case "crash":
		c.nodes[slices.Index(hostNames(), target)].crash()
	case "shutdown":
		c.nodes[slices.Index(hostNames(), target)].shutdown("SAVE")
	case "backup":
		c.nodes[slices.Index(hostNames(), target)].backup()
	case "durable":
		c.enableAOFAlways()
		c.extraConf += "no-loss yes\n"
	case "start":
		c.startProcess(target, word[2])
	case "pause", "resume", "slow":
		c.setScheduling(word[0], target, word[2])
	case "freeze":
		c.host(target).Freeze()
	case "thaw":
		c.host(target).Thaw()
	case "reset":
		c.host(target).Reset()
	case "cut", "oneway":
		c.cut(word[0], strings.Split(target, ","), strings.Split(word[2], ","))
	case "part":
		c.partition(strings.Fields(line)[1:])
	case "bridge":
		c.partition(strings.Fields(line)[2:], target)
	case "heal":
		c.net.HealAll()
	case "delay":
		c.delay(target, word[2], word[3])
	case "hello":
		c.setHelloFault(c.sentinel(target), word[2])
	case "disk":
		c.setDisk(c.sentinel(target), word[2])
	case "clock":
		c.stepClock(target, word[2])
	case "failover":
		a := &testClient{host: c.net.Host(observerIP)}
		go func() { _, _ = a.do(context.Background(), c.sentinel(target).addr(), "SENTINEL", "FAILOVER", "m") }()
	default:
		c.t.Fatalf("unknown fault %q", line)
	}
}

// hostNames returns the host names used in scripts.
func hostNames() []string { return []string{"n1", "n2", "n3", "s1", "s2", "s3", "c"} }

func (c *cluster) host(name string) *memnet.Host {
	c.t.Helper()
	i := slices.Index(hostNames(), name)
	switch {
	case i < 0:
		c.t.Fatalf("no host %q", name)
	case i < 3 && i >= len(c.nodes): // see useWitnessLayout
		return c.net.Host("10.0.1.3")
	case i < 3:
		return c.nodes[i].host
	case i < 6:
		return c.sentinels[i-3].host()
	}
	return c.net.Host(clientIP)
}

func (c *cluster) sentinel(name string) *sentinelNode {
	c.t.Helper()
	i := slices.IndexFunc(c.sentinels, func(s *sentinelNode) bool { return s.name == name })
	if i < 0 {
		c.t.Fatalf("no sentinel %q", name)
	}
	return c.sentinels[i]
}

func (c *cluster) kill(name string) {
	if i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name }); i >= 0 {
		c.nodes[i].kill()
		return
	}
	c.sentinel(name).kill()
}

func (c *cluster) startProcess(name, how string) {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })
	switch {
	case i < 0:
		if s := c.sentinel(name); s.proc == nil {
			s.start()
		}
	case c.nodes[i].proc != nil:
	case how == "empty":
		c.restartEmpty(c.nodes[i])
	default:
		c.nodes[i].start(how)
	}
}

// restartEmpty starts a server without data and waits until it has synced. If the other servers failed
// meanwhile, data loss would be legitimate. So it first clears other faults and waits until n is not
// the master. If another server is down, n keeps its data.
func (c *cluster) restartEmpty(n *node) {
	c.t.Helper()
	for _, other := range c.nodes {
		if other != n && other.proc == nil {
			n.start("")
			return
		}
	}
	c.restoreConnectivity()
	c.await(settleTime, "agreement before an empty start", func() string {
		addr, reason := c.agreedMaster()
		if reason == "" && (c.node(addr) == n || c.role(c.node(addr)) != "master") {
			reason = addr + " is reported as master but is not a live master"
		}
		return reason
	})
	n.start("empty")
	c.settle()
}

// cut blocks traffic between each host in some and each host in others.
func (c *cluster) cut(how string, some, others []string) {
	c.t.Helper()
	for _, a := range some {
		for _, b := range others {
			from, to := c.host(a).IP(), c.host(b).IP()
			switch {
			case a == b:
			case how == "oneway":
				c.net.CutOneWay(from, to)
			default:
				c.net.Cut(from, to)
			}
		}
	}
}

// partition separates the named hosts from the rest. Both sides still reach the hosts listed in
// bridges.
func (c *cluster) partition(names []string, bridges ...string) {
	c.t.Helper()
	rest := slices.DeleteFunc(hostNames(), func(n string) bool {
		return slices.Contains(names, n) || slices.Contains(bridges, n)
	})
	names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return slices.Contains(bridges, n) })
	c.cut("cut", names, rest)
}

func (c *cluster) delay(a, b, d string) {
	c.t.Helper()
	took, err := time.ParseDuration(d)
	c.must(err)
	c.net.Delay(c.host(a).IP(), c.host(b).IP(), took, took/2)
	c.net.Delay(c.host(b).IP(), c.host(a).IP(), took, took/2)
}

// hungDiskDelay is the write latency that simulates a hung disk.
const hungDiskDelay = 24 * time.Hour

// setDisk sets a sentinel's disk to "full", "stuck", "ok" or a write latency.
func (c *cluster) setDisk(s *sentinelNode, how string) {
	c.t.Helper()
	s.disk.SetFull(how == "full")
	switch how {
	case "full":
	case "ok":
		s.disk.SetDelay(0)
	case "stuck":
		s.disk.SetDelay(hungDiskDelay)
	default:
		d, err := time.ParseDuration(how)
		c.must(err)
		s.disk.SetDelay(d)
	}
}

// setHelloFault sets the delivery of hello messages to s to "lost", "ok" or a delay.
func (c *cluster) setHelloFault(s *sentinelNode, how string) {
	c.t.Helper()
	var late time.Duration
	if how != "ok" && how != "lost" {
		var err error
		late, err = time.ParseDuration(how)
		c.must(err)
	}
	s.helloFault.set(how == "lost", late)
}

// stepClock shifts the wall clock of a process.
func (c *cluster) stepClock(name, by string) {
	c.t.Helper()
	d, err := time.ParseDuration(by)
	c.must(err)
	for _, n := range c.nodes {
		if n.name == name {
			n.clock.step(d)
			return
		}
	}
	c.sentinel(name).clock.step(d)
}

// process returns the named process, or nil if it is not running.
func (c *cluster) process(name string) *process {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.name == name {
			return n.proc
		}
	}
	if name == "n3" { // see useWitnessLayout
		return nil
	}
	return c.sentinel(name).proc
}

// setScheduling pauses, resumes or slows down a process.
func (c *cluster) setScheduling(how, name, d string) {
	c.t.Helper()
	p := c.process(name)
	if p == nil {
		return
	}
	switch how {
	case "pause":
		p.pause()
	case "resume":
		p.resume()
	case "slow":
		limit, err := time.ParseDuration(d)
		c.must(err)
		p.gate.slow(limit)
	}
}

// clearFaults ends all faults except clock skew.
func (c *cluster) clearFaults() {
	c.restoreConnectivity()
	for _, a := range hostNames() {
		for _, b := range hostNames() {
			c.delay(a, b, "0s")
		}
	}
	for _, n := range c.nodes {
		c.startProcess(n.name, "")
	}
	for _, name := range hostNames()[:6] {
		c.setScheduling("slow", name, "0s")
	}
}

// restoreConnectivity ends partitions, pauses, disk faults and hello faults, and restarts dead
// sentinels. Dead data servers stay down.
func (c *cluster) restoreConnectivity() {
	for _, name := range hostNames() {
		c.host(name).Thaw()
	}
	for _, name := range hostNames()[:6] {
		c.setScheduling("resume", name, "")
	}
	for _, s := range c.sentinels {
		c.setDisk(s, "ok")
		c.setHelloFault(s, "ok")
		c.startProcess(s.name, "")
	}
	c.net.HealAll()
}
