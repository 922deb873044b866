package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// slowFsync is how long an fsync takes in most tests. Virtual time stands still until a test sleeps, so a
// reply that arrives before that has not waited for an fsync.
const slowFsync = 20 * time.Millisecond

type (
	sleepingDisk struct {
		aof.Disk
		fsync time.Duration
	}
	sleepingFile struct {
		aof.File
		fsync time.Duration
	}
)

func (d sleepingDisk) OpenFile(name string, flag int) (aof.File, error) {
	f, err := d.Disk.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return sleepingFile{f, d.fsync}, nil
}

func (f sleepingFile) Sync() error {
	time.Sleep(f.fsync)
	return nil
}

// startSlowServer starts a server with appendfsync always on a sleepingDisk.
func startSlowServer(t *testing.T, network *memnet.Network, ip string, fsync time.Duration) *testServer {
	ln, err := network.Host(ip).Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	n := serve(t, Options{Listeners: []net.Listener{ln}, Virtual: true, Dial: network.Host(ip).Dial}, network.Host("10.0.0.1").Dial,
		func(c *config.Config) {
			allowDebug(c)
			c.AppendOnly, c.AppendFsync, c.NoLossTimeout, c.ProtoMaxBulkLen = true, config.FsyncAlways, 60000, 1<<20
		},
		func(s *Server) {
			s.aof.Disk = sleepingDisk{fsync: fsync}
			skipIfKeysCollide(t, s.space)
		})
	time.Sleep(time.Second)
	return n
}

// skipIfKeysCollide skips the one run in thousands whose random hash function delays a read of an untouched key.
func skipIfKeysCollide(t *testing.T, space *keyspace.Space) {
	changes, db := space.TrackChanges(), space.DB(0)
	defer space.StopTrackingChanges()
	changes.Commit(0)
	for _, key := range []string{"a", "b", "list", "missing", "stream"} {
		changes.BeginRead()
		if db.Peek([]byte(key)); changes.Dependency() > 0 {
			skip.Unsupported(t, "two keys share a slot of the table of changes")
		}
		mustSucceed(t, db.SetString([]byte(key), nil, keyspace.Raw, keyspace.SetOpt{}))
		db.Delete([]byte(key))
		changes.Commit(1)
	}
}

// probe is a connection whose input can be inspected without waiting for it.
type probe struct {
	conn  net.Conn
	mu    sync.Mutex
	input []byte
}

func (n *testServer) newProbe() *probe {
	conn, err := n.dial(n.t.Context(), "tcp", n.addr)
	mustSucceed(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	p := &probe{conn: conn}
	go func() {
		for buf := make([]byte, 4096); ; {
			size, err := conn.Read(buf)
			if err != nil {
				return
			}
			p.mu.Lock()
			p.input = append(p.input, buf[:size]...)
			p.mu.Unlock()
		}
	}()
	return p
}

// send sends inline commands, separated by semicolons, in one packet.
func (p *probe) send(lines string) *probe {
	_, _ = p.conn.Write([]byte(strings.ReplaceAll(lines, ";", "\r\n") + "\r\n")) // a missing reply fails the test
	return p
}

// take returns the input since the last call, once the servers are idle. No time passes.
func (p *probe) take() string {
	synctest.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	input := strings.TrimSpace(strings.ReplaceAll(string(p.input), "\r\n", " "))
	p.input = nil
	return input
}

// startSlowSet starts a master in no-loss mode with in-sync replicas, all on slow disks.
func startSlowSet(t *testing.T, reads string, size int, fsync time.Duration) (servers []*testServer, members string, network *memnet.Network) {
	network = memnet.New(1)
	for i := range size {
		servers = append(servers, startSlowServer(t, network, fmt.Sprint("10.0.1.", i+1), fsync))
	}
	master, own := servers[0], servers[0].info("noloss_copy")
	master.want(fmt.Sprintf("NOLOSS LEAD 1 %s 1 0 500 %s %s=%[1]s", own, reads, master.addr), "OK")
	for _, replica := range servers[1:] {
		replica.want("NOLOSS FOLLOW 1 10.0.1.1 6379", "OK")
	}
	time.Sleep(5 * time.Second)
	for _, n := range servers {
		members += fmt.Sprintf(" %s=%s", n.addr, n.info("noloss_copy"))
	}
	master.want("NOLOSS SET 1 2 1 500 "+reads+members, "OK")
	return servers, members, network
}

// eachSlowMaster runs test in virtual time on a single server, and in no-loss mode with each no-loss-reads.
func eachSlowMaster(t *testing.T, test func(t *testing.T, master *testServer)) {
	for _, mode := range []string{"fsync", "confirm", "lease", "local"} {
		t.Run(mode, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if mode == "fsync" {
					test(t, startSlowServer(t, memnet.New(1), "10.0.1.1", slowFsync))
				} else {
					servers, _, _ := startSlowSet(t, mode, 2, slowFsync)
					test(t, servers[0])
				}
			})
		})
	}
}

