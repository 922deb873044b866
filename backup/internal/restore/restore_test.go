package restore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/job"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/backup/internal/restore"
	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/vedettetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// server is a data server with an archive of its own.
type server struct {
	*job.Job
	t         *testing.T
	addr, dir string
}

const debug = "enable-debug-command yes"

func start(t *testing.T, directives ...string) *server {
	return attach(t, vedettetest.Start(t, append(directives, debug)...))
}

func attach(t *testing.T, running *vedettetest.Server) *server {
	d := admin.Open(admin.Access{Timeout: hang.Timeout})
	t.Cleanup(d.Close)
	s := &server{t: t, addr: running.Addr(), dir: t.TempDir()}
	s.Job = &job.Job{Source: must(source.Open(t.Context(), d, s.addr)), Log: zerolog.Nop(),
		Archive: &archive.Archive{Store: must(objects.Open(s.dir, objects.Options{})), WorkDir: t.TempDir()}}
	return s
}

func (s *server) do(command string, more ...any) resp.Value {
	s.t.Helper()
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	v, err := s.Source.Deployment().Data(s.t.Context(), s.addr, append(args, more...)...)
	if err != nil {
		s.t.Fatalf("%s: %v", command, err)
	}
	return v
}

func (s *server) digest() string { return s.do("DEBUG DIGEST").Text() }

