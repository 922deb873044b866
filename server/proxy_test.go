package server_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// proxied is a session of a proxy that never acknowledges a reply.
type proxied struct {
	*servertest.Server
	t             *testing.T
	secret, table string
	generation    int
}

// attachSession opens a session on the connection c.
func attachSession(t *testing.T, c *servertest.Server, secret string) *proxied {
	t.Helper()
	v, err := c.Conn.Do(t.Context(), "PROXY.ATTACH", "127.0.0.1:1", secret, 1, 0, make([]byte, len(resume.ID{})))
	noError(t, err)
	p := &proxied{c, t, secret, v.Array[0].Text(), 1}
	p.write(string(resume.AppendMarker(nil, resume.Next, 0)))
	return p
}

func (p *proxied) write(raw string) {
	_, err := io.WriteString(p.Conn.NetConn(), raw)
	noError(p.t, err)
}

// wantStored resumes the session on n. want is the stored replies, "unknown" or an error code.
func (p *proxied) wantStored(n *servertest.Server, want string) {
	p.t.Helper()
	p.generation++
	v, err := n.NewClient().Conn.Do(p.t.Context(), "PROXY.ATTACH", "127.0.0.1:1", p.secret, p.generation, 0, p.table)
	got := "unknown"
	if err != nil {
		got = strings.Fields(err.Error())[0]
	} else if !v.Array[4].IsNull() {
		got = strings.Join(strings.Fields(v.Array[4].Text()), " ")
	}
	if got != want {
		p.t.Errorf("session %s: got %.200q, want %q", p.secret, got, want)
	}
}

// writerAndReader opens a session that has the stored replies "$-1 :1", and one that has none.
func writerAndReader(t *testing.T, n *servertest.Server) (w, r *proxied) {
	w, r = attachSession(t, n.NewClient(), "writer"), attachSession(t, n.NewClient(), "reader")
	w.Want("GET k", "")
	w.Want("INCR k", "1")
	r.Want("GET k", "1")
	return w, r
}

type startFunc func(change func(*config.Config)) *servertest.Server

// inVirtualTime runs f with a function that starts servers on an in-memory network.
func inVirtualTime(t *testing.T, f func(t *testing.T, start startFunc)) {
	synctest.Test(t, func(t *testing.T) {
		network, hosts := memnet.New(1), 0
		f(t, func(change func(*config.Config)) *servertest.Server {
			hosts++
			return servertest.StartOn(t, network.Host(fmt.Sprint("10.0.0.", hosts)), change)
		})
	})
}

func withSyncedAOF(c *config.Config) { c.AppendOnly, c.AppendFsync = true, config.FsyncAlways }

// copyOf configures a server to start from the files that n would leave behind in a crash.
func copyOf(t *testing.T, n *servertest.Server, aof bool) func(*config.Config) {
	return func(c *config.Config) {
		c.AppendOnly = aof
		noError(t, os.CopyFS(c.Dir, os.DirFS(redistest.CopyLiveDir(t, n.Dir))))
	}
}

func TestReceiptsAreReplicated(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m, streamed, chained, synced := start(nil), start(nil), start(nil), start(nil)
		swapped := start(func(c *config.Config) { c.ReplDisklessLoad = config.DisklessLoadSwapDB })
		streamed.ReplicaOf(m)
		chained.ReplicaOf(streamed)
		w, r := writerAndReader(t, m)
		m.Want("CLIENT KILL TYPE replica", "1")
		w.Want("FLUSHALL", "OK")
		synced.ReplicaOf(m)
		swapped.ReplicaOf(m)
		chained.WaitInSync(m)
		if got := m.Info("sync_partial_ok"); got != "1" {
			t.Errorf("%s partial resyncs", got)
		}
		for _, n := range []*servertest.Server{chained, streamed, synced, swapped} {
			w.wantStored(n, resume.RetryPrefix)
			n.Want("REPLICAOF NO ONE", "OK")
			w.wantStored(n, "$-1 :1 +OK")
			r.wantStored(n, "")
			n.ReplicaOf(start(nil))
			n.Want("REPLICAOF NO ONE", "OK")
			w.wantStored(n, "unknown")
		}
	})
}

