package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// In these tests the dataset is a counter, so its value says how new a server's data are.

// count increments the counter on the master, gives the sentinels time to record it, and returns it.
func (c *cluster) count() int {
	c.t.Helper()
	value := 0
	c.await(settleTime, "write", func() string {
		v, err := c.ask.do(context.Background(), c.newest(), "INCR", "counter")
		if err != nil {
			return err.Error()
		}
		value = int(v.Int)
		return ""
	})
	time.Sleep(2 * time.Second)
	return value
}

func (c *cluster) counter(n *node) int {
	c.t.Helper()
	value, _ := strconv.Atoi(c.command(n.addr(), "GET", "counter"))
	return value
}

// wantCounter waits for a set that accepts writes, and checks every server's data.
func (c *cluster) wantCounter(want int) {
	c.t.Helper()
	c.await(30*time.Second, "settled set", func() string {
		if why := c.settled(); why != "" {
			return why
		}
		return c.behind(c.node(c.newest()))
	})
	for _, n := range c.nodes {
		if got := c.counter(n); got != want {
			c.t.Errorf("%s has %d writes, want %d", n.name, got, want)
		}
	}
}

// losses returns lost-bytes of all records in which a master took up its role, newest first.
func (c *cluster) losses() (bytes []int64) {
	v, err := c.ask.do(context.Background(), c.sens[0].addr(), "SENTINEL", "HISTORY", "COUNT", 1000)
	c.must(err)
	for _, r := range v.Array {
		fields := map[string]int64{}
		for pair := range slices.Chunk(r.Array, 2) {
			fields[pair[0].Text()] = pair[1].Int
		}
		if fields["switched"] != 0 {
			bytes = append(bytes, fields["lost-bytes"])
		}
	}
	return bytes
}

func (c *cluster) wantLossReported() {
	c.t.Helper()
	if losses := c.losses(); !slices.ContainsFunc(losses, func(n int64) bool { return n > 0 }) {
		c.t.Errorf("writes were lost, but the history has lost-bytes %v", losses)
	}
}

func (n *node) rescueFiles() []string {
	files, _ := filepath.Glob(filepath.Join(n.dir, "dump.rdb.alone-*"))
	return files
}

// quietSet runs f with a set to which only f writes.
func quietSet(t *testing.T, seed uint64, f func(c *cluster)) {
	t.Helper()
	inUnchecked(t, seed, func(c *cluster) {
		c.writer.end()
		c.seldom(time.Second)
		time.Sleep(time.Second)
		f(c)
	})
}

// Servers stop one after the other while writes continue. They come back in any order, at each other's
// addresses, and with any disk. The set ends with the newest data that any of them had.
func TestComebackSeeds(t *testing.T) {
	eachSeed(t, *comebackSeeds, func(t *testing.T, seed uint64) {
		quietSet(t, seed, func(c *cluster) {
			r := rand.New(rand.NewPCG(seed, 5))
			disks, written := c.stopInTurn(r)
			newest := c.startInTurn(r, disks)
			if c.wantCounter(newest); newest < written {
				c.wantLossReported()
			}
		})
	})
}

// disk is the value of the counter in a server's directory, and in the copy of it.
type disk struct{ now, backup int }

func (c *cluster) stopInTurn(r *rand.Rand) (disks [3]disk, written int) {
	aof := r.IntN(2) == 0
	if aof {
		c.note("# appendfsync always")
		c.durable()
	}
	for _, i := range r.Perm(3) {
		written = c.count()
		c.command(c.nodes[i].addr(), "SAVE")
		c.nodes[i].backup()
		disks[i] = disk{written, written}
	}
	for k, i := range r.Perm(3)[:oneOf(r, 1, 2, 3, 3, 3)] {
		if k == 0 || r.IntN(2) == 0 {
			written = c.count()
		}
		how := oneOf(r, "kill", "crash")
		if how == "kill" || aof {
			disks[i].now = c.counter(c.nodes[i])
		}
		c.note(fmt.Sprintf("%s %s # %+v", how, c.nodes[i].name, disks[i]))
		c.do(how + " " + c.nodes[i].name)
	}
	return disks, written
}

func (c *cluster) startInTurn(r *rand.Rand, disks [3]disk) (newest int) {
	var starts []string
	var down []*node
	for i, n := range c.nodes {
		if n.life != nil {
			newest = max(newest, c.counter(n))
			continue
		}
		how := oneOf(r, "", "rebooted", "anew", "wiped", "rolled-back")
		newest = max(newest, map[string]int{"": disks[i].now, "rebooted": disks[i].now, "anew": disks[i].now, "rolled-back": disks[i].backup}[how])
		starts, down = append(starts, "start "+n.name+" "+how), append(down, n)
	}
	if len(down) > 1 && r.IntN(4) == 0 {
		c.note("# swap " + down[0].name + " " + down[1].name)
		down[0].swap(down[1])
	}
	if r.IntN(2) == 0 {
		for _, s := range c.sens {
			s.kill()
			starts = append(starts, "start "+s.name)
		}
	}
	time.Sleep(oneOf(r, 0, 0, 15*time.Second))
	for _, i := range r.Perm(len(starts)) { // all within failover-timeout
		time.Sleep(oneOf(r, 0, 200*time.Millisecond, 8*time.Second/time.Duration(len(starts))))
		c.note(starts[i])
		c.do(starts[i])
	}
	return newest
}