// fill writes a key of every type, in small and large encodings, and the definitions.
func (s *server) fill() {
	for _, command := range []string{
		"SET string v PXAT 4102444800000", "SET number 7", "RPUSH list a b", "SADD set a b", "SADD ints 1 2", "ZADD zset 1.5 a", "HSET hash f v g w",
		"HPEXPIREAT hash 4102444800000 FIELDS 1 f", "XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >",
		`JSON.SET json $ {"a":[1,2]}`, "TS.ADD series 1 2.5", "BF.ADD filter a", "VADD vectors VALUES 2 1 0 a", "PFADD hll a",
		"FT.CREATE index PREFIX 1 hash SCHEMA g TEXT",
	} {
		s.do(command)
	}
	s.do("SET large", bytes.Repeat([]byte("0123456789"), 30_000))
	s.do("SET", "", "empty name")
	s.do("FUNCTION LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
	s.do("EVAL", "for i = 1, 5000 do redis.call('HSET', KEYS[1], i, i); redis.call('RPUSH', KEYS[2], i); redis.call('ZADD', KEYS[3], i, i) end",
		3, "{big}hash", "{big}list", "{big}zset")
}

func (s *server) wantDefinitions() {
	s.t.Helper()
	if s.do("FCALL one 0").Int != 1 || len(s.do("FT._LIST").Array) != 1 {
		s.t.Error("the function or the index is missing")
	}
}

func (s *server) fetch(p restore.Point) *restore.Data {
	s.t.Helper()
	data, err := restore.Fetch(s.t.Context(), s.Archive, p)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(data.Close)
	return data
}

func (s *server) backUp() *restore.Data {
	must(s.Create(s.t.Context()))
	return s.fetch(restore.Point{})
}

func (s *server) target() *restore.Target { return must(restore.Inspect(s.t.Context(), s.Source)) }

func (s *server) replace(data *restore.Data) restore.Replaced {
	s.t.Helper()
	r, err := data.Replace(s.t.Context(), s.target(), time.Minute)
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

// record runs continuous backup around writes.
func (s *server) record(writes func()) {
	ctx, stop := context.WithCancel(s.t.Context())
	ended := make(chan error)
	go func() {
		ended <- s.Run(ctx, job.Schedule{Every: time.Hour, Keep: catalog.Retention{Last: 9}, Stream: true})
	}()
	await := func(done func(*archive.Index) bool) {
		for began := time.Now(); !done(must(s.Archive.Load(ctx))) && time.Since(began) < hang.Timeout; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	await(func(x *archive.Index) bool { return len(x.Backups) > 0 })
	writes()
	offset := must(s.Source.Observe(ctx, s.addr)).MasterOffset
	await(func(x *archive.Index) bool { return x.Tips()[0].End >= offset })
	if stop(); <-ended != nil {
		s.t.Fatal("Run failed")
	}
}

// Every type and definition survives each path: verbatim or filtered, from a snapshot or from the stream,
// into a server, a cluster or a directory.
func TestEveryPathKeepsTheData(t *testing.T) {
	t.Parallel()
	for name, take := range map[string]func(*server){
		"snapshot": func(s *server) { s.fill(); must(s.Create(s.t.Context())) },
		"stream":   func(s *server) { s.record(s.fill) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			origin := start(t)
			take(origin)
			want := origin.digest()
			check := func(path string, s *server) {
				t.Helper()
				if s.digest() != want {
					t.Errorf("%s: the data differs", path)
				}
			}
			plain, cluster, merged, fromCluster := start(t), attach(t, vedettetest.StartCluster(t, debug)), start(t), start(t)
			plain.do("SET stale v")
			for path, s := range map[string]*server{"server": plain, "cluster": cluster} {
				s.replace(origin.fetch(restore.Point{}))
				check(path, s)
				s.wantDefinitions()
			}
			fromCluster.replace(cluster.backUp())
			check("from a cluster", fromCluster)
			fromCluster.wantDefinitions()

			selection := must(origin.fetch(restore.Point{}).Select(t.Context(), merged.target(), restore.Filter{Patterns: []string{"*"}}))
			defer selection.Close()
			must(selection.Write(t.Context()))
			check("key by key", merged)

			path, keys, err := origin.fetch(restore.Point{}).ToDirectory(t.Context(), filepath.Join(t.TempDir(), "new"), restore.Filter{})
			if err != nil || keys != origin.do("DBSIZE").Int {
				t.Fatalf("directory: %d keys, %v", keys, err)
			}
			file := must(restore.OpenFile(t.Context(), origin.Archive, path))
			defer file.Close()
			plain.do("FLUSHALL")
			plain.replace(file)
			check("directory", plain)
		})
	}
}

// A key must not expire during the replay if a later command removed its TTL.
func TestTTLsAreAbsolute(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("DEBUG SET-ACTIVE-EXPIRE 0")
	s.do("SET long v EX 1000")
	var expired time.Time
	s.record(func() {
		s.do("EVAL", "for _, k in ipairs{'persisted', 'gone'} do redis.call('SET', k, 1, 'PX', 100) end; redis.call('INCR', 'persisted'); redis.call('PERSIST', 'persisted')", 0)
		expired = time.Now().Add(100 * time.Millisecond)
	})
	time.Sleep(time.Until(expired))
	target := start(t)
	target.replace(s.fetch(restore.Point{}))
	if target.do("GET persisted").Text() != "2" || target.do("EXISTS gone").Int != 0 || target.do("PEXPIRETIME long").Int != s.do("PEXPIRETIME long").Int {
		t.Errorf("keys: %v", target.do("KEYS *").Array)
	}
}

func TestMatchLeavesTheRestAndCanBeUndone(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("MSET cart:1 old cart:2 old user:1 old")
	s.do("EVAL", "redis.call('SELECT', 3); redis.call('SET', 'cart:1', 'db3')", 0)
	data := s.backUp()
	s.do("FLUSHALL")
	s.do("MSET cart:3 new user:1 new")
	s.do("SET cart:1 new EX 1000")

	merge := func(data *restore.Data, f restore.Filter) (*restore.Selection, string) {
		selection, rescue := must(data.Select(t.Context(), s.target(), f)), filepath.Join(t.TempDir(), "rescue.rdb")
		defer selection.Close()
		must(selection.Rescue(t.Context(), rescue))
		must(selection.Write(t.Context()))
		return selection, rescue
	}
	values := func() string {
		return s.do("EVAL", `local v = redis.call('MGET', 'cart:1', 'cart:2', 'cart:3', 'user:1'); redis.call('SELECT', 3)
			return table.concat(v, ' ') .. ' ' .. tostring(redis.call('GET', 'cart:1'))`, 0).Text()
	}
	selection, rescue := merge(data, restore.Filter{Patterns: []string{"cart:*"}, Databases: []int{0}})
	if got := values(); got != "old old new new false" || selection.Keys != 2 || selection.Existing != 1 {
		t.Errorf("after the restore: %q, %+v", got, selection)
	}
	rescued := must(restore.OpenFile(t.Context(), s.Archive, rescue))
	defer rescued.Close()
	merge(rescued, restore.Filter{Patterns: []string{"*"}})
	merge(data, restore.Filter{Databases: []int{3}})
	if got := values(); got != "new old new new db3" || s.do("TTL cart:1").Int < 900 {
		t.Errorf("after the undo: %q", got)
	}
}

// The values compress well, so their size in the backup says little about their memory.
func TestMatchChecksMaxMemory(t *testing.T) {
	t.Parallel()
	s, cache := start(t), start(t, "maxmemory 4mb", "maxmemory-policy allkeys-lru")
	s.do("EVAL", "for i = 1, 1000 do redis.call('SET', 'k'..i, string.rep('x', 10000)) end", 0)
	data := s.backUp()
	for _, c := range []struct {
		pattern string
		fits    bool
	}{{"k1?", true}, {"*", false}} {
		selection := must(data.Select(t.Context(), cache.target(), restore.Filter{Patterns: []string{c.pattern}}))
		defer selection.Close()
		if err := selection.CheckMemory(); (err == nil) != c.fits {
			t.Errorf("%s: %v", c.pattern, err)
		}
		if evicted := must(selection.Write(t.Context())).Evicted; (evicted == 0) != c.fits {
			t.Errorf("%s: %d keys evicted", c.pattern, evicted)
		}
	}
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.do("EVAL", "redis.call('SELECT', 9); redis.call('SET', 'k', 'v')", 0)
	data := s.backUp()
	for reason, target := range map[string]*server{"database 9": start(t, "databases 4"), "only database 0": attach(t, vedettetest.StartCluster(t, debug))} {
		target.fill()
		before := target.digest()
		if _, err := data.Replace(t.Context(), target.target(), time.Minute); err == nil || !strings.Contains(err.Error(), reason) || target.digest() != before {
			t.Errorf("%s: %v", reason, err)
		}
		target.wantDefinitions()
	}
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "appendonlydir"), 0o755); err != nil {
		t.Fatal(err)
	}
	if _, _, err := data.ToDirectory(t.Context(), dir, restore.Filter{}); err == nil || len(must(os.ReadDir(dir))) != 1 {
		t.Errorf("a directory with data: %v", err)
	}
}

