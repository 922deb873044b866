package sim

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	tool "github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/sentinel"
)

// Tests of the `vedette cluster` subcommands.

func inEachMode(t *testing.T, replicas int, f func(s *sharded)) {
	for _, mode := range []supervision{unsupervised, supervised, supervisedNoLoss} {
		runParallel(t, string(mode), func(t *testing.T) {
			withSharded(t, *firstSeed, mode, replicas, f)
		})
	}
}

func (s *sharded) tool() *tool.Admin {
	return &tool.Admin{Options: client.Options{Dial: s.client.host.Dial}, SyncTimeout: settleTime, Progress: func(line string) { s.t.Log(line) }}
}

// startEmpty starts a node that belongs to no cluster.
func (s *sharded) startEmpty() *node {
	i := len(s.nodes)
	n := &node{c: s.cluster, name: fmt.Sprint("n", i+1), host: s.net.Host(fmt.Sprintf("10.0.1.%d", i+1))}
	n.dir, n.log.start = filepath.Join(filepath.Dir(s.nodes[0].dir), n.name), s.start
	n.nodesConf = nodeID(i) + " :6379@16379 myself,master - 0 0 0 connected\nvars currentEpoch 0 lastVoteEpoch 0\n"
	s.must(os.Mkdir(n.dir, 0o755))
	s.nodes = append(s.nodes, n)
	n.configure()
	n.start("")
	return n
}

// interrupting reruns an operation until it completes. It cancels each run after the first successful
// state-changing command, as if the tool were killed there.
func (s *sharded) interrupting(run func(context.Context, *tool.Admin) error) {
	s.t.Helper()
	for range 100 {
		ctx, cancel := context.WithCancel(s.t.Context())
		a := s.tool()
		a.Options.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := s.client.host.Dial(ctx, network, addr)
			return &interruptingConn{Conn: nc, cancel: cancel}, err
		}
		err := run(ctx, a)
		interrupted := ctx.Err() != nil
		cancel()
		if !interrupted {
			s.must(err)
			return
		}
		time.Sleep(300 * time.Millisecond)
	}
	s.t.Fatal("the operation makes no progress")
}

// interruptingConn cancels the run when a change has succeeded.
type interruptingConn struct {
	net.Conn
	cancel  func()
	changed bool
}

func (c *interruptingConn) Write(b []byte) (int, error) {
	c.changed = slices.ContainsFunc([]string{"MEET", "REPLICATE", "FORGET", "RESET", "FLUSHALL", "FAILOVER", "FREE"},
		func(word string) bool { return strings.Contains(string(b), "\n"+word+"\r") })
	return c.Conn.Write(b)
}

func (c *interruptingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.changed && n > 0 && b[0] == '+' {
		c.cancel()
	}
	return n, err
}

