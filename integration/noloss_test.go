package integration

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	wire "github.com/vedette-ha/vedette/internal/client"

	"github.com/vedette-ha/vedette/internal/tools/child"
)

var partitions = flag.Int("partitions", 5, "how often TestLongNoLossInPartitions cuts the master off")

// The master is cut off together with a client that goes on writing, and every third time it is
// stopped as well. With no-loss operation on, whatever any client was told to be written is
// there in the end. How soon writes are answered again is for the simulator: here a disk decides that.
func TestLongNoLossInPartitions(t *testing.T) {
	needLong(t)
	t.Parallel()
	x := newIsles(t, 5)
	x.deploy()
	ctx, stop := context.WithCancel(t.Context())
	near := &keeper{x: x, host: 5, patience: 300 * time.Millisecond} // it is to find the new master soon
	far := &keeper{x: x, host: 4, patience: 3 * time.Second}         // it hears whatever the old one still says
	var wg sync.WaitGroup
	wg.Go(func() { near.run(ctx) })
	wg.Go(func() { far.run(ctx) })
	for i := range *partitions {
		master := x.master(5)
		near.longest()
		if i%3 == 2 {
			x.data[master-1].signal(syscall.SIGSTOP)
		}
		x.cut(master, 4)
		x.awaitMasterBut(master)
		time.Sleep(time.Duration(i%5) * 200 * time.Millisecond) // the old one is cut off for long, or briefly
		x.heal()
		x.data[master-1].signal(syscall.SIGCONT)
		x.settled()
		near.awaitAnswer()
		t.Logf("partition %d: answered again after %v", i+1, near.longest())
	}
	stop()
	wg.Wait()
	keys := append(near.acked, far.acked...)
	lost := x.missing(keys)
	t.Logf("%d answered writes, %d of them by the client that was cut off with the master", len(keys), len(far.acked))
	if len(lost) > 0 {
		t.Errorf("%d answered writes are lost: %s …", len(lost), lost[0])
	}
}

// All data servers are stopped in good order and started again: each write is there, and new ones
// are answered, without an operator.
func TestNoLossPlannedRestart(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.data[2].Args = append(s.data[2].Args, "--appendonly", "yes") // the other kind of file
	s.data[2].Kill()
	s.data[2].restart()
	s.addSentinels(vedette, 3)
	setAt(t, s.sentinels[0], setName, "no-loss", "yes")
	s.awaitSafe()
	s.store(s.data[0], "before")
	for _, p := range s.data {
		go func() { _, _ = ask(p, "SHUTDOWN", "SAVE") }() // its connection ends
	}
	for _, p := range s.data {
		select {
		case <-p.Done():
		case <-time.After(patience):
			t.Fatalf("%s does not end", p.name)
		}
	}
	for _, p := range s.data {
		p.restart()
	}
	var master *process
	eventually(t, func() (err error) {
		if master, err = s.agreed(); err != nil {
			return err
		}
		if r := dial(t, master).do("GET", "before:0"); strings.HasPrefix(r.raw, "-") { // it has yet to hear that it leads
			return errors.New(r.raw)
		}
		return nil
	})
	s.awaitSafe()
	s.holds(master, "before")
	s.store(master, "after")
}

// awaitSafe waits until no-loss operation can do without one server.
func (s *set) awaitSafe() {
	s.t.Helper()
	eventually(s.t, func() error {
		m, err := askMap(s.sentinels[0], "SENTINEL", "MASTER", setName)
		if err == nil && m["no-loss-state"] != "safe" {
			err = fmt.Errorf("%s, copies %s", m["no-loss-state"], m["no-loss-copies"])
		}
		return err
	})
}

// isles are machines on one network, in network namespaces of their own. Some of them can be
// cut off together.
type isles struct {
	t      *testing.T
	name   string
	hosts  int
	afar   []int
	bridge string // the namespace of the network itself

	data, sentinels []*process // on the first three hosts
}

// isleDownAfter is the down-after-milliseconds of the sentinels there.
const isleDownAfter = time.Second

func newIsles(t *testing.T, hosts int) *isles {
	t.Helper()
	need(t, "ip")
	x := &isles{t: t, name: fmt.Sprintf("vedette-%d-%d-", os.Getpid(), freePort(t)), hosts: hosts}
	x.bridge = x.name + "net"
	if out, err := exec.Command("ip", "netns", "add", x.bridge).CombinedOutput(); err != nil {
		t.Skipf("not allowed to make a network namespace: %s", out)
	}
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", x.bridge).Run() })
	x.net("link add near type bridge")
	x.net("link add far type bridge")
	x.net("link add strait type veth peer name shore")
	x.net("link set strait master near")
	x.net("link set shore master far")
	for _, l := range []string{"near", "far", "strait", "shore"} {
		x.net("link set " + l + " up")
	}
	for i := 1; i <= hosts; i++ {
		x.ip("netns add " + x.host(i))
		t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", x.host(i)).Run() })
		x.net(fmt.Sprintf("link add p%d type veth peer name eth0 netns %s", i, x.host(i)))
		x.net(fmt.Sprintf("link set p%d master near up", i))
		x.ip(fmt.Sprintf("-n %s addr add %s/24 dev eth0", x.host(i), x.addr(i)))
		x.ip("-n " + x.host(i) + " link set eth0 up")
		x.ip("-n " + x.host(i) + " link set lo up")
	}
	return x
}