func TestWhichRepliesWait(t *testing.T) {
	const library = `"#!lua name=l\nredis.register_function{function_name='f',flags={'no-writes'},callback=function() return %d end}"`
	const script = `EVAL_RO "local v = redis.call('GET','%s') redis.call('GET',KEYS[1]) return v" 1 b`
	cases := []struct{ write, read, early string }{ // early is "" if the reply must wait
		{"SET a 2", "GET b", "$1 1"},
		{"SET a 2", "GET missing;MGET b b", "$-1 *2 $1 1 $1 1"},
		{"SET a 2", "LLEN b", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
		{"SET a 2", "MULTI;GET b;EXEC", "+OK +QUEUED *1 $1 1"},
		{"SET a 2", fmt.Sprintf(script, "b"), "$1 1"},
		{"SET a 2", "FCALL_RO f 0", ":1"},
		{"SET a 2", "SORT_RO list", "*1 $1 1"},
		{"XGROUP CREATE stream g 0 MKSTREAM", "GET b", "$1 1"},
		{"SET a 2", "SELECT 0;GET b;QUIT", "+OK $1 1 +OK"},
		{"SET a 2", "SELECT 0;GET a;QUIT", ""},
		{"SET a 2", "SET c 1;SELECT 0", ""},
		{"SET a 2", "MULTI;GET a;SELECT 0;EXEC", ""},
		{"SET a 2", "GET a;CLIENT UNKNOWN", ""},
		{"SET a 2", "GET a", ""},
		{"SET a 2", "MGET a b", ""},
		{"SET a 2", "GET a;GET b", ""},
		{"SET a 2", "MULTI;GET a;GET b;EXEC", ""},
		{"SET a 2", "MULTI;DBSIZE;GET b;EXEC", ""},
		{"SET a 2", "WATCH b;MULTI;GET b;EXEC", ""},
		{"SET a 2", fmt.Sprintf(script, "a"), ""},
		{"SET a 2", `EVAL_RO "return redis.call('DBSIZE')" 0`, ""},
		{"SET weight1 2", "SORT_RO list GET weight*", ""},
		{"SET a 2", "SETNX b 2", ""},
		{"SET a 2", "SETNX b 2;GET b", ""},
		{"SET a 2", "CLIENT REPLY SKIP;SET c 1;GET b", ""},
		{"SET a 2", "DBSIZE", ""},
		{"SET a 2", "SCAN 0", ""},
		{"SET a 2", "FT._LIST", ""},
		{"SET a 2", "FUNCTION LIST", ""},
		{"SET new 2", "EXISTS new", ""},
		{"DEL a", "GET a", ""},
		{"RENAME a c", "GET a", ""},
		{"PEXPIRE a 5000", "TTL a", ""},
		{"GET expired", "GET expired", ""},
		{"SET a 2", "GET expired", ""},
		{"MULTI;SET a 2;SET b 2;EXEC", "GET a", ""},
		{"CONFIG SET maxmemory-policy allkeys-random maxmemory 1;PING;CONFIG SET maxmemory 0", "GET b", ""},
		{"FLUSHALL", "GET b", ""},
		{"FLUSHDB", "GET b", ""},
		{"SWAPDB 0 1", "GET b", ""},
		{"FUNCTION LOAD REPLACE " + fmt.Sprintf(library, 2), "FCALL_RO f 0", ""},
	}
	eachSlowMaster(t, func(t *testing.T, master *testServer) {
		master.want("DEBUG SET-ACTIVE-EXPIRE 0", "OK")
		writer := master.newProbe()
		for _, c := range cases {
			writer.send("FLUSHALL;MSET a 1 b 1;RPUSH list 1;SET expired 1 PX 1;FUNCTION LOAD REPLACE " + fmt.Sprintf(library, 1))
			time.Sleep(10 * slowFsync)
			writer.take()
			writer.send(c.write).take()
			reader := master.newProbe()
			if got := reader.send(c.read).take(); got != c.early {
				t.Errorf("%s after %s: %q before the fsync, want %q", c.read, c.write, got, c.early)
			}
			if time.Sleep(10 * slowFsync); c.early == "" && reader.take() == "" {
				t.Errorf("%s after %s: no reply", c.read, c.write)
			}
		}
	})
}

// Replies stay in order, and each batch waits only as long as it must.
func TestKeyReadWaitsForItsOwnFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSlowServer(t, memnet.New(1), "10.0.1.1", slowFsync)
		n.newProbe().send("SET a 1").take()
		n.newProbe().send("SET b 2").take() // needs a second fsync
		reader := n.newProbe()
		if got := reader.send("GET a").take() + reader.send("GET missing").take(); got != "" {
			t.Errorf("before the first fsync: %q", got)
		}
		time.Sleep(slowFsync + slowFsync/2)
		if got := reader.take() + reader.send("GET b").take(); got != "$1 1 $-1" {
			t.Errorf("after the first fsync: %q", got)
		}
		if time.Sleep(slowFsync); reader.take() != "$1 2" {
			t.Error("no reply after the second fsync")
		}
	})
}

