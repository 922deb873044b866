package migrate_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// faultCase is a fault that strikes in one phase of a migration from one kind of source.
type faultCase struct {
	kind  string
	phase cutover.Phase
	fault string
}

func (c faultCase) String() string { return fmt.Sprintf("%s,%s,%s", c.kind, c.phase, c.fault) }

// faultCases crosses each kind of source with each phase and each fault.
func faultCases() (cases []faultCase) {
	for _, kind := range []string{"server", "sentinel", "cluster", "scan"} {
		canRollBack := kind == "server" || kind == "sentinel"
		for _, phase := range phases() {
			if phase.Rank() >= cutover.Open.Rank() && !canRollBack {
				continue
			}
			for _, fault := range slices.Sorted(maps.Keys(faults(kind))) {
				cases = append(cases, faultCase{kind, phase, fault})
			}
		}
	}
	return cases
}

// coveringSample returns random cases that include every fault, and every phase of every kind of source.
func coveringSample(seed uint64) (sample []faultCase) {
	cases := faultCases()
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	covered := map[string]bool{}
	// The first pass takes the cases that add both a fault and a phase, which keeps the sample small.
	for _, wanted := range []int{2, 1} {
		for _, c := range cases {
			added := slices.DeleteFunc([]string{c.fault, c.kind + "," + string(c.phase)}, func(name string) bool { return covered[name] })
			if len(added) < wanted {
				continue
			}
			sample = append(sample, c)
			for _, name := range added {
				covered[name] = true
			}
		}
	}
	return sample
}

func TestSampleCoversEachPhaseAndFault(t *testing.T) {
	for seed := range uint64(20) {
		sample := coveringSample(seed)
		for _, c := range faultCases() {
			hasFault := slices.ContainsFunc(sample, func(s faultCase) bool { return s.fault == c.fault })
			hasPhase := slices.ContainsFunc(sample, func(s faultCase) bool { return s.kind == c.kind && s.phase == c.phase })
			if !hasFault || !hasPhase {
				t.Fatalf("the sample of seed %d does not cover %v", seed, c)
			}
		}
	}
}

// After a fault in any phase, both sides are never writable, one is at the latest after the command that was
// printed, and exit status 0 means that it has all the data.
//
// All cases take hours. The tier ci runs four, and the full tier adds a sample that -random.seed chooses.
// -run TestLongFaultInEachPhase/PATTERN selects among all cases.
func TestLongFaultInEachPhase(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	cases := []faultCase{
		{"sentinel", cutover.Fencing, "unwritable-sentinel"},
		{"server", cutover.Opening, "SIGINT"},
		{"server", cutover.Closing, "SIGKILL"},
		{"server", cutover.Open, "lose-target"},
	}
	if strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		cases = faultCases()
	} else if tier.Includes(t, tier.Full) {
		sample := coveringSample(harness.Seed(t))
		cases = append(cases, slices.DeleteFunc(sample, func(c faultCase) bool { return slices.Contains(cases, c) })...)
	}
	for _, c := range cases {
		t.Run(c.String(), func(t *testing.T) { startScene(t, c.kind).suffer(c.phase, c.fault, faults(c.kind)[c.fault]) })
	}
}

// faults returns what can go wrong with a kind of source, by name.
func faults(kind string) map[string]func(*scene) {
	all := map[string]func(*scene){
		"unwritable-master":     func(s *scene) { blockRewrite(s.t, s.servers[0]) },
		"lose-master":           func(s *scene) { s.servers[0].Kill(); s.repair = s.servers[0].Restart },
		"lose-target-master":    func(s *scene) { s.target.Servers[0].Kill() },
		"lose-target-replica":   func(s *scene) { s.target.Servers[1].Kill() },
		"lose-target-sentinel":  func(s *scene) { s.target.Sentinels[1].Kill() },
		"lose-target-sentinels": func(s *scene) { killAll(s.target.Sentinels) },
		"lose-target-servers":   func(s *scene) { killAll(s.target.Servers) },
		"lose-target":           func(s *scene) { killAll(slices.Concat(s.target.Servers, s.target.Sentinels)) },
	}
	for name, signal := range map[string]syscall.Signal{"SIGINT": syscall.SIGINT, "SIGTERM": syscall.SIGTERM, "SIGHUP": syscall.SIGHUP, "SIGKILL": syscall.SIGKILL} {
		all[name] = func(s *scene) { s.tool.Signal(signal) }
	}
	for command := range strings.FieldsSeq("config.get config.set config.rewrite client.list client.kill client.pause client.setname " +
		"multi exec del info psync replconf replicaof migrate scan dump select function") {
		all["deny-"+command] = func(s *scene) {
			s.permit("-" + strings.ReplaceAll(command, ".", "|"))
			if command == "config.set" { // nothing else lifts a fence
				s.repair = func() { s.permit("+@all") }
			}
		}
	}
	if kind == "sentinel" {
		all["unwritable-replica"] = func(s *scene) { blockRewrite(s.t, s.servers[1]) }
		all["unwritable-sentinel"] = func(s *scene) { harness.BreakDir(s.sentinel) }
		all["deny-sentinel.set"] = func(s *scene) { want(s.t, s.sentinel, "ACL SETUSER default -sentinel|set", "OK") }
		all["lose-replica"] = func(s *scene) { s.servers[1].Kill() }
		all["lose-sentinel"] = func(s *scene) { s.sentinel.Kill() }
		all["freeze-sentinel"] = func(s *scene) { s.sentinel.Freeze() }
		all["failover"] = func(s *scene) { _, _ = harness.Query(s.sentinel, "SENTINEL", "FAILOVER", "old") } // it may find no replica
	}
	return all
}

