package sentinel

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// testEnv runs three sentinels and three fake data nodes in virtual time. The sentinels are real except
// for their network and disk.
type testEnv struct {
	t         *testing.T
	net       *memnet.Network
	set       *fakeSet
	sentinels []*testSentinel
	dns       fakeDNS

	mu  sync.Mutex // guards log
	log []string   // events such as "s0 +sdown master m …", in publication order
}

type testSentinel struct {
	w         *testEnv
	n         int
	host      *memnet.Host
	disk      *MemoryDisk
	s         *Sentinel
	stop      func()
	clockSkew time.Duration // added to the wall clock
	tune      func(*Config) // if set, adjusts the configuration at each start
	// rewrite, if set, receives each sentinel.conf rewrite.
	rewrite func(State) error
}

const testDownAfter = time.Second

// withEnv runs f once the sentinels have settled.
func withEnv(t *testing.T, f func(w *testEnv)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		w := &testEnv{t: t, net: n, set: newFakeSet(n, "10.0.1", 3)}
		for _, node := range w.set.nodes {
			node.start(t)
		}
		for i := range 3 {
			w.sentinels = append(w.sentinels, &testSentinel{
				w: w, n: i, host: n.Host(fmt.Sprintf("10.0.2.%d", i+1)), disk: NewMemoryDisk(),
			})
			w.sentinels[i].start()
		}
		defer func() {
			for _, s := range w.sentinels {
				s.kill()
			}
			for _, node := range w.set.nodes {
				node.kill()
			}
		}()
		w.settle()
		f(w)
	})
}

// settle waits until all sentinels are voters with the same leader and commit index, know each other's versions, and
// have heard from every data node and peer.
func (w *testEnv) settle() {
	w.t.Helper()
	w.await(10*time.Second, "the sentinels to settle", func() bool {
		first := w.sentinels[0].s.quorum.Status()
		return !slices.ContainsFunc(w.sentinels, func(x *testSentinel) bool {
			m, st := x.master(), x.s.quorum.Status()
			agrees := st.Formed && !st.Mixed && st.Leader != "" && st.Leader == first.Leader && st.Commit == first.Commit
			return !agrees || x.voters() != 3 || m["num-slaves"] != "2" || m["num-other-sentinels"] != "2" || !x.linksAreUp()
		})
	})
}

// linksAreUp reports whether every node responds, and every data node has replied to INFO.
func (x *testSentinel) linksAreUp() bool {
	up := true
	_ = x.s.do(context.Background(), func(lp *loop) {
		for node, n := range lp.links {
			up = up && n.responsive && (node.IsSentinel() || n.parsedInfo.Known())
		}
	})
	return up
}

