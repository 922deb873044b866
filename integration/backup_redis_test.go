package integration

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A Redis master is backed up with both kinds of full sync, and accepts only a restore of keys.
func TestBackupOfRedis(t *testing.T) {
	t.Parallel()
	redis := startRedis(t, "--repl-diskless-sync-delay", "0")
	c, b := dial(t, redis), newBackupTool(t, "--server", redis.Addr())
	fillAllTypes(c)
	c.do("SELECT", "3")
	for _, diskless := range []string{"yes", "no"} {
		c.do("CONFIG", "SET", "repl-diskless-sync", diskless)
		c.do("SET", "diskless", diskless)
		b.create()
		contentsOf(t, redis.Addr()).check(t, "diskless "+diskless, b.restored(redis.Program))
	}
	want := contentsOf(t, redis.Addr())
	c.do("FLUSHALL")
	b.fails("--to-dir", "restore")
	b.must("restore", "--match", "*")
	want.check(t, "--match", contentsOf(t, redis.Addr()))
	b.must("verify")
	b.checkWorkDirEmpty()
}

// A point-in-time restore yields what the master had after random commands.
func TestRandomBackups(t *testing.T) {
	t.Parallel()
	t.Run("vedette", func(t *testing.T) { restoreRandomCommands(t, startVedette(t)) })
	t.Run("redis", func(t *testing.T) { restoreRandomCommands(t, startRedis(t, "--repl-diskless-sync-delay", "0")) })
}

func restoreRandomCommands(t *testing.T, master *process) {
	t.Parallel()
	g := &generator{r: rand.New(rand.NewPCG(testSeed(t), 1))}
	b, target := newBackupTool(t, "--server", master.Addr()), startVedette(t)
	c := dial(t, master)
	c.do("CONFIG", "SET", "repl-backlog-size", "64mb")
	fillAllTypes(c)
	b.record()
	states := map[string]dataContents{}
	for round := range *backupRounds {
		// The first TTL has passed by the time of the restore, and the second key has expired.
		c.do("EVAL", "redis.call('SET', 'extended', 1, 'PX', 50) redis.call('SET', 'expiring', 1, 'PX', 1)", "0")
		c.do("INCR", "extended")
		c.do("PERSIST", "extended")
		for i := range 3000 {
			args := g.command()
			switch {
			case i%150 == 149: // keep this state of the few keys that the generator uses
				c.do("DISCARD")
				c.do("EVAL", "for i = 0, 11 do redis.call('COPY', 'k'..i, ARGV[1]..i, 'DB', 2 + i % 3) end", "0", fmt.Sprint(round, ":", i, ":"))
			case strings.EqualFold(args[0], "FLUSHALL"):
			case g.oneIn(10):
				c.do(append([]string{"EVAL", "redis.call('INCR', 'scripts') return redis.pcall(unpack(ARGV))", "0"}, args...)...)
			default:
				c.do(args...)
			}
		}
		c.do("DISCARD")
		want := contentsOf(t, master.Addr())
		states[b.mark(master.Addr())] = want
	}
	c.do("FLUSHALL")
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
	needLong(t)
	t.Parallel()
	redis := need(t, "redis-server")
	for _, sentinel := range []string{redis, vedette} {
		t.Run(filepath.Base(sentinel), func(t *testing.T) {
			t.Parallel()
			s := newSetWith(t, debugConf, redis, redis, redis)
			s.writeKeys(s.data[0], "snapshot")
			s.addSentinels(sentinel, 3)
			b := newBackupTool(t, "--sentinel", s.sentinels[0].Addr())
			b.record()
			s.writeKeys(s.data[0], "before")
			if r := dial(t, s.data[0]).do("WAIT", "3", "100"); r.text != "2" {
				t.Errorf("WAIT counts %s replicas", r.text)
			}
			b.mark(s.data[0].Addr())
			s.data[0].Kill()
			master := s.awaitMaster(s.data[0])
			dial(t, master).do("SET", "after", "failover")
			b.mark(master.Addr())
			contentsOf(t, master.Addr()).check(t, "after the failover", b.restored(redis))
			b.checkUnbroken()
			if n := replicationField(master.Addr(), "connected_slaves"); n != "1" {
				t.Errorf("the master has %s replicas", n)
			}
			for _, p := range s.sentinels {
				if m, err := queryMap(p, "SENTINEL", "MASTER", setName); err != nil || m["num-slaves"] != "2" {
					t.Errorf("%s lists %s replicas (%v)", p.name, m["num-slaves"], err)
				}
			}
		})
	}
}

// A Redis master without replicas counts the reader neither for WAIT nor for min-replicas-to-write.
func TestLongBackupOfRedisWithoutReplicas(t *testing.T) {
	needLong(t)
	t.Parallel()
	master := startRedis(t, "--repl-diskless-sync-delay", "0")
	c, b := dial(t, master), newBackupTool(t, "--server", master.Addr())
	run := b.record()
	c.do("SET", "k", "1")
	b.mark(master.Addr())
	if r := c.do("WAIT", "1", "1200"); r.text != "0" {
		t.Errorf("WAIT counts %s replicas", r.text)
	}
	c.do("CONFIG", "SET", "min-replicas-to-write", "1")
	awaitOutput(run, "min-replicas-to-write")
	setReplies := func(want string) func() error {
		return func() error {
			if r := c.do("INCR", "k"); !strings.HasPrefix(r.raw, want) {
				return fmt.Errorf("INCR: %q", r.raw)
			}
			return nil
		}
	}
	eventually(t, setReplies("-NOREPLICAS"))
	startRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(master.Port))
	eventually(t, setReplies(":"))
	b.awaitRestorable(time.Now())
	b.mark(master.Addr())
	contentsOf(t, master.Addr()).check(t, "from the replica", b.restored(master.Program))
	b.checkUnbroken()
}