func killAll(processes []*harness.Process) {
	for _, p := range processes {
		p.Kill()
	}
}

// scene is a source with data, and a target.
type scene struct {
	t        *testing.T
	kind     string
	servers  []*harness.Process // of the source; the first is the master of the hash tag {b}
	sentinel *harness.Process
	target   *harness.Set
	run      []string // the command that starts the migration
	accept   []string // the options that its cutover needs
	tool     *harness.RunningTool
	writer   *writer
	resting  string // the result of readRestingData before the migration
	repair   func() // set by a fault that no command can work around
}

func startScene(t *testing.T, kind string) *scene {
	harness.Parallel(t)
	s := &scene{t: t, kind: kind, writer: new(writer), target: harness.StartSet(t, harness.Without(reference.TLS))}
	if kind == "cluster" {
		s.servers, s.accept = startCluster(t, 0).nodes, []string{"--no-rollback"}
	} else {
		s.servers = []*harness.Process{startSource(t, "min-replicas-max-lag 7")}
	}
	s.run = []string{"migrate", "run", s.servers[0].Addr()}
	switch kind {
	case "scan":
		s.run, s.accept = append(s.run, "--scan", "--writes-stopped"), []string{"--no-rollback", "--writes-stopped"}
	case "sentinel":
		s.servers = append(s.servers, startSource(t, "replicaof 127.0.0.1 "+strconv.Itoa(s.servers[0].Port)))
		awaitInfo(t, s.servers[1], "master_link_status:up")
		s.sentinel = startSentinel(t, s.servers[0])
		s.run[2] = s.sentinel.Addr()
	}
	s.permit("on >secret ~* &* +@all")
	for _, p := range s.servers {
		want(t, p, "CONFIG REWRITE", "OK")
	}
	want(t, s.servers[0], "RPUSH {b}log first", "1")
	for write := range strings.SplitSeq(restingData, ",") {
		_, err := harness.Query(s.servers[0], strings.Fields(write)...)
		harness.Must(t, err)
	}
	var err error
	s.resting, err = readRestingData(s.servers[0])
	harness.Must(t, err)
	s.target.Env = []string{"VEDETTE_SOURCE_USER=mover", "VEDETTE_SOURCE_PASSWORD=secret", "XDG_STATE_HOME=" + t.TempDir()}
	return s
}

// restingData is written once, before the migration.
const restingData = "SET {b}string v EXAT 4000000000,HSET {b}hash f v,SADD {b}set 1 2,ZADD {b}zset 1.5 m,XADD {b}stream 1-1 f v,XGROUP CREATE {b}stream g 0," +
	"XREADGROUP GROUP g c STREAMS {b}stream >"

// readRestingData uses ordinary commands, and shares nothing with vedette migrate verify.
func readRestingData(p *harness.Process) (replies string, err error) {
	for read := range strings.SplitSeq("GET {b}string,EXPIRETIME {b}string,HGETALL {b}hash,SMEMBERS {b}set,ZRANGE {b}zset 0 -1 WITHSCORES,XRANGE {b}stream - +,XPENDING {b}stream g", ",") {
		r, err := harness.Query(p, strings.Fields(read)...)
		if err != nil {
			return "", err
		}
		replies += r.Raw
	}
	return replies, nil
}

func (s *scene) permit(rules string) {
	for _, p := range s.servers {
		want(s.t, p, "ACL SETUSER mover "+rules, "OK")
	}
}

// tap forwards connections to a sentinel. Once that has committed the phase, the tap closes reached, and holds the
// reply until resume is closed.
func tap(t *testing.T, sentinel string, phase cutover.Phase) (addr string, reached, resume chan struct{}) {
	reached, resume = make(chan struct{}), make(chan struct{})
	hold := sync.OnceFunc(func() { close(reached); <-resume })
	return intercept(t, sentinel, func(near, far io.Writer) (request, reply func([]byte)) {
		var proposed atomic.Bool
		request = func(b []byte) {
			proposed.CompareAndSwap(false, bytes.Contains(b, []byte(`"phase":"`+phase+`"`)))
			_, _ = far.Write(b)
		}
		return request, func(b []byte) {
			if proposed.Swap(false) && bytes.HasPrefix(b, []byte("+OK")) {
				hold()
			}
			_, _ = near.Write(b)
		}
	}), reached, resume
}

type observer func([]byte)

func (o observer) Write(b []byte) (int, error) { o(b); return len(b), nil }