// voters returns the number of Raft voters known to this sentinel.
func (x *testSentinel) voters() (n int) {
	for _, m := range x.s.quorum.Status().Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// start starts the sentinel from its persisted state.
func (x *testSentinel) start() {
	settings := failover.DefaultSettings(2)
	settings.DownAfter, settings.FailoverTimeout = testDownAfter, 10*time.Second
	life := memnet.NewLife(x.host)
	o := Options{
		Version: "0", Log: zerolog.Nop(), Disk: x.disk, Dial: life.Dial, Lookup: x.w.dns.lookup, Rewrite: x.rewrite,
		Wall: func(t time.Time) time.Time { return t.Add(x.clockSkew) },
		Listen: func(_ context.Context, host string, port int) (net.Listener, error) {
			return x.host.Listen(net.JoinHostPort(host, strconv.Itoa(port)))
		},
		Config: Config{Initial: &failover.Agreed{Masters: []failover.Master{{
			Name: "m", Addr: addrOf("10.0.1.1"), First: addrOf("10.0.1.1"), FirstQuorum: 2, Settings: settings,
		}}}},
	}
	if x.tune != nil {
		x.tune(&o.Config)
	}
	s, err := New(o)
	if err != nil {
		x.w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	listener := &session{s: s, out: newOutbox(), drop: func(error) {}}
	s.subscribers.Subscribe(&listener.w, listener, &listener.subs, frontend.Patterns, [][]byte{[]byte("*")})
	var wg sync.WaitGroup
	wg.Go(func() { listener.out.run(writerFunc(x.recordEvents)) })
	wg.Go(func() {
		if err := s.Run(ctx); err != nil && !life.Ended() {
			x.w.t.Errorf("s%d: Run = %v", x.n, err)
		}
	})
	x.s, x.stop = s, func() {
		life.End()
		x.disk.Crash()
		cancel()
		listener.out.finish()
		wg.Wait()
	}
}

// recordEvents appends the Pub/Sub messages in b to the event log.
func (x *testSentinel) recordEvents(b []byte) (int, error) {
	x.w.mu.Lock()
	defer x.w.mu.Unlock()
	var p resp.Parser
	limits := resp.DefaultLimits()
	for rest := b; len(rest) > 0; {
		args, n, err := p.Next(rest, &limits) // pmessage * channel text
		if err != nil || len(args) != 4 {
			x.w.t.Errorf("s%d: %q, %v", x.n, rest, err)
			break
		}
		x.w.log = append(x.w.log, fmt.Sprintf("s%d %s %s", x.n, args[2], args[3]))
		rest = rest[n:]
	}
	return len(b), nil
}

// kill simulates a crash: the sentinel's connections are reset and its disk accepts no further writes.
func (x *testSentinel) kill() {
	if x.s == nil {
		return
	}
	x.stop()
	x.s = nil
}

// lowerMaxClients sets maxclients to the number of open sessions.
func (x *testSentinel) lowerMaxClients() {
	x.s.clients.mu.Lock()
	defer x.s.clients.mu.Unlock()
	x.s.clients.max = len(x.s.clients.byID)
}

// do runs one command on the sentinel port, from another host.
func (x *testSentinel) do(cmd string) (string, error) {
	conn, err := client.Dial(context.Background(), "tcp", x.host.IP()+":26379", client.Options{Dial: x.w.net.Host("10.0.3.1").Dial})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	var args []any
	for word := range strings.FieldsSeq(cmd) {
		args = append(args, word)
	}
	v, err := conn.Do(context.Background(), args...)
	if err != nil {
		return "", err
	}
	return show(v), nil
}

// master returns the fields of SENTINEL MASTER m.
func (x *testSentinel) master() map[string]string { return x.masterNamed("m") }

// masterNamed returns the fields of SENTINEL MASTER name.
func (x *testSentinel) masterNamed(name string) map[string]string {
	m := map[string]string{}
	_ = x.s.do(context.Background(), func(lp *loop) {
		f := lp.masterFields(name)
		for i := 0; i+1 < len(f); i += 2 {
			m[f[i]] = f[i+1]
		}
	})
	return m
}

// await advances virtual time until ok holds and returns the elapsed time. It fails the test after
// limit.
func (w *testEnv) await(limit time.Duration, what string, ok func() bool) time.Duration {
	w.t.Helper()
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if synctest.Wait(); ok() {
			return time.Since(start)
		}
		if time.Since(start) > limit {
			w.t.Fatalf("timed out waiting for %s after %v\n%s\n%s", what, limit, strings.Join(w.events(), "\n"), w.state())
		}
	}
}

// agree reports whether all running sentinels report the same master, other than old.
func (w *testEnv) agree(old string) bool {
	seen := map[string]bool{}
	for _, x := range w.sentinels {
		if x.s != nil {
			seen[x.master()["ip"]] = true
		}
	}
	return len(seen) == 1 && !seen[old]
}

func (w *testEnv) events() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.log)
}

// state describes all nodes and sentinels, for failure messages.
func (w *testEnv) state() string {
	var b strings.Builder
	for i, n := range w.set.nodes {
		fmt.Fprintf(&b, "%s replicates from %q, received SLAVEOF %q\n", n.ip, w.set.masterOf(i), n.replicaOfCalls)
	}
	for _, x := range w.sentinels {
		if x.s == nil {
			fmt.Fprintf(&b, "s%d is dead\n", x.n)
			continue
		}
		st := x.s.quorum.Status()
		fmt.Fprintf(&b, "s%d formed %v leader %.4s term %d commit %d members %d: %v\n",
			x.n, st.Formed, st.Leader, st.Term, st.Commit, len(st.Members), x.master())
	}
	return b.String()
}

// count returns the number of events that contain text.
func (w *testEnv) count(text string) (n int) {
	for _, e := range w.events() {
		if strings.Contains(e, text) {
			n++
		}
	}
	return n
}

// snapshot returns the sentinel's replicated state, serialized.
func (x *testSentinel) snapshot() (text string) {
	_ = x.s.do(context.Background(), func(lp *loop) {
		b, err := lp.m.Agreed().Snapshot()
		if err != nil {
			x.w.t.Error(err)
		}
		text = string(b)
	})
	return text
}
