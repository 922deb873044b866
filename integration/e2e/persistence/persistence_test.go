package persistence

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// fillStrings writes strings of every encoding, with and without a TTL, to two databases.
func fillStrings(p *harness.Client) {
	p.Do("MSET", "int", "12345", "small", "hello", "empty", "", "binary", "\x00\xff\r\n",
		"long", strings.Repeat("compressible ", 4000), "negative", "-99")
	p.Do("SET", "ttl", "x", "PXAT", "99999999999999")
	p.Do("SET", "bits", "\x80\x00")
	p.Do("APPEND", "raw", "appended")
	for i := range 500 {
		p.Do("SET", fmt.Sprintf("key:%d", i), fmt.Sprintf("value:%d", i))
	}
	p.Do("SELECT", "7")
	p.Do("SET", "other", "database", "PXAT", "99999999999998")
	p.Do("SELECT", "0")
}

// compareStrings checks that two servers have the same string values, TTLs and encodings.
func compareStrings(t *testing.T, a, b *harness.Client) {
	t.Helper()
	for _, db := range []string{"0", "7"} {
		a.Do("SELECT", db)
		b.Do("SELECT", db)
		if na, nb := a.Do("DBSIZE").Raw, b.Do("DBSIZE").Raw; na != nb {
			t.Errorf("database %s: %q and %q", db, na, nb)
		}
		for _, key := range a.Do("KEYS", "*").Strings() {
			for _, cmd := range []string{"GET", "PEXPIRETIME", "DUMP"} {
				if ra, rb := a.Do(cmd, key), b.Do(cmd, key); ra.Raw != rb.Raw {
					t.Errorf("%s %q: %q and %q", cmd, key, ra.Raw, rb.Raw)
				}
			}
			if ea, eb := a.Do("OBJECT", "ENCODING", key).Raw, b.Do("OBJECT", "ENCODING", key).Raw; key != "raw" && ea != eb {
				t.Errorf("encoding of %q: %q and %q", key, ea, eb)
			}
		}
	}
}

// Vedette and Redis load each other's RDB files, whether written by SAVE, BGSAVE or SHUTDOWN.
func TestSnapshotFilesAreInterchangeable(t *testing.T) {
	harness.Parallel(t)
	starts := map[string]func(*testing.T, ...string) *harness.Process{"vedette": harness.StartVedette, "redis": harness.StartRedis}
	for _, direction := range [][2]string{{"vedette", "redis"}, {"redis", "vedette"}} {
		for _, command := range []string{"SAVE", "BGSAVE", "SHUTDOWN"} {
			t.Run(fmt.Sprintf("%s to %s by %s", direction[0], direction[1], command), func(t *testing.T) {
				from := starts[direction[0]](t)
				p := harness.Dial(t, from)
				fillStrings(p)
				file := filepath.Join(from.Dir, "dump.rdb")
				switch command {
				case "SHUTDOWN":
					p.Send("SHUTDOWN", "SAVE")
					<-from.Done()
				default:
					p.Do(command)
					awaitBGSave(t, p)
				}
				checkRDB(t, file)
				to := starts[direction[1]](t, "--dir", filepath.Dir(file))
				reference := starts[direction[0]](t, "--dir", filepath.Dir(file))
				compareStrings(t, harness.Dial(t, reference), harness.Dial(t, to))
			})
		}
	}
}

// awaitBGSave waits for a background save to finish and checks that it succeeded.
func awaitBGSave(t *testing.T, p *harness.Client) {
	t.Helper()
	harness.Eventually(t, func() error {
		if p.Info("persistence", "rdb_bgsave_in_progress") != "0" {
			return fmt.Errorf("the save is still running")
		}
		return nil
	})
	if got := p.Info("persistence", "rdb_last_bgsave_status"); got != "ok" {
		t.Errorf("rdb_last_bgsave_status:%s", got)
	}
}

// checkRDB validates a file with redis-check-rdb, if that is installed.
func checkRDB(t *testing.T, path string) {
	t.Helper()
	tool, installed := skip.OptionalProgram(t, "redis-check-rdb")
	if !installed {
		return
	}
	if out, err := exec.Command(tool, path).CombinedOutput(); err != nil || !bytes.Contains(out, []byte("RDB looks OK")) {
		t.Errorf("redis-check-rdb: %v\n%s", err, out)
	}
}

// A crash during a save leaves the previous RDB file intact.
func TestKillDuringSaveKeepsOldFile(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartVedette(t)
	p := harness.Dial(t, s)
	fillStrings(p)
	p.Do("SAVE")
	path := filepath.Join(s.Dir, "dump.rdb")
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p.Do("SET", "after", "the save")
	p.Do("CONFIG", "SET", "rdb-key-save-delay", "1000000")
	if got := p.Do("BGSAVE").Text; got != "Background saving started" {
		t.Fatal(got)
	}
	harness.Eventually(t, func() error {
		_, err := os.Stat(filepath.Join(s.Dir, fmt.Sprintf("temp-%d-dump.rdb", s.PID())))
		return err
	})
	s.Kill()
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("the file has changed: %v", err)
	}
	s.Start()
	s.WaitReady()
	q := harness.Dial(t, s)
	if q.Do("GET", "key:499").Text != "value:499" || !q.Do("GET", "after").Null {
		t.Error("the data does not match the last completed save")
	}
}