// Output that is not a reply to a key read waits for the fsync, also between such replies.
func TestPushesWaitForTheFsync(t *testing.T) {
	for _, setup := range []string{"SUBSCRIBE __keyspace@0__:list", "CLIENT TRACKING ON BCAST", "CLIENT TRACKING ON;LLEN list", "BLPOP list 0", "MONITOR"} {
		synctest.Test(t, func(t *testing.T) {
			n := startSlowServer(t, memnet.New(1), "10.0.1.1", slowFsync)
			n.want("CONFIG SET notify-keyspace-events KA", "OK")
			p := n.newProbe()
			p.send("HELLO 3;GET b;" + setup).take()
			n.newProbe().send("RPUSH list x")
			if got := p.take() + p.send("GET b").take(); got != "" {
				t.Errorf("%s: %q before the fsync", setup, got)
			}
			if time.Sleep(2 * slowFsync); p.take() == "" {
				t.Errorf("%s: nothing after the fsync", setup)
			}
		})
	}
}

// The replica's reply to GETACK confirms the read, but not the write that it has received.
func TestKeyReadsDoNotWaitForReplicaDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, _, _ := startSlowSet(t, "confirm", 2, slowFsync)
		master := servers[0]
		master.want("SET b 1", "OK")
		master.want("CONFIG SET appendfsync no", "OK")
		writer := master.newProbe().send("SET a 1")
		writer.take()
		if got := master.newProbe().send("GET b").take(); got != "$1 1" {
			t.Errorf("GET b: %q", got)
		}
		if got := writer.take() + master.newProbe().send("GET a").take(); got != "" {
			t.Errorf("before the replica's fsync: %q", got)
		}
		if time.Sleep(2 * slowFsync); writer.take() != "+OK" {
			t.Error("no reply after the replica's fsync")
		}
	})
}