func (x *isles) host(i int) string     { return fmt.Sprint(x.name, i) }
func (x *isles) addr(i int) string     { return fmt.Sprint("10.77.0.", i) }
func (x *isles) sentinel(i int) string { return x.addr(i) + ":26379" }

func (x *isles) ip(line string) {
	x.t.Helper()
	if out, err := exec.Command("ip", strings.Fields(line)...).CombinedOutput(); err != nil {
		x.t.Fatalf("ip %s: %v %s", line, err, out)
	}
}

func (x *isles) net(line string) { x.t.Helper(); x.ip("-n " + x.bridge + " " + line) }

// cut takes hosts to the other side and closes the way there.
func (x *isles) cut(hosts ...int) {
	x.t.Helper()
	x.net("link set strait down")
	for _, i := range hosts {
		x.net(fmt.Sprintf("link set p%d master far", i))
	}
	x.afar = hosts
}

func (x *isles) heal() {
	x.t.Helper()
	x.net("link set strait up")
	for _, i := range x.afar {
		x.net(fmt.Sprintf("link set p%d master near", i))
	}
}

// start runs a program on a host.
func (x *isles) start(i int, args ...string) *process {
	x.t.Helper()
	p := &process{t: x.t, name: x.host(i), Process: child.Process{Program: "ip", Dir: x.t.TempDir(),
		Args: append([]string{"netns", "exec", x.host(i), vedette}, args...)}}
	p.launch()
	return p
}

// deploy starts a data server and a sentinel on the first three hosts. The files of the sentinels
// ask for no-loss operation.
func (x *isles) deploy() {
	x.t.Helper()
	for i := 1; i <= 3; i++ {
		args := []string{"server", "--port", "6379", "--protected-mode", "no", "--dir", x.t.TempDir(), "--save", "", "--repl-diskless-sync-delay", "0", "--repl-timeout", "5"}
		args = append(args, ioThreads()...)
		if i > 1 {
			args = append(args, "--replicaof", x.addr(1)+" 6379")
		}
		x.data = append(x.data, x.start(i, args...))
		dir := x.t.TempDir()
		file := filepath.Join(dir, "sentinel.conf")
		text := fmt.Sprintf("port 26379\nprotected-mode no\ndir %s\nsentinel monitor %s %s 6379 2\nsentinel down-after-milliseconds %s %d\nsentinel no-loss %s yes\n",
			dir, setName, x.addr(1), setName, isleDownAfter.Milliseconds(), setName)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			x.t.Fatal(err)
		}
		x.sentinels = append(x.sentinels, x.start(i, "sentinel", file))
	}
	x.settled()
}

// settled waits until everything is as it should be, no-loss operation included: in
// the view of every sentinel, since one that was cut off may believe it for a moment longer.
func (x *isles) settled() {
	x.t.Helper()
	eventually(x.t, func() error {
		masters := map[string]bool{}
		for i := 1; i <= 3; i++ {
			if v, err := x.ask(5, x.sentinel(i), "SENTINEL", "CKQUORUM", setName); err != nil {
				return fmt.Errorf("%v %w", v, err)
			}
			v, err := x.ask(5, x.sentinel(i), "SENTINEL", "MASTER", setName)
			if err != nil {
				return err
			}
			if !strings.Contains(v, " num-slaves 2 ") || !strings.Contains(v, " flags master ") ||
				!strings.Contains(v, "no-loss-state safe") {
				return fmt.Errorf("SENTINEL MASTER: %s", v)
			}
			_, addr, _ := strings.Cut(v, " ip ")
			addr, _, _ = strings.Cut(addr, " ")
			masters[addr] = true
		}
		if len(masters) != 1 {
			return fmt.Errorf("the sentinels name %v", masters)
		}
		return nil
	})
}

// master is the host that a sentinel on the near side names; 0 if none does.
func (x *isles) master(from int) int {
	for i := 1; i <= 3; i++ {
		if slices.Contains(x.afar, i) && len(x.afar) > 0 && x.parted() {
			continue
		}
		if v, err := x.ask(from, x.sentinel(i), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName); err == nil {
			host := 0
			fmt.Sscanf(v, "10.77.0.%d ", &host)
			return host
		}
	}
	return 0
}

// awaitMasterBut waits until there is another master than old.
func (x *isles) awaitMasterBut(old int) {
	x.t.Helper()
	eventually(x.t, func() error {
		if m := x.master(5); m == old || m == 0 {
			return fmt.Errorf("%d is still the master", old)
		}
		return nil
	})
}