// With appendfsync always, no-loss mode stays linearizable through any number of crashes and one bad disk,
// and resumes by itself after a power cut.
func TestPowerCutSeeds(t *testing.T) {
	eachSeed(t, *comebackSeeds/3, func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 6))
		bad := oneOf(r, "n1", "n2", "n3")
		script := []fault{{0, "durable"}, {time.Second, "backup " + bad}}
		then := func(after time.Duration, line string) {
			script = append(script, fault{script[len(script)-1].at + after, line})
		}
		for _, f := range draw(seed)[:4] {
			line := strings.NewReplacer("kill n", "crash n", "kill m", "crash m", " anew", "").Replace(f.line)
			then(oneOf(r, 10*time.Millisecond, time.Second), line)
		}
		for _, i := range r.Perm(3) {
			then(oneOf(r, 0, 0, 300*time.Millisecond), "crash "+hostNames()[i])
		}
		for _, i := range r.Perm(3) {
			line := "start " + hostNames()[i]
			if hostNames()[i] == bad {
				line += oneOf(r, " rebooted", " wiped", " rolled-back")
			} else if seed%4 < 2 {
				line += " rebooted"
			}
			then(oneOf(r, 0, 3*time.Second), line)
		}
		liveWithoutLoss(t, seed, script).judge(t)
	})
}

// A replica that missed writes waits for the dead master until failover-timeout. WHY names the master.
func TestStaleReplicaWaits(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		c.command(c.nodes[0].addr(), "SET", "expires", "1", "EX", 5)
		c.count()
		c.do("cut n1 n2,n3")
		c.count()
		c.do("kill n1")
		time.Sleep(9 * time.Second)
		why := c.command(c.sens[1].addr(), "SENTINEL", "WHY", "m")
		if c.newest() != c.nodes[0].addr() || !strings.Contains(why, "Start "+c.nodes[0].addr()) {
			c.t.Fatalf("the master is %s. WHY: %s", c.newest(), why)
		}
		c.await(5*time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
		c.wantLossReported()
		time.Sleep(time.Second)
		c.calm() // a key has expired, but no client has written, so the newest data can still win
		time.Sleep(time.Second)
		c.wantCounter(2)
	})
}

// What a client wrote to a master of last resort is not rolled back, however little it is.
func TestNewWritesAreNotRolledBack(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		old := c.nodes[0]
		c.command(old.addr(), "EVAL", "for i = 1, 200 do redis.call('SET', i, i) end", 0)
		c.count()
		c.do("cut n1 n2,n3")
		c.count()
		old.kill()
		c.await(settleTime, "switch", c.leaves(old.addr(), c.sens...))
		c.command(c.newest(), "FLUSHALL")
		c.calm()
		if c.wantCounter(0); len(old.rescueFiles()) != 1 {
			c.t.Errorf("rescue files: %v", old.rescueFiles())
		}
	})
}

// A replica that SENTINEL RESET has forgotten still wins with the newest data, be they only a function.
func TestForgottenReplicaReturns(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		c.command(c.nodes[0].addr(), "FLUSHALL")
		c.command(c.nodes[0].addr(), "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
		time.Sleep(3 * time.Second)
		for _, line := range []string{"kill n1", "kill n2", "kill n3", "start n1 wiped"} {
			c.do(line)
		}
		time.Sleep(2 * time.Second)
		c.command(c.sens[0].addr(), "SENTINEL", "RESET", "m")
		time.Sleep(2 * time.Second)
		c.calm()
		c.wantCounter(0)
		c.command(c.newest(), "FCALL", "f", 0)
	})
}

// A planned failover does not fall back on a rolled-back copy while the master's death is still unnoticed.
func TestPlannedFailoverAmidAPowerCut(t *testing.T) {
	script, err := readScript(`0s durable
		1s backup n3
		2.01s oneway n1 s1,s2,s3
		2.03s failover s1
		2.03s crash n1
		2.33s crash n3
		2.63s crash n2
		2.63s start n3 rolled-back
		2.63s start n2
		5.63s start n1`)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(4) { // run IDs decide which replica is tried first
		liveWithoutLoss(t, seed, script).judge(t)
	}
}