// Each confirmed read adds a GETACK to the replication stream, which must not cost an fsync.
func TestReadsCauseFewFsyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, _, _ := startSlowSet(t, "confirm", 2, 100*time.Microsecond)
		master := servers[0]
		master.want("CONFIG RESETSTAT", "OK")
		for range 1000 {
			master.want("GET a", "(nil)")
			time.Sleep(time.Millisecond)
		}
		if n, _ := strconv.Atoi(master.info("aof_fsyncs")); n == 0 || n > 12 {
			t.Errorf("1000 reads in one second caused %d fsyncs, want about ten for the offset", n)
		}
	})
}

// A master that one in-sync replica cannot hear serves no read, and eventually disconnects the client.
func TestKeyReadsNeedTheReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, _, network := startSlowSet(t, "confirm", 3, slowFsync)
		master := servers[0]
		master.want("SET b 1", "OK")
		master.want("GET b", "1")
		master.want("CONFIG SET no-loss-timeout 1000", "OK")
		network.Cut("10.0.1.1", "10.0.1.3")
		reader := master.newProbe().send("GET b")
		if time.Sleep(500 * time.Millisecond); reader.take() != "" || master.info("noloss_held_clients") != "1" {
			t.Error("the read is not held")
		}
		if time.Sleep(time.Second); reader.take() != "" || master.info("noloss_held_clients") != "0" {
			t.Error("the client is not disconnected")
		}
	})
}

func TestNewMasterHoldsItsUnconfirmedTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, members, network := startSlowSet(t, "local", 3, slowFsync)
		next := servers[1]
		next.want("CONFIG SET appendfsync no", "OK")
		network.Cut("10.0.1.1", "10.0.1.3")
		servers[0].newProbe().send("SET a 1")
		time.Sleep(5 * slowFsync)
		_, members, _ = strings.Cut(members[1:], " ")
		next.want(fmt.Sprintf("NOLOSS LEAD 2 %s 1 1 500 local %s", next.info("noloss_copy"), members), "OK")
		reader := next.newProbe()
		if got := reader.send("GET a").take(); got != "" {
			t.Errorf("before another server has the write: %q", got)
		}
		servers[2].want("NOLOSS FOLLOW 2 10.0.1.2 6379", "OK")
		if time.Sleep(time.Second); reader.take() != "$1 1" {
			t.Error("no reply after the replica has caught up")
		}
	})
}

// Writers share one fsync per round, wherever fsync runs, and a replica fsyncs at the same time as its master.
// Reads beside them wait for no fsync.
func TestWritersShareOneFsync(t *testing.T) {
	const writers, rounds = 16, 100
	for _, c := range []struct {
		replica, reads bool
		fsync          time.Duration
		maxFsyncs      float64 // per write, on average
	}{
		{false, false, slowFsync, 1.5},
		{false, true, 2 * time.Millisecond, 1.5},
		{true, false, 2 * time.Millisecond, 1.5},
		{true, true, 2 * time.Millisecond, 2}, // the replica may be in an earlier fsync when a group arrives
	} {
		synctest.Test(t, func(t *testing.T) {
			var master *testServer
			if c.replica {
				servers, _, _ := startSlowSet(t, "confirm", 2, c.fsync)
				master = servers[0]
			} else {
				master = startSlowServer(t, memnet.New(1), "10.0.1.1", c.fsync)
			}
			var wg sync.WaitGroup
			var waited atomic.Int64
			for i := range writers {
				w := master.newClient()
				wg.Go(func() {
					for range rounds {
						time.Sleep(time.Duration(i) * c.fsync / 200) // the writes arrive one by one
						began := time.Now()
						w.want("SET a 1", "OK")
						waited.Add(int64(time.Since(began)))
					}
				})
			}
			for i := 0; c.reads && i < 20; i++ {
				time.Sleep(c.fsync * 10 / 3)
				asked := time.Now()
				if master.want("GET b", "(nil)"); i > 5 && time.Since(asked) > 0 {
					t.Errorf("%+v: read %d took %v", c, i, time.Since(asked))
				}
			}
			wg.Wait()
			if fsyncs := float64(waited.Load()) / float64(writers*rounds*c.fsync); fsyncs > c.maxFsyncs {
				t.Errorf("%+v: the average write took %.2f fsyncs", c, fsyncs)
			}
		})
	}
}

