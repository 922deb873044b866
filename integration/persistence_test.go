package integration

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// fillStrings writes strings of every encoding, with and without a TTL, to two databases.
func fillStrings(p *peer) {
	p.do("MSET", "int", "12345", "small", "hello", "empty", "", "binary", "\x00\xff\r\n",
		"long", strings.Repeat("compressible ", 4000), "negative", "-99")
	p.do("SET", "ttl", "x", "PXAT", "99999999999999")
	p.do("SET", "bits", "\x80\x00")
	p.do("APPEND", "raw", "appended")
	for i := range 500 {
		p.do("SET", fmt.Sprintf("key:%d", i), fmt.Sprintf("value:%d", i))
	}
	p.do("SELECT", "7")
	p.do("SET", "other", "database", "PXAT", "99999999999998")
	p.do("SELECT", "0")
}

// compareStrings checks that two servers have the same string values, TTLs and encodings.
func compareStrings(t *testing.T, a, b *peer) {
	t.Helper()
	for _, db := range []string{"0", "7"} {
		a.do("SELECT", db)
		b.do("SELECT", db)
		if na, nb := a.do("DBSIZE").raw, b.do("DBSIZE").raw; na != nb {
			t.Errorf("database %s: %q and %q", db, na, nb)
		}
		for _, key := range a.do("KEYS", "*").strings() {
			for _, cmd := range []string{"GET", "PEXPIRETIME", "DUMP"} {
				if ra, rb := a.do(cmd, key), b.do(cmd, key); ra.raw != rb.raw {
					t.Errorf("%s %q: %q and %q", cmd, key, ra.raw, rb.raw)
				}
			}
			if ea, eb := a.do("OBJECT", "ENCODING", key).raw, b.do("OBJECT", "ENCODING", key).raw; key != "raw" && ea != eb {
				t.Errorf("encoding of %q: %q and %q", key, ea, eb)
			}
		}
	}
}

// Vedette and Redis load each other's RDB files, whether written by SAVE, BGSAVE or SHUTDOWN.
func TestSnapshotFilesAreInterchangeable(t *testing.T) {
	t.Parallel()
	starts := map[string]func(*testing.T, ...string) *process{"vedette": startVedette, "redis": startRedis}
	for _, direction := range [][2]string{{"vedette", "redis"}, {"redis", "vedette"}} {
		for _, command := range []string{"SAVE", "BGSAVE", "SHUTDOWN"} {
			t.Run(fmt.Sprintf("%s to %s by %s", direction[0], direction[1], command), func(t *testing.T) {
				from := starts[direction[0]](t)
				p := dial(t, from)
				fillStrings(p)
				file := filepath.Join(from.Dir, "dump.rdb")
				switch command {
				case "SHUTDOWN":
					p.send("SHUTDOWN", "SAVE")
					<-from.Done()
				default:
					p.do(command)
					awaitBGSave(t, p)
				}
				checkRDB(t, file)
				to := starts[direction[1]](t, "--dir", filepath.Dir(file))
				reference := starts[direction[0]](t, "--dir", filepath.Dir(file))
				compareStrings(t, dial(t, reference), dial(t, to))
			})
		}
	}
}

// awaitBGSave waits for a background save to finish and checks that it succeeded.
func awaitBGSave(t *testing.T, p *peer) {
	t.Helper()
	eventually(t, func() error {
		if p.info("persistence", "rdb_bgsave_in_progress") != "0" {
			return fmt.Errorf("the save is still running")
		}
		return nil
	})
	if got := p.info("persistence", "rdb_last_bgsave_status"); got != "ok" {
		t.Errorf("rdb_last_bgsave_status:%s", got)
	}
}

// checkRDB validates a file with redis-check-rdb, if that is installed.
func checkRDB(t *testing.T, path string) {
	t.Helper()
	tool, err := exec.LookPath("redis-check-rdb")
	if err != nil {
		return
	}
	if out, err := exec.Command(tool, path).CombinedOutput(); err != nil || !bytes.Contains(out, []byte("RDB looks OK")) {
		t.Errorf("redis-check-rdb: %v\n%s", err, out)
	}
}

// A crash during a save leaves the previous RDB file intact.
func TestKillDuringSaveKeepsOldFile(t *testing.T) {
	t.Parallel()
	s := startVedette(t)
	p := dial(t, s)
	fillStrings(p)
	p.do("SAVE")
	path := filepath.Join(s.Dir, "dump.rdb")
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p.do("SET", "after", "the save")
	p.do("CONFIG", "SET", "rdb-key-save-delay", "1000000")
	if got := p.do("BGSAVE").text; got != "Background saving started" {
		t.Fatal(got)
	}
	eventually(t, func() error {
		_, err := os.Stat(filepath.Join(s.Dir, fmt.Sprintf("temp-%d-dump.rdb", s.PID())))
		return err
	})
	s.Kill()
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("the file has changed: %v", err)
	}
	s.start()
	s.waitReady()
	q := dial(t, s)
	if q.do("GET", "key:499").text != "value:499" || !q.do("GET", "after").null {
		t.Error("the data does not match the last completed save")
	}
}

// A corrupt RDB file aborts startup with exit status 1 and a log message that gives the offset.
func TestCorruptRDBAbortsStartup(t *testing.T) {
	t.Parallel()
	s := startVedette(t)
	p := dial(t, s)
	fillStrings(p)
	p.do("SAVE")
	s.Kill()
	path := filepath.Join(s.Dir, "dump.rdb")
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file[:len(file)-20], 0o644); err != nil {
		t.Fatal(err)
	}
	s.start()
	<-s.Done()
	if code := s.State().ExitCode(); code != 1 {
		t.Errorf("exit status %d", code)
	}
	for _, want := range []string{path, "at offset", "Unexpected EOF reading RDB file", "Fatal error loading the DB, check server logs. Exiting."} {
		if !strings.Contains(s.out.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, s.out)
		}
	}
	if after, _ := os.ReadFile(path); !bytes.Equal(after, file[:len(file)-20]) {
		t.Error("the file was changed")
	}
}