// interrupt runs the command that passes through a phase, injects a fault there, and returns the exit status.
func (s *scene) interrupt(phase cutover.Phase, inject func(*scene)) (status int) {
	addr, reached, resume := tap(s.t, s.target.Sentinels[0].Addr(), phase)
	command := slices.Concat(s.run, []string{"--until", "verified"})
	switch {
	case phase.Rank() >= cutover.Open.Rank():
		s.target.MustTool(nil, append(s.run, "--until", "cutover")...)
		s.writer.awaitWrites(s.t, true)
		command = []string{"migrate", "rollback"}
	case phase.Rank() >= cutover.Following.Rank():
		s.target.MustTool(nil, command...)
		command = append([]string{"migrate", "cutover"}, s.accept...)
	}
	s.target.Env = append(s.target.Env, "VEDETTE_SENTINELS="+addr)
	harness.Eventually(s.t, func() error {
		select {
		case <-reached:
			return nil
		default:
		}
		if s.tool == nil || hasExited(s.tool) { // a busy host may exceed the deadline before the phase
			s.tool = s.target.StartTool(append(command, "--deadline", "4s")...)
		}
		return fmt.Errorf("the phase %s is not reached", phase)
	})
	inject(s)
	close(resume)
	if command[1] == "run" { // it outlasts any fault, so the operator gives up
		defer time.AfterFunc(5*time.Second, func() { s.tool.Signal(syscall.SIGTERM) }).Stop()
	}
	harness.Eventually(s.t, func() error { return expect(hasExited(s.tool), "the command does not end") })
	status, _ = s.tool.Status()
	return status
}

func hasExited(r *harness.RunningTool) bool { _, exited := r.Status(); return exited }

func expect(ok bool, otherwise string) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%s", otherwise)
}

// writable returns a server that accepts a write, or nil.
func writable(servers []*harness.Process) *harness.Process {
	for _, p := range servers {
		if _, err := harness.Query(p, "DEL", "{b}nothing"); err == nil {
			return p
		}
	}
	return nil
}

func (s *scene) suffer(phase cutover.Phase, fault string, inject func(*scene)) {
	t := s.t
	if s.kind != "scan" && phase.Rank() >= cutover.Following.Rank() {
		s.writer = startWriter(t, s.servers, s.target.Servers, "{b}log")
	}
	status := s.interrupt(phase, inject)
	out := s.tool.Out.String()
	t.Logf("exit status %d:\n%s", status, out)
	sides := func() (source, target bool) { return writable(s.servers) != nil, writable(s.target.Servers) != nil }
	source, target := sides()
	if source && target && phase != cutover.Starting { // which closes the empty target
		t.Fatal("both sides are writable")
	}
	if fault == "SIGKILL" && phase.Pauses() {
		s.target.AwaitStatus(2, "has stalled", "vedette migrate "+string(phase.Rule().WayOut))
		out = s.target.MustTool([]string{"OUTAGE"}, "migrate", "status")
	} else if strings.HasPrefix(fault, "SIG") && !source && !target {
		t.Fatal("a signal left no side writable")
	}
	if s.repair != nil && !strings.Contains(out, "permanently gone, shut down") {
		s.repair()
	}
	command := ""
	if m := regexp.MustCompile(`run: vedette (migrate .*)\n$`).FindStringSubmatch(out); m != nil && (!source && !target || fault == "SIGKILL") {
		command = m[1]
		out, status = s.target.RunTool(append(strings.Fields(command), "--deadline", "10s")...)
		t.Logf("%s: exit status %d:\n%s", command, status, out)
	}
	harness.Eventually(t, func() error { source, target = sides(); return expect(source || target, "no side is writable") })
	if released := phase == cutover.Starting || strings.Contains(command, "abort"); source && target && !released && !strings.Contains(out, "both sides may be writable") {
		t.Fatal("both sides are writable")
	}
	if strings.Contains(command, "abort") { // applications stay on the source, which may still be starting
		s.checkData(append(s.writer.ackedBy(false), "first"), s.servers, false)
	} else if status == 0 || !strings.Contains(command, "--force") {
		acked, side := append(s.writer.ackedBy(true), "first"), s.target.Servers
		if fault != "failover" { // which may lose the source's own writes
			acked = append(acked, s.writer.ackedBy(false)...)
		}
		if source {
			side = s.servers
		}
		s.checkData(acked, side, status == 0 && phase.Rank() < cutover.Following.Rank())
	}
}

// checkData checks that a side, or else the copy, has each acknowledged write.
func (s *scene) checkData(acked []string, side []*harness.Process, copied bool) {
	var list harness.Reply
	var resting string
	harness.Eventually(s.t, func() (err error) {
		p := writable(side)
		if copied {
			p = masterOf(s.target)
		}
		if err = expect(p != nil, "the side is no longer writable"); err == nil {
			list, err = harness.Query(p, "LRANGE", "{b}log", "0", "-1")
		}
		if err == nil {
			resting, err = readRestingData(p)
		}
		return err
	})
	harness.Equal(s.t, resting, s.resting)
	if lost := harness.Difference(acked, list.Strings()); len(lost) > 0 {
		s.t.Errorf("acknowledged writes are missing: %v", lost)
	}
}
