package integration

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// serverStarters returns the start function of each server implementation.
func serverStarters() map[string]func(*testing.T, ...string) *process {
	return map[string]func(*testing.T, ...string) *process{"vedette": startVedette, "redis": startRedis}
}

// Every data type survives DEBUG RELOAD, and an RDB file exchange between Vedette and Redis in either
// direction.
func TestRDBRoundTripOfAllTypes(t *testing.T) {
	t.Parallel()
	for _, direction := range [][2]string{{"vedette", "redis"}, {"redis", "vedette"}} {
		for _, compress := range []string{"yes", "no"} {
			t.Run(direction[0]+" to "+direction[1]+", rdbcompression "+compress, func(t *testing.T) {
				from := serverStarters()[direction[0]](t, "--rdbcompression", compress)
				p := dial(t, from)
				fillAllTypes(p)
				want, datasetDigest := digests(p), p.do("DEBUG", "DIGEST").text
				if r := p.do("DEBUG", "RELOAD"); r.text != "OK" {
					t.Fatalf("DEBUG RELOAD: %q", r.raw)
				}
				if got := digests(p); !slices.Equal(got, want) {
					t.Errorf("after DEBUG RELOAD\n%q\nwant\n%q", got, want)
				}
				p.do("SAVE")
				file := filepath.Join(from.Dir, "dump.rdb")
				checkRDB(t, file)
				q := dial(t, serverStarters()[direction[1]](t, "--dir", from.Dir))
				if got := digests(q); !slices.Equal(got, want) {
					t.Errorf("after loading in the other server\n%q\nwant\n%q", got, want)
				}
				if got := q.do("DEBUG", "DIGEST").text; got != datasetDigest {
					t.Errorf("DEBUG DIGEST is %s, was %s", got, datasetDigest)
				}
			})
		}
	}
}

// awaitCaughtUp waits until the replica reaches its master's replication offset.
func awaitCaughtUp(t *testing.T, replica, master *peer) {
	t.Helper()
	eventually(t, func() error {
		if up := replica.info("replication", "master_link_status"); up != "up" {
			return fmt.Errorf("master_link_status:%s", up)
		}
		a, b := replica.info("replication", "slave_repl_offset"), master.info("replication", "master_repl_offset")
		if a != b {
			return fmt.Errorf("replica offset %s, master offset %s", a, b)
		}
		return nil
	})
}

// A replica converges with its master despite random commands during and after a slow full sync, in
// both directions between Vedette and Redis.
func TestReplicasConverge(t *testing.T) {
	t.Parallel()
	for _, direction := range [][2]string{{"vedette", "redis"}, {"redis", "vedette"}} {
		for _, diskless := range []string{"yes", "no"} {
			t.Run(direction[0]+" to "+direction[1]+", diskless "+diskless, func(t *testing.T) {
				seed := testSeed(t)
				master := serverStarters()[direction[0]](t, "--repl-diskless-sync-delay", "0", "--repl-diskless-sync", diskless,
					"--repl-timeout", "60")
				replica := serverStarters()[direction[1]](t)
				g := &generator{r: rand.New(rand.NewPCG(seed, 2))}
				m, r := dial(t, master), dial(t, replica)
				fillAllTypes(m)
				g.send(m, 2000)
				m.do("CONFIG", "SET", "rdb-key-save-delay", "20000") // makes the snapshot overlap the commands below
				r.do("REPLICAOF", "127.0.0.1", strconv.Itoa(master.Port))
				eventually(t, func() error {
					// On a busy host, the full sync may finish before the first poll.
					if m.info("persistence", "rdb_bgsave_in_progress") == "0" && r.info("replication", "master_link_status") != "up" {
						return fmt.Errorf("no full synchronization")
					}
					return nil
				})
				modifyAllTypes(m)
				g.send(m, 2000)
				m.do("CONFIG", "SET", "rdb-key-save-delay", "0")
				g.send(m, 2000)
				awaitCaughtUp(t, r, m)
				compareServers(t, r, m)
			})
		}
	}
}

