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

// world is three sentinels and three data nodes on a network of their own, in
// virtual time: everything of a sentinel runs but the sockets and the disk.
type world struct {
	t    *testing.T
	net  *memnet.Network
	set  *fakeSet
	sens []*worldSentinel
	dns  hosts

	mu  sync.Mutex // guards log
	log []string   // "s0 +sdown master m …", in the order of publishing
}

type worldSentinel struct {
	w     *world
	n     int
	host  *memnet.Host
	disk  *MemoryDisk
	s     *Sentinel
	stop  func()
	clock time.Duration // by how much it is ahead
	tune  func(*Config) // changes the configuration of the next start; nil: nothing
	// rewrite takes what sentinel.conf would become; nil: there is no file.
	rewrite func(State) error
}

const testDownAfter = time.Second

// inWorld runs f with a formed cluster that knows everything.
func inWorld(t *testing.T, f func(w *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		w := &world{t: t, net: n, set: newFakeSet(n, "10.0.1", 3)}
		for _, node := range w.set.nodes {
			node.start(t)
		}
		for i := range 3 {
			w.sens = append(w.sens, &worldSentinel{
				w: w, n: i, host: n.Host(fmt.Sprintf("10.0.2.%d", i+1)), disk: NewMemoryDisk(),
			})
			w.sens[i].start()
		}
		defer func() {
			for _, s := range w.sens {
				s.kill()
			}
			for _, node := range w.set.nodes {
				node.kill()
			}
		}()
		w.await(10*time.Second, "a cluster that knows everything", func() bool {
			return !slices.ContainsFunc(w.sens, func(s *worldSentinel) bool {
				m := s.master()
				return m["num-slaves"] != "2" || m["num-other-sentinels"] != "2" || !s.s.quorum.Status().Formed || s.voters() != 3
			})
		})
		f(w)
	})
}

// voters is how many members have a vote, as far as this sentinel knows.
func (x *worldSentinel) voters() (n int) {
	for _, m := range x.s.quorum.Status().Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// start runs the sentinel with what its disk holds.
func (x *worldSentinel) start() {
	settings := failover.DefaultSettings(2)
	settings.DownAfter, settings.FailoverTimeout = testDownAfter, 10*time.Second
	life := memnet.NewLife(x.host)
	o := Options{
		Version: "0", Log: zerolog.Nop(), Disk: x.disk, Dial: life.Dial, Lookup: x.w.dns.lookup, Rewrite: x.rewrite,
		Wall: func(t time.Time) time.Time { return t.Add(x.clock) },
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
	wg.Go(func() { listener.out.run(writerFunc(x.heard)) })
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

// heard notes the events that b tells a subscriber.
func (x *worldSentinel) heard(b []byte) (int, error) {
	x.w.mu.Lock()
	defer x.w.mu.Unlock()
	var p resp.Parser
	limits := resp.DefaultLimits()
	for rest := b; len(rest) > 0; {
		words, n, err := p.Next(rest, &limits) // pmessage * channel text
		if err != nil || len(words) != 4 {
			x.w.t.Errorf("s%d: %q, %v", x.n, rest, err)
			break
		}
		x.w.log = append(x.w.log, fmt.Sprintf("s%d %s %s", x.n, words[2], words[3]))
		rest = rest[n:]
	}
	return len(b), nil
}

// kill ends the sentinel as a crash would: its connections are reset and its disk
// takes nothing any more.
func (x *worldSentinel) kill() {
	if x.s == nil {
		return
	}
	x.stop()
	x.s = nil
}

// do runs one command on the sentinel port, from another host.
func (x *worldSentinel) do(cmd string) (string, error) {
	conn, err := client.Dial(context.Background(), "tcp", x.host.IP()+":26379", client.Options{Dial: x.w.net.Host("10.0.3.1").Dial})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	var args []any
	for _, word := range strings.Fields(cmd) {
		args = append(args, word)
	}
	v, err := conn.Do(context.Background(), args...)
	if err != nil {
		return "", err
	}
	return show(v), nil
}

// master is SENTINEL MASTER m as a map.
func (x *worldSentinel) master() map[string]string { return x.named("m") }

// named is SENTINEL MASTER of a name.
func (x *worldSentinel) named(name string) map[string]string {
	m := map[string]string{}
	_ = x.s.do(context.Background(), func(lp *loop) {
		f := lp.masterFields(name)
		for i := 0; i+1 < len(f); i += 2 {
			m[f[i]] = f[i+1]
		}
	})
	return m
}

// await lets time pass until ok holds, and answers how much did.
func (w *world) await(limit time.Duration, what string, ok func() bool) time.Duration {
	w.t.Helper()
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		if synctest.Wait(); ok() {
			return time.Since(start)
		}
		if time.Since(start) > limit {
			w.t.Fatalf("no %s after %v\n%s\n%s", what, limit, strings.Join(w.events(), "\n"), w.state())
		}
	}
}

// agree says whether all sentinels that run answer one address other than old.
func (w *world) agree(old string) bool {
	seen := map[string]bool{}
	for _, x := range w.sens {
		if x.s != nil {
			seen[x.master()["ip"]] = true
		}
	}
	return len(seen) == 1 && !seen[old]
}

func (w *world) events() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.log)
}

// state describes everybody, for a test that fails.
func (w *world) state() string {
	var b strings.Builder
	for i, n := range w.set.nodes {
		fmt.Fprintf(&b, "%s follows %q, told %q\n", n.ip, w.set.follows(i), n.said)
	}
	for _, x := range w.sens {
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

// count is how many events contain text.
func (w *world) count(text string) (n int) {
	for _, e := range w.events() {
		if strings.Contains(e, text) {
			n++
		}
	}
	return n
}

// snapshot is what the sentinel takes for agreed.
func (x *worldSentinel) snapshot() (text string) {
	_ = x.s.do(context.Background(), func(lp *loop) {
		b, err := lp.m.Agreed().Snapshot()
		if err != nil {
			x.w.t.Error(err)
		}
		text = string(b)
	})
	return text
}