// A damaged backup is replaced by other objects that yield the same data, and never by older data.
func TestDamagedBackup(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(path string) error{
		"missing":   os.Remove,
		"truncated": func(path string) error { return os.Truncate(path, 10) },
		"altered": func(path string) error {
			return os.WriteFile(path, bytes.ToUpper(must(os.ReadFile(path)))[:must(os.Stat(path)).Size()], 0)
		},
	} {
		for _, streamed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, streamed), func(t *testing.T) {
				t.Parallel()
				s := start(t)
				var newest *catalog.Backup
				writes := func() {
					s.do("SET a 1")
					time.Sleep(5 * catalog.Resolution)
					newest = must(s.Create(t.Context()))
					s.do("SET b 2")
				}
				if streamed {
					s.record(writes)
				} else {
					must(s.Create(t.Context()))
					writes()
				}
				if err := damage(filepath.Join(s.dir, newest.Shards[0].Object)); err != nil {
					t.Fatal(err)
				}
				if streamed {
					if data := s.fetch(restore.Point{}); data.ID == newest.ID || data.Keys+data.Writes != 2 {
						t.Errorf("restores %+v", data.Summary)
					}
					return
				}
				_, err := restore.Fetch(t.Context(), s.Archive, restore.Point{})
				if !errors.As(err, new(*archive.Damage)) || !strings.Contains(err.Error(), "--at") {
					t.Errorf("Fetch = %v", err)
				}
			})
		}
	}
}