func (x *isles) parted() bool {
	out, _ := exec.Command("ip", "-n", x.bridge, "-o", "link", "show", "strait").Output()
	return !strings.Contains(string(out), "LOWER_UP")
}

// dial connects from a host: a socket stays in the namespace it was made in.
func (x *isles) dial(from int) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		runtime.LockOSThread() // the thread must live on: processes it has started die with it
		home, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			runtime.UnlockOSThread()
			return nil, err
		}
		defer home.Close()
		there, err := os.Open("/var/run/netns/" + x.host(from))
		if err != nil {
			runtime.UnlockOSThread()
			return nil, err
		}
		defer there.Close()
		if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
			runtime.UnlockOSThread()
			return nil, err
		}
		c, err := new(net.Dialer).DialContext(ctx, network, addr)
		if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread() // else nobody else may use it
		}
		return c, err
	}
}

// ask sends one command from a host, on a connection of its own; the answer is in one line.
func (x *isles) ask(from int, addr string, args ...any) (string, error) {
	ctx, cancel := context.WithTimeout(x.t.Context(), 5*time.Second)
	defer cancel()
	c, err := wire.Dial(ctx, "tcp", addr, wire.Options{Dial: x.dial(from)})
	if err != nil {
		return "", err
	}
	defer c.Close()
	v, err := c.Do(ctx, args...)
	text := v.Text()
	for _, e := range v.Array {
		text += e.Text() + " "
	}
	return text, err
}

// must is ask for what has to work, and can be repeated: sentinels refuse during an election.
func (x *isles) must(from int, addr string, args ...any) {
	x.t.Helper()
	eventually(x.t, func() error {
		if _, err := x.ask(from, addr, args...); err != nil {
			return fmt.Errorf("%v: %w", args, err)
		}
		return nil
	})
}

// missing returns the keys that the master does not have.
func (x *isles) missing(keys []string) (lost []string) {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(x.t.Context(), patience)
	defer cancel()
	c, err := wire.Dial(ctx, "tcp", fmt.Sprintf("%s:6379", x.addr(x.master(5))), wire.Options{Dial: x.dial(5)})
	if err != nil {
		x.t.Fatal(err)
	}
	defer c.Close()
	for some := range slices.Chunk(keys, 1000) {
		args := []any{"MGET"}
		for _, k := range some {
			args = append(args, k)
		}
		v, err := c.Do(ctx, args...)
		if err != nil {
			x.t.Fatal(err)
		}
		for i, e := range v.Array {
			if e.Null {
				lost = append(lost, some[i])
			}
		}
	}
	return lost
}

// keeper is a client that writes keys, and keeps those that it was told are written.
type keeper struct {
	x        *isles
	host     int
	patience time.Duration // with an answer
	acked    []string

	mu   sync.Mutex // guards what follows
	last time.Time  // when a write was answered
	gap  time.Duration
}

func (k *keeper) run(ctx context.Context) {
	var c *wire.Conn
	for i := 0; ctx.Err() == nil; i++ {
		if c == nil {
			if c = k.connect(ctx, i); c == nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
		}
		key := fmt.Sprintf("k%d:%d", k.host, i)
		doCtx, cancel := context.WithTimeout(ctx, k.patience)
		v, err := c.Do(doCtx, "SET", key, i)
		cancel()
		if err == nil && v.Text() == "OK" {
			k.acked = append(k.acked, key)
			k.note()
			continue
		}
		c.Close()
		c = nil
	}
	if c != nil {
		c.Close()
	}
}

// connect asks one of the sentinels for the master.
func (k *keeper) connect(ctx context.Context, i int) *wire.Conn {
	ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	opt := wire.Options{Dial: k.x.dial(k.host)}
	s, err := wire.Dial(ctx, "tcp", k.x.sentinel(i%3+1), opt)
	if err != nil {
		return nil
	}
	defer s.Close()
	v, err := s.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", setName)
	if err != nil || len(v.Array) != 2 {
		return nil
	}
	c, err := wire.Dial(ctx, "tcp", net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), opt)
	if err != nil {
		return nil
	}
	return c
}

func (k *keeper) note() {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	if !k.last.IsZero() {
		k.gap = max(k.gap, now.Sub(k.last))
	}
	k.last = now
}

// awaitAnswer waits until one more write is answered.
func (k *keeper) awaitAnswer() {
	k.x.t.Helper()
	since := time.Now()
	eventually(k.x.t, func() error {
		k.mu.Lock()
		defer k.mu.Unlock()
		if !k.last.After(since) {
			return errors.New("no write is answered")
		}
		return nil
	})
}

// longest is how long no write was answered at most, since it was asked last.
func (k *keeper) longest() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	gap := k.gap
	k.gap = 0
	return gap
}