// SIGTERM triggers a save if save points are configured, and logs the Redis messages that scripts
// depend on.
func TestSignalSaves(t *testing.T) {
	t.Parallel()
	s := startVedette(t, "--save", "3600 1")
	p := dial(t, s)
	p.do("SET", "a", "1")
	if code := s.stop(); code != 0 {
		t.Errorf("exit status %d", code)
	}
	for _, want := range []string{"Received SIGTERM scheduling shutdown...", "User requested shutdown...",
		"Saving the final RDB snapshot before exiting.", "DB saved on disk", "Redis is now ready to exit, bye bye..."} {
		if !strings.Contains(s.out.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, s.out)
		}
	}
	s.start()
	s.waitReady()
	if got := dial(t, s).do("GET", "a").text; got != "1" {
		t.Errorf("a = %q", got)
	}
}

// The server keeps running if the save triggered by SIGTERM fails.
func TestSignalWithFailingSave(t *testing.T) {
	t.Parallel()
	s := startVedette(t, "--save", "3600 1")
	p := dial(t, s)
	p.do("SET", "a", "1")
	if err := os.Mkdir(filepath.Join(s.Dir, "dump.rdb"), 0o755); err != nil {
		t.Fatal(err)
	}
	s.signal(syscall.SIGTERM)
	eventually(t, func() error {
		if !strings.Contains(s.out.String(), "Error trying to save the DB, can't exit.") {
			return fmt.Errorf("the log does not say that saving failed:\n%s", s.out)
		}
		return nil
	})
	if got := p.do("GET", "a").text; got != "1" {
		t.Errorf("a = %q", got)
	}
}

// infoNames lists the fields of a section in order.
func infoNames(p *peer, section string) (names []string) {
	for line := range strings.Lines(p.do("INFO", section).text) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			names = append(names, name)
		}
	}
	return names
}

// INFO persistence has Redis's fields in Redis's order, also while loading.
func TestInfoPersistenceFields(t *testing.T) {
	t.Parallel()
	a, b := startVedette(t), startRedis(t)
	pa, pb := dial(t, a), dial(t, b)
	if x, y := infoNames(pa, "persistence"), infoNames(pb, "persistence"); fmt.Sprint(x) != fmt.Sprint(y) {
		t.Errorf("vedette %v\nredis   %v", x, y)
	}
	loading := func(p *process) (names []string) {
		c := dial(t, p)
		c.do("DEBUG", "POPULATE", "5000", "key", "1000")
		c.do("CONFIG", "SET", "rdbcompression", "no")
		c.do("SAVE")
		p.Kill()
		p.Args = append(p.Args, "--key-load-delay", "3000", "--loading-process-events-interval-bytes", "1024")
		p.start()
		eventually(t, func() error {
			conn, err := net.DialTimeout("tcp", p.Addr(), time.Second)
			if err != nil {
				return err
			}
			defer conn.Close()
			c := &peer{t, conn, bufio.NewReader(conn)}
			if c.info("persistence", "loading") != "1" {
				return fmt.Errorf("the server is not loading")
			}
			names = infoNames(c, "persistence")
			return nil
		})
		return names
	}
	if x, y := loading(a), loading(b); fmt.Sprint(x) != fmt.Sprint(y) {
		t.Errorf("loading: vedette %v\nredis   %v", x, y)
	}
}

// While saves are failing, the replies to writes, PING, transactions, SAVE and SHUTDOWN match Redis.
func TestRepliesAfterFailedSaveMatchRedis(t *testing.T) {
	t.Parallel()
	var transcripts []string
	for _, start := range []func(*testing.T, ...string) *process{startVedette, startRedis} {
		s := start(t, "--save", "3600 1", "--dbfilename", "taken")
		if err := os.MkdirAll(filepath.Join(s.Dir, "taken", "full"), 0o755); err != nil {
			t.Fatal(err)
		}
		p := dial(t, s)
		var b strings.Builder
		do := func(line string) { fmt.Fprintf(&b, "%s: %q\n", line, p.do(strings.Fields(line)...).raw) }
		do("SET a 1")
		do("BGSAVE")
		eventually(t, func() error {
			if p.info("persistence", "rdb_last_bgsave_status") != "err" {
				return fmt.Errorf("the save has not failed")
			}
			return nil
		})
		for _, line := range []string{"SET a 2", "PING", "GET a", "ECHO x", "MULTI", "GET a", "EXEC",
			"MULTI", "SET a 3", "GET a", "EXEC", "PUBLISH c m", "SAVE", "DEBUG RELOAD", "SHUTDOWN", "SHUTDOWN NOW",
			"SHUTDOWN SAVE", "SHUTDOWN ABORT", "FLUSHALL", "CONFIG SET stop-writes-on-bgsave-error no", "SET a 4", "PING", "GET a"} {
			do(line)
		}
		p.send("SHUTDOWN", "FORCE")
		<-s.Done()
		fmt.Fprintf(&b, "exit status %d\n", s.State().ExitCode())
		transcripts = append(transcripts, b.String())
	}
	if transcripts[0] != transcripts[1] {
		t.Errorf("vedette:\n%s\nredis:\n%s", transcripts[0], transcripts[1])
	}
}