// Older data win only by an operator's decision, in either mode.
func TestGoingBack(t *testing.T) {
	replaceRDB := func(n *node) {
		n.c.must(os.Rename(filepath.Join(n.dir+".backup", "dump.rdb"), filepath.Join(n.dir, "dump.rdb")))
		n.start("")
	}
	accept := func(n *node) { n.c.command(n.c.sens[1].addr(), "SENTINEL", "ACCEPT-DATA", "m", n.host.IP(), 6379) }
	for name, tt := range map[string]struct {
		during func(master *node)
		want   int
	}{
		"replaced file":         {func(n *node) { n.shutdown("SAVE"); replaceRDB(n) }, 1},
		"replaced directory":    {func(n *node) { n.shutdown("SAVE"); n.start("rolled-back") }, 1},
		"stop without a save":   {func(n *node) { n.shutdown("NOSAVE"); n.start("") }, 2},
		"wiped directory":       {func(n *node) { n.shutdown("SAVE"); n.start("wiped") }, 2},
		"crash":                 {func(n *node) { n.crash(); n.start("rolled-back"); time.Sleep(time.Minute) }, 2},
		"crash and ACCEPT-DATA": {func(n *node) { n.crash(); n.start(""); accept(n) }, 1},
	} {
		for _, noLoss := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", no-loss ", noLoss), func(t *testing.T) {
				quietSet(t, 1, func(c *cluster) {
					way{noLoss: noLoss}.prepare(c)
					master := c.nodes[0]
					c.count()
					c.command(master.addr(), "SAVE")
					master.backup()
					c.count()
					c.command(c.sens[0].addr(), "SENTINEL", "PAUSE", "m")
					time.Sleep(time.Second)
					tt.during(master)
					c.command(c.sens[0].addr(), "SENTINEL", "RESUME", "m")
					c.wantCounter(tt.want)
					if files := c.nodes[1].rescueFiles(); len(files) != 2-tt.want {
						c.t.Errorf("rescue files of a replica: %v", files)
					}
				})
			})
		}
	}
}

// The copy of a gracefully stopped master cannot be used twice, even if the replicas are away at first.
func TestNoLossCopyIsNotReused(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		way{noLoss: true}.prepare(c)
		c.count()
		for _, line := range []string{"kill n1", "backup n1", "start n1"} {
			c.do(line)
		}
		want := c.count()
		for _, line := range []string{"kill n1", "kill n2", "kill n3", "start n1 rolled-back"} {
			c.do(line)
		}
		time.Sleep(30 * time.Second)
		c.calm()
		c.wantCounter(want)
	})
}

// A restart costs little while sentinels run, and no more than startup-gate-timeout while none does.
func TestStartupGateIsBounded(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		master := c.nodes[0]
		restart := func() time.Duration {
			master.kill()
			time.Sleep(310 * time.Millisecond)
			master.start("")
			c.ask.drop(master.addr())
			return c.await(settleTime, "write", func() string {
				if _, err := c.ask.do(context.Background(), master.addr(), "SET", "k", "v"); err != nil {
					return err.Error()
				}
				return ""
			})
		}
		if took := restart(); took == 0 || took > 200*time.Millisecond || len(c.losses()) > 0 {
			c.t.Errorf("a confirmed restart took %v, losses %v", took, c.losses())
		}
		for _, s := range c.sens {
			s.kill()
		}
		if took := restart(); took < 10*time.Second || took > 11*time.Second {
			c.t.Errorf("a restart without sentinels took %v", took)
		}
		c.calm()
		c.wantCounter(0)
		c.command(c.sens[0].addr(), "SENTINEL", "REMOVE", "m")
		time.Sleep(time.Second)
		if took := restart(); took > 200*time.Millisecond {
			c.t.Errorf("a restart after SENTINEL REMOVE took %v", took)
		}
	})
}

// SIGTERM moves the master role before down-after could, and stopping the rest does not hang.
func TestSIGTERMHandsOver(t *testing.T) {
	for _, noLoss := range []bool{false, true} {
		quietSet(t, 1, func(c *cluster) {
			way{noLoss: noLoss}.prepare(c)
			c.configureAll("shutdown-on-sigterm", "save")
			want, began := c.count(), time.Now()
			c.nodes[0].terminate()
			c.await(time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
			c.within(300*time.Millisecond, "the handover ended", began)
			if losses := c.losses(); !slices.Equal(losses, []int64{0}) {
				c.t.Errorf("lost-bytes: %v", losses)
			}
			c.nodes[1].terminate()
			c.nodes[2].terminate()
			c.within(3*time.Second, "all servers stopped", began)
			c.calm()
			c.wantCounter(want)
		})
	}
}

// A complete replica takes over from a master that loads for long.
func TestLoadingMasterIsReplaced(t *testing.T) {
	quietSet(t, 1, func(c *cluster) {
		master := c.nodes[0]
		c.command(master.addr(), "EVAL", "for i = 1, 200 do redis.call('SET', i, i) end", 0)
		c.command(master.addr(), "CONFIG", "SET", "key-load-delay", 50_000)
		c.command(master.addr(), "CONFIG", "REWRITE")
		want := c.count()
		master.kill()
		master.start("")
		c.await(2*time.Second, "switch", c.leaves(master.addr(), c.sens...))
		c.wantCounter(want)
	})
}