// generatedCalls returns calls of every command with the given flag, by group.
func generatedCalls(flag string, each int) map[string][][]string {
	calls := make(map[string][][]string)
	for i, d := range frontend.RoleServer.Docs() {
		if !slices.Contains(d.Flags, flag) || d.Name == "MIGRATE" { // it would connect to another host
			continue
		}
		var args []argument
		_ = json.Unmarshal(d.Arguments, &args) // some commands have no arguments
		for seed := range each {
			g := generator{rand.New(rand.NewPCG(uint64(seed), uint64(i))), d.Group}
			if slices.Contains([]string{"generic", "server", "scripting", "search"}, d.Group) {
				g.group = "hash"
			}
			argv := append(strings.Fields(d.Name), g.args(args)...)
			// Extreme arguments can produce huge values and replies.
			if !slices.ContainsFunc(argv, func(a string) bool { return len(a) > 4 && slices.Contains(extremeValues, a) }) {
				calls[g.group] = append(calls[g.group], argv)
			}
		}
	}
	return calls
}

// For every write in the command table, and every read of the same data type, a reply that does not wait for
// the write's fsync is the reply that the read gave before the write.
func TestEarlyRepliesShowDurableData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startSlowServer(t, memnet.New(1), "10.0.1.1", slowFsync)
		reads, writes := generatedCalls("READONLY", 3), generatedCalls("WRITE", 3)
		var probes []*probe
		ask := func(calls [][]string) (replies []string) {
			for i, argv := range calls {
				if i == len(probes) {
					probes = append(probes, n.newProbe())
				}
				_, _ = probes[i].conn.Write(resp.AppendCommandString(nil, argv...))
			}
			for i := range calls {
				replies = append(replies, probes[i].take())
			}
			return replies
		}
		reset := resp.AppendCommandString(nil, "FLUSHALL")
		for _, line := range fixtures() {
			reset = resp.AppendCommandString(reset, strings.Fields(line)...)
		}
		early, waited := 0, 0
		for _, group := range slices.Sorted(maps.Keys(writes)) {
			// These give different replies for the same data, or none.
			calls := slices.DeleteFunc(reads[group], func(argv []string) bool {
				return strings.Contains(argv[0], "RAND") || argv[0] == "LOLWUT" || argv[0] == "TDIGEST.INFO" ||
					slices.Contains(argv, "IDLETIME") || slices.Contains(argv, "BLOCK")
			})
			for _, key := range []string{group, "other", group + "0", group + "1"} {
				calls = append(calls, []string{"DUMP", key}, []string{"PEXPIRETIME", key})
			}
			for _, write := range writes[group] {
				writer := n.newProbe()
				_, _ = writer.conn.Write(reset)
				time.Sleep(3 * slowFsync)
				for _, p := range probes {
					p.take()
				}
				before := ask(calls)
				_, _ = writer.conn.Write(resp.AppendCommandString(nil, write...))
				writer.take()
				for i, got := range ask(calls) {
					switch {
					case got == "":
						waited++
					case before[i] != "" && got != before[i]:
						t.Errorf("%q after %q: %.200q before the fsync, but the durable data gives %.200q", calls[i], write, got, before[i])
					default:
						early++
					}
				}
				writer.conn.Close()
			}
		}
		if t.Logf("%d early, %d waited", early, waited); early < 1000 || waited < 1000 {
			t.Error("too few cases")
		}
	})
}