// send sends random commands over one connection.
func (g *generator) send(p *peer, n int) {
	p.t.Helper()
	for range n {
		args := g.command()
		switch args[0] {
		case "FLUSHALL", "FLUSHDB", "MULTI", "multi":
			continue
		}
		p.do(args...)
	}
	p.do("SELECT", "0")
}

// modifyAllTypes modifies the values written by fillAllTypes.
func modifyAllTypes(p *peer) {
	p.do("APPEND", "string:raw", "more")
	p.do("DEL", "string:int")
	for i := range 300 {
		n := strconv.Itoa(2 * i)
		for _, args := range [][]string{
			{"LSET", "list:big", n, "changed"}, {"LPUSH", "list:big", "x" + n}, {"SREM", "set:big", "member " + n},
			{"HSET", "hash:big", "field " + n, "changed"}, {"ZINCRBY", "zset:big", "5", "member " + n},
			{"XADD", "stream", "*", "temperature", n}, {"XDEL", "stream", strconv.Itoa(1000+i/3) + "-" + strconv.Itoa(i%3+1)},
		} {
			p.do(args...)
		}
	}
	p.do("XREADGROUP", "GROUP", "readers", "bob", "COUNT", "50", "STREAMS", "stream", ">")
	p.do("SADD", "set:ints", "a string")
	p.do("HSET", "hash", "new", "one")
	p.do("ZADD", "zset", "7", "new")
	p.do("RPUSH", "list", "new")
	p.do("SADD", "set", "new")
	p.do("RENAME", "hash:big", "hash:renamed")
	p.do("COPY", "zset:big", "zset:copied")
	p.do("MOVE", "list:big", "1")
}

// compareServers checks that two servers have identical datasets.
func compareServers(t *testing.T, got, want *peer) {
	t.Helper()
	defer got.do("SELECT", "0")
	defer want.do("SELECT", "0")
	for db := range randomDBs {
		got.do("SELECT", strconv.Itoa(db))
		want.do("SELECT", strconv.Itoa(db))
		if a, b := digests(got), digests(want); !slices.Equal(a, b) {
			for i := range min(len(a), len(b)) {
				if a[i] != b[i] {
					t.Fatalf("database %d: %q, want %q", db, a[i], b[i])
				}
			}
			t.Fatalf("database %d: %d keys, want %d", db, len(a), len(b))
		}
	}
	if a, b := got.do("DEBUG", "DIGEST").text, want.do("DEBUG", "DIGEST").text; a != b {
		t.Errorf("DEBUG DIGEST is %s, want %s", a, b)
	}
}

// BGSAVE writes the dataset as it was when the save started, regardless of later writes.
func TestBackgroundSaveIsPointInTime(t *testing.T) {
	t.Parallel()
	s := startVedette(t)
	p := dial(t, s)
	g := &generator{r: rand.New(rand.NewPCG(testSeed(t), 3))}
	for range 2 {
		p.do("CONFIG", "SET", "rdb-key-save-delay", "0")
		p.do("FLUSHALL")
		fillAllTypes(p)
		g.send(p, 2000)
		want := p.do("DEBUG", "DIGEST").text
		p.do("CONFIG", "SET", "rdb-key-save-delay", "60000")
		p.do("BGSAVE")
		modifyAllTypes(p)
		g.send(p, 500)
		p.do("SWAPDB", "0", "1")
		p.do("FLUSHDB", "ASYNC")
		if p.info("persistence", "rdb_bgsave_in_progress") != "1" {
			t.Log("the save finished before the writes did")
		}
		awaitBGSave(t, p)
		q := dial(t, startRedis(t, "--dir", s.Dir))
		if got := q.do("DEBUG", "DIGEST").text; got != want {
			t.Errorf("the file holds %s, want %s", got, want)
		}
	}
}
