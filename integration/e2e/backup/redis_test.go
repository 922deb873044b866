package backup

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A Redis master is backed up with both kinds of full sync, and accepts only a restore of keys.
func TestBackupOfRedis(t *testing.T) {
	harness.Parallel(t)
	redis := harness.StartRedis(t, "--repl-diskless-sync-delay", "0")
	c, b := harness.Dial(t, redis), newBackupTool(t, "--server", redis.Addr())
	workload.FillAllTypes(c)
	c.Do("SELECT", "3")
	for _, diskless := range []string{"yes", "no"} {
		c.Do("CONFIG", "SET", "repl-diskless-sync", diskless)
		c.Do("SET", "diskless", diskless)
		b.create()
		contentsOf(t, redis.Addr()).check(t, "diskless "+diskless, b.restored(redis.Program))
	}
	want := contentsOf(t, redis.Addr())
	c.Do("FLUSHALL")
	b.fails("--to-dir", "restore")
	b.must("restore", "--match", "*")
	want.check(t, "--match", contentsOf(t, redis.Addr()))
	b.must("verify")
	b.checkWorkDirEmpty()
}

// A point-in-time restore yields what the master had after random commands.
func TestRandomBackups(t *testing.T) {
	harness.Parallel(t)
	t.Run("vedette", func(t *testing.T) { restoreRandomCommands(t, harness.StartVedette(t)) })
	t.Run("redis", func(t *testing.T) { restoreRandomCommands(t, harness.StartRedis(t, "--repl-diskless-sync-delay", "0")) })
}

func restoreRandomCommands(t *testing.T, master *harness.Process) {
	harness.Parallel(t)
	g := &workload.Generator{R: rand.New(rand.NewPCG(harness.Seed(t), 1))}
	b, target := newBackupTool(t, "--server", master.Addr()), harness.StartVedette(t)
	c := harness.Dial(t, master)
	c.Do("CONFIG", "SET", "repl-backlog-size", "64mb")
	workload.FillAllTypes(c)
	b.record()
	states := map[string]dataContents{}
	for round := range *harness.BackupRounds {
		// The first TTL has passed by the time of the restore, and the second key has expired.
		c.Do("EVAL", "redis.call('SET', 'extended', 1, 'PX', 50) redis.call('SET', 'expiring', 1, 'PX', 1)", "0")
		c.Do("INCR", "extended")
		c.Do("PERSIST", "extended")
		for i := range 3000 {
			args := g.Command()
			switch {
			case i%150 == 149: // keep this state of the few keys that the generator uses
				c.Do("DISCARD")
				c.Do("EVAL", "for i = 0, 11 do redis.call('COPY', 'k'..i, ARGV[1]..i, 'DB', 2 + i % 3) end", "0", fmt.Sprint(round, ":", i, ":"))
			case strings.EqualFold(args[0], "FLUSHALL"):
			case g.OneIn(10):
				c.Do(append([]string{"EVAL", "redis.call('INCR', 'scripts') return redis.pcall(unpack(ARGV))", "0"}, args...)...)
			default:
				c.Do(args...)
			}
		}
		c.Do("DISCARD")
		want := contentsOf(t, master.Addr())
		states[b.mark(master.Addr())] = want
	}
	c.Do("FLUSHALL")
	b.mark(master.Addr())
	for at, want := range states {
		b.on("--server", target.Addr()).must("restore", "--at", at)
		want.check(t, "restore", contentsOf(t, target.Addr()))
		want.check(t, "--to-dir", b.restored(master.Program, "--at", at))
		want.check(t, "--aof", b.restored(master.Program, "--at", at, "--aof"))
	}
	b.checkUnbroken()
	b.must("verify")
}

// The stream of Redis servers continues through a failover, and is not read as a replica of the master.
func TestLongBackupOfRedisThroughFailover(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	for _, sentinel := range []string{redis, harness.Vedette} {
		t.Run(filepath.Base(sentinel), func(t *testing.T) {
			harness.Parallel(t)
			s := harness.StartServers(t, harness.Plain, harness.Servers(redis, redis, redis), harness.ServerLines(debugConf))
			s.WriteKeys(s.Servers[0], "snapshot")
			s.AddSentinels(sentinel, 3)
			b := newBackupTool(t, "--sentinel", s.Sentinels[0].Addr())
			b.record()
			s.WriteKeys(s.Servers[0], "before")
			if r := harness.Dial(t, s.Servers[0]).Do("WAIT", "3", "100"); r.Text != "2" {
				t.Errorf("WAIT counts %s replicas", r.Text)
			}
			b.mark(s.Servers[0].Addr())
			s.Servers[0].Kill()
			master := s.AwaitMaster(s.Servers[0])
			harness.Dial(t, master).Do("SET", "after", "failover")
			b.mark(master.Addr())
			contentsOf(t, master.Addr()).check(t, "after the failover", b.restored(redis))
			b.checkUnbroken()
			if n := harness.ReplicationField(master.Addr(), "connected_slaves"); n != "1" {
				t.Errorf("the master has %s replicas", n)
			}
			for _, p := range s.Sentinels {
				if m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName); err != nil || m["num-slaves"] != "2" {
					t.Errorf("%s lists %s replicas (%v)", p.Name, m["num-slaves"], err)
				}
			}
		})
	}
}

// A Redis master without replicas counts the reader neither for WAIT nor for min-replicas-to-write.
func TestLongBackupOfRedisWithoutReplicas(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	master := harness.StartRedis(t, "--repl-diskless-sync-delay", "0")
	c, b := harness.Dial(t, master), newBackupTool(t, "--server", master.Addr())
	run := b.record()
	c.Do("SET", "k", "1")
	b.mark(master.Addr())
	if r := c.Do("WAIT", "1", "1200"); r.Text != "0" {
		t.Errorf("WAIT counts %s replicas", r.Text)
	}
	c.Do("CONFIG", "SET", "min-replicas-to-write", "1")
	awaitOutput(run, "min-replicas-to-write")
	setReplies := func(want string) func() error {
		return func() error {
			if r := c.Do("INCR", "k"); !strings.HasPrefix(r.Raw, want) {
				return fmt.Errorf("INCR: %q", r.Raw)
			}
			return nil
		}
	}
	harness.Eventually(t, setReplies("-NOREPLICAS"))
	harness.StartRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(master.Port))
	harness.Eventually(t, setReplies(":"))
	b.awaitRestorable(time.Now())
	b.mark(master.Addr())
	contentsOf(t, master.Addr()).check(t, "from the replica", b.restored(master.Program))
	b.checkUnbroken()
}