// A corrupt RDB file aborts startup with exit status 1 and a log message that gives the offset.
func TestCorruptRDBAbortsStartup(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartVedette(t)
	p := harness.Dial(t, s)
	fillStrings(p)
	p.Do("SAVE")
	s.Kill()
	path := filepath.Join(s.Dir, "dump.rdb")
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, file[:len(file)-20], 0o644); err != nil {
		t.Fatal(err)
	}
	s.Start()
	<-s.Done()
	if code := s.State().ExitCode(); code != 1 {
		t.Errorf("exit status %d", code)
	}
	for _, want := range []string{path, "at offset", "Unexpected EOF reading RDB file", "Fatal error loading the DB, check server logs. Exiting."} {
		if !strings.Contains(s.Out.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, s.Out)
		}
	}
	if after, _ := os.ReadFile(path); !bytes.Equal(after, file[:len(file)-20]) {
		t.Error("the file was changed")
	}
}

// SIGTERM triggers a save if save points are configured, and logs the Redis messages that scripts
// depend on.
func TestSignalSaves(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartVedette(t, "--save", "3600 1")
	p := harness.Dial(t, s)
	p.Do("SET", "a", "1")
	if code := s.Stop(); code != 0 {
		t.Errorf("exit status %d", code)
	}
	for _, want := range []string{"Received SIGTERM scheduling shutdown...", "User requested shutdown...",
		"Saving the final RDB snapshot before exiting.", "DB saved on disk", "Redis is now ready to exit, bye bye..."} {
		if !strings.Contains(s.Out.String(), want) {
			t.Errorf("the log does not say %q:\n%s", want, s.Out)
		}
	}
	s.Start()
	s.WaitReady()
	if got := harness.Dial(t, s).Do("GET", "a").Text; got != "1" {
		t.Errorf("a = %q", got)
	}
}

// The server keeps running if the save triggered by SIGTERM fails.
func TestSignalWithFailingSave(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartVedette(t, "--save", "3600 1")
	p := harness.Dial(t, s)
	p.Do("SET", "a", "1")
	if err := os.Mkdir(filepath.Join(s.Dir, "dump.rdb"), 0o755); err != nil {
		t.Fatal(err)
	}
	s.Signal(syscall.SIGTERM)
	harness.Eventually(t, func() error {
		if !strings.Contains(s.Out.String(), "Error trying to save the DB, can't exit.") {
			return fmt.Errorf("the log does not say that saving failed:\n%s", s.Out)
		}
		return nil
	})
	if got := p.Do("GET", "a").Text; got != "1" {
		t.Errorf("a = %q", got)
	}
}

// infoNames lists the fields of a section in order.
func infoNames(p *harness.Client, section string) (names []string) {
	for line := range strings.Lines(p.Do("INFO", section).Text) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			names = append(names, name)
		}
	}
	return names
}

// INFO persistence has Redis's fields in Redis's order, also while loading.
func TestInfoPersistenceFields(t *testing.T) {
	harness.Parallel(t)
	a, b := harness.StartVedette(t), harness.StartRedis(t)
	pa, pb := harness.Dial(t, a), harness.Dial(t, b)
	if x, y := infoNames(pa, "persistence"), infoNames(pb, "persistence"); fmt.Sprint(x) != fmt.Sprint(y) {
		t.Errorf("vedette %v\nredis   %v", x, y)
	}
	loading := func(p *harness.Process) (names []string) {
		c := harness.Dial(t, p)
		c.Do("DEBUG", "POPULATE", "5000", "key", "1000")
		c.Do("CONFIG", "SET", "rdbcompression", "no")
		c.Do("SAVE")
		p.Kill()
		p.Args = append(p.Args, "--key-load-delay", "3000", "--loading-process-events-interval-bytes", "1024")
		p.Start()
		harness.Eventually(t, func() error {
			conn, err := net.DialTimeout("tcp", p.Addr(), hang.Timeout)
			if err != nil {
				return err
			}
			defer conn.Close()
			c := harness.NewClient(t, conn)
			if c.Info("persistence", "loading") != "1" {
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
	harness.Parallel(t)
	var transcripts []string
	for _, start := range []func(*testing.T, ...string) *harness.Process{harness.StartVedette, harness.StartRedis} {
		s := start(t, "--save", "3600 1", "--dbfilename", "taken")
		if err := os.MkdirAll(filepath.Join(s.Dir, "taken", "full"), 0o755); err != nil {
			t.Fatal(err)
		}
		p := harness.Dial(t, s)
		var b strings.Builder
		do := func(line string) { fmt.Fprintf(&b, "%s: %q\n", line, p.Do(strings.Fields(line)...).Raw) }
		do("SET a 1")
		do("BGSAVE")
		harness.Eventually(t, func() error {
			if p.Info("persistence", "rdb_last_bgsave_status") != "err" {
				return fmt.Errorf("the save has not failed")
			}
			return nil
		})
		for _, line := range []string{"SET a 2", "PING", "GET a", "ECHO x", "MULTI", "GET a", "EXEC",
			"MULTI", "SET a 3", "GET a", "EXEC", "PUBLISH c m", "SAVE", "DEBUG RELOAD", "SHUTDOWN", "SHUTDOWN NOW",
			"SHUTDOWN SAVE", "SHUTDOWN ABORT", "FLUSHALL", "CONFIG SET stop-writes-on-bgsave-error no", "SET a 4", "PING", "GET a"} {
			do(line)
		}
		p.Send("SHUTDOWN", "FORCE")
		<-s.Done()
		fmt.Fprintf(&b, "exit status %d\n", s.State().ExitCode())
		transcripts = append(transcripts, b.String())
	}
	if transcripts[0] != transcripts[1] {
		t.Errorf("vedette:\n%s\nredis:\n%s", transcripts[0], transcripts[1])
	}
}