// A pipeline's receipts hold exactly the replies up to its last write. It needs only one, unless a reply is large.
func TestMixedPipelinesShareReceipts(t *testing.T) {
	large := strings.Repeat("x", 5000)
	requests := []struct {
		command, reply string
		writes         bool
	}{
		{"SET k v", "+OK", true}, {"PSETEX k 900000 v", "+OK", true}, {"GET k", "$1 v", false},
		{"HGETALL none", "*0", false}, {"GET large", "$5000 " + large, false},
	}
	for seed := range uint64(30) {
		inVirtualTime(t, func(t *testing.T, start startFunc) {
			m, replica, random := start(nil), start(nil), rand.New(rand.NewPCG(seed, 0))
			replica.ReplicaOf(m)
			m.Want("MSET k v large "+large, "OK")
			p := attachSession(t, m.NewClient(), "mixed")
			var replies []string
			stored, receipts := "", 0
			for range 3 {
				const depth = 8
				pipeline, open := "", false
				for range depth {
					r := requests[random.IntN(len(requests))]
					pipeline, replies = pipeline+r.command+"\r\n", append(replies, r.reply)
					if r.writes {
						if stored = strings.Join(replies, " "); !open {
							receipts++
						}
					}
					open = r.writes || open && len(r.reply) < len(large)
				}
				p.write(pipeline)
				for range depth {
					_, err := p.Conn.Receive(t.Context())
					noError(t, err)
				}
			}
			replica.WaitInSync(m)
			stats, err := replica.Conn.Do(t.Context(), "INFO", "commandstats")
			if noError(t, err); !strings.Contains(stats.Text(), fmt.Sprintf("cmdstat_exec:calls=%d,", receipts)) {
				t.Errorf("seed %d: want %d transactions: %s", seed, receipts, stats.Text())
			}
			replica.Want("REPLICAOF NO ONE", "OK")
			p.wantStored(replica, stored)
		})
	}
}

func TestReceiptsArePersisted(t *testing.T) {
	for _, steps := range []string{"SAVE", "PING", "BGREWRITEAOF", "CONFIG SET aof-use-rdb-preamble no; BGREWRITEAOF"} {
		inVirtualTime(t, func(t *testing.T, start startFunc) {
			t.Log(steps)
			m := start(withSyncedAOF)
			w, r := writerAndReader(t, m)
			for line := range strings.SplitSeq(steps, ";") {
				m.Do(line)
			}
			time.Sleep(5 * time.Second)
			w.Want("INCR k", "2")
			synctest.Wait()
			noError(t, inspect.CheckAOF(io.Discard, filepath.Join(m.Dir, "appendonlydir/appendonly.aof.manifest"), inspect.AOFOptions{}))
			n, want := start(copyOf(t, m, steps != "SAVE")), "$-1 :1 :2"
			if steps == "SAVE" {
				want = "$-1 :1"
			}
			w.wantStored(n, want)
			r.wantStored(n, "")
		})
	}
}

func TestReceiptsOfUnreplicatedWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m, replica := start(withSyncedAOF), start(withSyncedAOF)
		replica.ReplicaOf(m)
		time.Sleep(5 * time.Second)
		var sessions []*proxied
		for _, mode := range []string{"NONE", "AOF", "REPLICA"} {
			p := attachSession(t, m.NewClient(), mode)
			p.Do("EVAL", "redis.set_repl(redis.REPL_"+mode+") return redis.call('INCR',KEYS[1])", 1, mode)
			sessions = append(sessions, p)
		}
		replica.WaitInSync(m)
		replica.Want("REPLICAOF NO ONE", "OK")
		replica.Want("KEYS *", "[REPLICA]")
		synctest.Wait()
		for _, n := range []*servertest.Server{m, replica, start(copyOf(t, m, true)), start(copyOf(t, replica, true))} {
			for _, p := range sessions {
				p.wantStored(n, ":1")
			}
		}
	})
}

func TestReceiptsSurviveEvictionAndThenExpire(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(nil)
		w, r := writerAndReader(t, m)
		m.Want("CONFIG SET maxmemory-policy allkeys-random maxmemory 1", "OK")
		r.Want("DBSIZE", "0")
		w.wantStored(m, "$-1 :1")
		time.Sleep(resume.Retention + time.Minute)
		w.wantStored(m, "unknown")
		r.wantStored(m, "")
	})
}

func TestAttachFencesAndAuthorizes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(nil)
		w, r := writerAndReader(t, m)
		w.wantStored(m, "$-1 :1")
		if _, err := w.Conn.Do(t.Context(), "INCR", "k"); err == nil {
			t.Error("the previous connection still executes requests")
		}
		w.generation = 0
		w.wantStored(m, resume.RetryPrefix)

		m.Want("ACL SETUSER ann on >pw ~* +incr", "OK")
		c := m.NewClient()
		c.Want("AUTH ann pw", "OK")
		ann := attachSession(t, c, "ann")
		ann.Want("INCR k", "2")
		ann.wantStored(m, "unknown") // the default user must not see ann's stored replies

		m.Want("CONFIG SET timeout 1", "OK")
		time.Sleep(5 * time.Second)
		r.wantStored(m, resume.TerminatedPrefix)
		// A second attempt gets the same error, because the proxy may have lost the first reply.
		r.wantStored(m, resume.TerminatedPrefix)
		m.NewClient().Want("CONFIG SET requirepass pw", "OK")
		w.wantStored(m, "NOAUTH")
	})
}