// remove does what `vedette cluster remove` does.
func (s *sharded) remove(ctx context.Context, a *tool.Admin, via, name string) error {
	_, err := a.Remove(ctx, via, name, func(addr, id string) error {
		masters, err := tool.Masters(ctx, addr, a.ClientOptions())
		if err != nil {
			return err
		}
		defer tool.CloseMasters(masters)
		var slots [][]int
		for _, m := range masters {
			slots = append(slots, m.Slots)
		}
		for _, t := range tool.PlanDrain(slots, slices.IndexFunc(masters, func(m tool.Master) bool { return m.ID == id })) {
			if err := tool.MigrateAtomically(ctx, t.Slots, masters[t.From].Node, masters[t.To].Node); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// checkMembers checks that exactly the running nodes, except those that were removed, form a healthy cluster with
// that many replicas and all keys.
func (s *sharded) checkMembers(replicas int, removed ...*node) {
	s.t.Helper()
	for _, n := range removed {
		if n.proc != nil && (strings.Count(s.command(n.addr(), "CLUSTER", "NODES"), "\n") != 1 || s.command(n.addr(), "DBSIZE") != "0") {
			s.t.Errorf("%s was not reset", n.name)
		}
		n.kill()
	}
	members := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n.proc == nil })
	for _, n := range members {
		s.await(settleTime, "expected members at "+n.name, func() string {
			view := s.command(n.addr(), "CLUSTER", "NODES")
			if strings.Count(view, "\n") == len(members) && strings.Count(view, "slave") == replicas {
				return ""
			}
			return view
		})
	}
	s.settle()
	s.await(settleTime, "complete dataset", s.checkKeys)
	s.fill("after", 10)
}

func (s *sharded) wantError(err error, text string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// findings returns the kinds of the findings of vedette cluster status.
func (s *sharded) findings() (kinds []string) {
	d := admin.Open(admin.Access{Node: client.Options{Dial: s.client.host.Dial}})
	defer d.Close()
	c, err := d.Cluster(s.t.Context(), []string{s.nodes[2].addr()})
	s.must(err)
	for _, w := range c.Warnings {
		if w.Health > diagnosis.Healthy {
			kinds = append(kinds, w.Kind)
		}
	}
	return kinds
}

func TestToolRemoveResumes(t *testing.T) {
	inEachMode(t, 1, func(s *sharded) {
		s.fill("key", 30)
		s.interrupting(func(ctx context.Context, a *tool.Admin) error { return s.remove(ctx, a, "", s.nodes[0].addr()) })
		s.checkMembers(3, s.nodes[0])
	})
}

func TestToolRemovesDeadNodes(t *testing.T) {
	withSharded(t, *firstSeed, unsupervised, 1, func(s *sharded) {
		ctx, a, via := s.t.Context(), s.tool(), s.nodes[2].addr()
		s.fill("key", 30)
		s.nodes[0].kill()
		time.Sleep(500 * time.Millisecond)
		s.wantError(s.remove(ctx, a, "", s.nodes[0].addr()), "--via")
		s.wantError(s.remove(ctx, a, via, s.nodes[0].addr()), "still owns 5461 slots")
		s.wantError(s.remove(ctx, a, via, s.nodes[3].addr()), "last copy")
		s.until("failover", func() bool { return s.role(s.nodes[3]) == "master" })
		s.nodes[4].kill()
		time.Sleep(500 * time.Millisecond)
		// Remove two dead nodes, then a live one.
		for _, name := range []string{s.nodes[0].addr(), nodeID(4), nodeID(5)} {
			s.interrupting(func(ctx context.Context, a *tool.Admin) error { return s.remove(ctx, a, via, name) })
		}
		s.checkMembers(0, s.nodes[5])
	})
}

func TestToolAddsReplicaOfChosenMaster(t *testing.T) {
	withSharded(t, *firstSeed, unsupervised, 0, func(s *sharded) {
		n := s.startEmpty()
		add := func(master string) error {
			return s.tool().Add(s.t.Context(), s.nodes[0].addr(), []string{n.addr()}, tool.Role{Replica: true, Master: master})
		}
		s.wantError(add(nodeID(9)), "not a master")
		s.must(add(s.nodes[2].addr()))
		s.must(add(nodeID(2)))
		s.wantError(add(nodeID(1)), "replica of another master")
		if role := s.role(n); role != "slave of "+s.nodes[2].addr()+" connected" {
			s.t.Error(role)
		}
	})
}

// whileWriting runs f while a client writes to the first shard.
func (s *sharded) whileWriting(f func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	acked := make(chan []string, 1)
	go func() {
		c := tool.NewClient([]string{s.nodes[2].addr()}, client.Options{Dial: s.client.host.Dial})
		defer c.Close()
		var keys []string
		for i := 0; ctx.Err() == nil; i++ {
			key := fmt.Sprint("{b}", time.Since(s.start), i) // slot 3300
			if _, _, err := c.Do(ctx, key, "SET", key, key); err == nil {
				keys = append(keys, key)
			}
			time.Sleep(10 * time.Millisecond)
		}
		acked <- keys
	}()
	defer func() {
		stop()
		s.keys = append(s.keys, <-acked...)
	}()
	f()
}

func TestToolReplace(t *testing.T) {
	inEachMode(t, 1, func(s *sharded) {
		replace := func(r tool.Replacement) {
			s.t.Helper()
			r.SentinelOptions = s.tool().Options
			s.interrupting(func(ctx context.Context, a *tool.Admin) error {
				_, err := a.Replace(ctx, r)
				return err
			})
		}
		s.fill("key", 30)
		master, replica := s.startEmpty(), s.startEmpty()
		// Add replication lag, so that a forced failover would lose writes.
		s.net.Delay(s.nodes[0].host.IP(), master.host.IP(), 40*time.Millisecond, 0)
		s.whileWriting(func() {
			replace(tool.Replacement{Old: s.nodes[0].addr(), New: master.addr()})
			_, err := s.tool().Replace(s.t.Context(), tool.Replacement{Old: s.nodes[3].addr(), New: replica.addr()})
			s.must(err)
		})
		// The sentinels must drop the replaced replica while it is still running.
		for _, sen := range s.sentinels {
			s.await(2*time.Second, "sentinel that has dropped the old replica", func() string {
				if v, _ := s.client.do(s.t.Context(), sen.addr(), "SENTINEL", "REPLICAS", "m/1"); strings.Contains(flatten(v), s.nodes[3].addr()) {
					return flatten(v)
				}
				return ""
			})
		}
		if role := s.role(replica); role != "slave of "+master.addr()+" connected" {
			s.t.Errorf("the new replica is %s", role)
		}
		s.checkMembers(3, s.nodes[0], s.nodes[3])

		time.Sleep(100 * time.Millisecond)
		s.nodes[1].kill()
		spare := s.startEmpty()
		replace(tool.Replacement{Old: s.nodes[1].addr(), New: spare.addr(), Via: s.nodes[2].addr()})
		if role := s.role(spare); role != "slave of "+s.nodes[4].addr()+" connected" {
			s.t.Errorf("the replacement of the dead master is %s", role)
		}
		s.checkMembers(3)
	})
}

// fix runs `vedette cluster fix` and returns the repairs that were blocked.
func (s *sharded) fix(acceptLoss bool) (blocked string) {
	s.t.Helper()
	repairs, err := s.tool().Fix(s.t.Context(), s.nodes[2].addr(), acceptLoss)
	s.must(err)
	for _, r := range repairs {
		if r.Blocked {
			blocked += r.Problem + " " + r.Action + "\n"
		} else if !r.Done {
			s.t.Errorf("not done: %+v", r)
		}
	}
	return blocked
}

// halfMigrate opens a slot of n1 towards n2, and migrates the first of its three new keys.
func (s *sharded) halfMigrate(slot int, options ...any) (moved string) {
	s.fill(tagOf(slot), 3)
	moved = s.keys[len(s.keys)-3]
	s.command(s.nodes[1].addr(), "CLUSTER", "SETSLOT", slot, "IMPORTING", nodeID(0))
	s.command(s.nodes[0].addr(), "CLUSTER", "SETSLOT", slot, "MIGRATING", nodeID(1))
	s.command(s.nodes[0].addr(), append([]any{"MIGRATE", s.nodes[1].host.IP(), 6379, moved, 0, 1000}, options...)...)
	return moved
}

func TestToolFixesSlots(t *testing.T) {
	withSharded(t, *firstSeed, unsupervised, 0, func(s *sharded) {
		source, target := s.nodes[0].addr(), s.nodes[1].addr()
		s.halfMigrate(0)
		s.halfMigrate(1)
		s.command(source, "CLUSTER", "SETSLOT", 1, "STABLE")
		s.halfMigrate(2)
		s.command(target, "CLUSTER", "SETSLOT", 2, "STABLE")
		s.halfMigrate(3)
		s.command(target, "CLUSTER", "SETSLOT", 3, "NODE", nodeID(1))
		s.halfMigrate(4, "COPY")
		conflict := s.halfMigrate(5, "COPY")
		s.command(source, "SET", conflict, "newer")
		s.halfMigrate(6)
		s.fill(tagOf(7), 3)
		s.command(source, "CLUSTER", "SETSLOT", 6, "STABLE")
		s.command(target, "CLUSTER", "SETSLOT", 6, "STABLE")
		s.command(source, "CLUSTER", "DELSLOTS", 6, 7, 8)
		time.Sleep(time.Second)

		dry, before := s.tool(), s.command(target, "DBSIZE")
		dry.DryRun = true
		if repairs, err := dry.Fix(s.t.Context(), source, true); err != nil || len(repairs) < 7 || s.command(target, "DBSIZE") != before {
			s.t.Fatalf("dry run: %+v, %v", repairs, err)
		}
		if blocked := s.fix(false); strings.Count(blocked, "\n") != 1 || !strings.Contains(blocked, conflict) {
			s.t.Fatalf("blocked: %s", blocked)
		}
		if blocked := s.fix(true); blocked != "" {
			s.t.Fatalf("blocked: %s", blocked)
		}
		if v, _ := s.route("SET", conflict, conflict, "GET"); v.Text() != "newer" {
			s.t.Errorf("the conflicting key is %q", v.Text())
		}
		s.checkMembers(0)

		s.nodes[0].kill()
		time.Sleep(5 * time.Second)
		if blocked := s.fix(false); !strings.Contains(blocked, "--accept-data-loss") {
			s.t.Fatalf("blocked: %q", blocked)
		}
		if blocked := s.fix(true); blocked != "" {
			s.t.Fatalf("blocked: %s", blocked)
		}
		s.must(s.remove(s.t.Context(), s.tool(), target, source))
		s.keys = s.keys[:3] // only the keys of slot 0, which had migrated, survive
		s.checkMembers(0)
	})
}

func TestToolFixesDefinitions(t *testing.T) {
	withSharded(t, *firstSeed, unsupervised, 0, func(s *sharded) {
		s.extraConf = "enable-module-command yes\n"
		for _, n := range s.nodes {
			n.kill()
			n.start("anew")
		}
		s.settle()
		module, err := filepath.Abs("../../module/examples/delif.wasm")
		s.must(err)
		const library = "#!lua name=%s\nredis.register_function('%[1]s', function() return %d end)"
		for i, command := range [][]any{
			{"ACL", "SETUSER", "app", "on", ">secret", "+@read"},
			{"FUNCTION", "LOAD", fmt.Sprintf(library, "f", 1)},
			{"MODULE", "LOAD", module},
			{"FT.CREATE", "index", "SCHEMA", "title", "TEXT"},
		} {
			s.command(s.nodes[i%3].addr(), "CONFIG", "SET", "cluster-fanout", "no")
			s.command(s.nodes[i%3].addr(), command...)
		}
		if got := s.findings(); !slices.Equal(got, slices.Repeat([]string{"shards-differ"}, 4)) {
			s.t.Errorf("status: %v", got)
		}
		if blocked, found := s.fix(false), s.findings(); blocked != "" || len(found) > 0 {
			s.t.Errorf("blocked: %q, status: %v", blocked, found)
		}
		s.command(s.nodes[1].addr(), "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(library, "f", 2))
		if blocked := s.fix(true); !strings.Contains(blocked, `"f" differs`) || s.command(s.nodes[1].addr(), "FCALL", "f", 0) != "2" {
			s.t.Errorf("blocked: %q", blocked)
		}
	})
}

func (s *sharded) free(force bool) error {
	_, err := s.tool().Free(s.t.Context(), s.nodes[2].addr(), force)
	return err
}

// vedette cluster free ends supervision only once all sentinels are dead. It works even after a master
// has restarted without its latest writes and a replica has died.
func TestToolFree(t *testing.T) {
	for _, mode := range []supervision{supervised, supervisedNoLoss} {
		runParallel(t, string(mode), func(t *testing.T) {
			withSharded(t, *firstSeed, mode, 1, func(s *sharded) {
				s.fill("key", 30)
				s.wantError(s.free(false), "the sentinels are alive")
				s.sentinels[0].kill()
				s.sentinels[1].kill()
				time.Sleep(11 * time.Second)
				if got := s.findings(); !slices.Equal(got, []string{"sentinels-down", "sentinel-silent", "sentinel-silent"}) {
					s.t.Errorf("status: %v", got)
				}
				s.wantError(s.free(false), s.sentinels[2].addr()+" is alive")
				s.sentinels[2].kill()
				s.nodes[0].crash()
				s.nodes[0].start("")
				s.nodes[4].kill()
				time.Sleep(11 * time.Second)
				s.interrupting(func(ctx context.Context, a *tool.Admin) error {
					_, err := a.Free(ctx, s.nodes[2].addr(), false)
					return err
				})
				s.await(settleTime, "complete dataset", s.checkKeys)
				s.fill("free", 30)

				for _, sen := range s.sentinels {
					sen.disk = sentinel.NewMemoryDisk()
					sen.configure()
					sen.start()
				}
				s.until("new sentinels", func() bool { return s.info(s.nodes[2], "cluster_confirmed") == "1" })
				s.nodes[4].start("")
				time.Sleep(3 * time.Second)
				s.must(s.free(false)) // releases only n5
				s.until("supervision of n5", func() bool {
					return s.info(s.nodes[4], "cluster_sentinels") == s.info(s.nodes[2], "cluster_sentinels")
				})
				s.settle()
				s.nodes[1].kill()
				s.until("failover", func() bool { return s.role(s.nodes[4]) == "master" })
				s.await(settleTime, "complete dataset", s.checkKeys)
			})
		})
	}
}

func TestToolFreeAfterSentinelsLostTheirState(t *testing.T) {
	withSharded(t, *firstSeed, supervisedNoLoss, 1, func(s *sharded) {
		s.fill("key", 30)
		old := s.info(s.nodes[2], "cluster_sentinels")
		for _, sen := range s.sentinels {
			sen.kill()
		}
		for _, sen := range s.sentinels {
			sen.disk = sentinel.NewMemoryDisk()
			sen.configure()
			sen.start()
		}
		time.Sleep(15 * time.Second)
		s.must(s.free(false))
		for _, n := range s.nodes {
			s.until("new sentinels at "+n.name, func() bool { return !slices.Contains([]string{"", old}, s.info(n, "cluster_sentinels")) })
		}
		time.Sleep(3 * time.Second)
		s.command(s.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
		s.checkMembers(3)

		// After a forced release, the nodes stay unsupervised although the sentinels keep sending
		// commands.
		s.must(s.free(true))
		time.Sleep(5 * time.Second)
		for _, n := range s.nodes {
			if log, state := s.info(n, "cluster_sentinels"), s.info(n, "noloss_state"); log != "" || state != "off" {
				s.t.Errorf("%s: sentinels %q, no-loss mode %s", n.name, log, state)
			}
		}
		s.checkMembers(3)
	})
}