// Sessions that only read must not make a stale master look as if it had writes of its own.
func TestAttachIsNotAWrite(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m, replica := start(withSyncedAOF), start(nil)
		replica.ReplicaOf(m)
		m.Want("REPLICAOF GUARD "+m.Info("master_replid"), "OK")
		m.Want("SET k v", "OK") // the AOF now records the replication history
		m.Want("DEL k", "1")
		dataset := func(n *servertest.Server) lineage.Dataset { return lineage.Parse(n.Info(lineage.InfoField)) }
		before := dataset(m)
		p := attachSession(t, m.NewClient(), "reader")
		replica.WaitInSync(m)
		synctest.Wait()
		for i, n := range []*servertest.Server{m, replica, start(copyOf(t, m, true))} {
			if !before.Contains(dataset(n)) || n.Info("vedette_has_data") != "0" {
				t.Errorf("server %d: the attach changed the lineage from %v to %v", i, before, dataset(n))
			}
		}
		m.Want("SET k v PX 1", "OK")
		before = dataset(m)
		time.Sleep(2 * time.Millisecond)
		if p.Want("GET k", ""); !before.Contains(dataset(m)) {
			t.Error("reading an expired key counted as a write")
		}
	})
}

func TestReceiptsAroundABusyScript(t *testing.T) {
	m := servertest.Start(t, func(c *config.Config) { c.BusyReplyThreshold = 1 })
	w, r := writerAndReader(t, m)
	w.write("INCR k\r\nEVAL 'while true do end' 0\r\n")
	redistest.Eventually(t, "the script is busy", func() bool { return strings.HasPrefix(r.Do("GET k"), "BUSY") })
	w.wantStored(m, resume.RetryPrefix)
	r.wantStored(m, "")
	m.Want("SCRIPT KILL", "OK")
	redistest.Eventually(t, "the script has ended", func() bool { return m.Do("PING") == "PONG" })
	w.wantStored(m, "$-1 :1 :2")
}

func TestRestoredBackupHasNoReceipts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(func(c *config.Config) { c.StartupGate = config.GateYes })
		time.Sleep(10 * time.Minute) // the restarted master stops waiting for sentinels
		start(nil).ReplicaOf(m)
		w, r := writerAndReader(t, m)
		m.Want("SAVE", "OK")
		path := filepath.Join(m.Dir, "dump.rdb")
		noError(t, os.Rename(path, path+".backup"))
		r.Want("INCR other", "1")
		_, _ = m.Conn.Do(t.Context(), "SHUTDOWN", "SAVE", "NOW") // a successful SHUTDOWN has no reply
		time.Sleep(time.Minute)
		noError(t, os.Rename(path+".backup", path))
		n := start(copyOf(t, m, false))
		n.Want("REPLICAOF GUARD OFF", "OK")
		w.wantStored(n, "unknown")
		r.wantStored(n, "unknown")
	})
}

func TestRedisIgnoresReceipts(t *testing.T) {
	startRedis := func(args ...string) (addr string, await func(line, part string)) {
		addr = redistest.Start(t, args...)
		c, err := client.Dial(t.Context(), "tcp", addr, client.Options{})
		noError(t, err)
		t.Cleanup(func() { c.Close() })
		return addr, func(line, part string) {
			redistest.Eventually(t, line+" returns "+part, func() bool { return strings.Contains(redistest.Ask(t, c.Do, line), part) })
		}
	}
	m := servertest.Start(t, withSyncedAOF)
	w, r := writerAndReader(t, m)
	addr, await := startRedis("--repl-diskless-sync", "no", "--propagation-error-behavior", "panic")
	await("REPLICAOF "+strings.Replace(m.Addr, ":", " ", 1), "OK")
	await("GET k", `"1"`)
	n := servertest.Start(t, nil)
	n.Want("REPLICAOF "+strings.Replace(addr, ":", " ", 1), "OK")
	n.WaitInSync(m)
	w.Want("INCR k", "2")
	await("GET k", `"2"`)
	await("INFO stats", "unexpected_error_replies:0")
	n.WaitInSync(m)
	n.Want("REPLICAOF NO ONE", "OK")
	w.wantStored(n, "unknown")
	r.wantStored(n, "unknown")

	m.Want("SAVE", "OK")
	dir := redistest.CopyLiveDir(t, m.Dir)
	noError(t, inspect.CheckRDB(io.Discard, dir+"/dump.rdb", nil))
	if warnings, err := inspect.Convert(dir+"/dump.rdb", dir+"/converted.rdb", "redis-7.0"); err != nil || len(warnings) > 0 {
		t.Errorf("Convert = %q, %v", warnings, err)
	}
	for _, args := range [][2]string{{"--dbfilename", "dump.rdb"}, {"--dbfilename", "converted.rdb"}, {"--appendonly", "yes"}} {
		_, await := startRedis("--dir", dir, args[0], args[1])
		await("GET k", `"2"`)
	}
}

func TestPrimaryProbe(t *testing.T) {
	port := redistest.FreePort(t)
	n := servertest.Start(t, func(c *config.Config) { c.HTTPPort, c.Bind = port, []string{"127.0.0.1"} })
	want := func(status int) {
		t.Helper()
		r, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/primary", port))
		noError(t, err)
		if r.Body.Close(); r.StatusCode != status {
			t.Errorf("got status %d, want %d", r.StatusCode, status)
		}
	}
	want(http.StatusOK)
	n.ReplicaOf(servertest.Start(t, nil))
	want(http.StatusServiceUnavailable)
	n.Want("REPLICAOF NO ONE", "OK")
	want(http.StatusOK)
}
