package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

// debugConf lets [contentsOf] read a server.
const debugConf = "enable-debug-command yes"

// backupTool runs `vedette backup` and `vedette restore` on one location.
type backupTool struct {
	t        *testing.T
	location string
	dir      string   // holds the location's objects as files
	workDir  string   // also the working directory
	source   []string // flags that select the deployment
	env      []string
}

func newBackupTool(t *testing.T, source ...string) backupTool {
	dir := filepath.Join(t.TempDir(), "backups")
	return backupTool{t: t, location: dir, dir: dir, workDir: t.TempDir(), source: source}
}

// on returns a tool for the same location and another deployment.
func (b backupTool) on(source ...string) backupTool {
	b.source = source
	return b
}

// args returns the arguments of "restore" or of a subcommand of `vedette backup`.
func (b backupTool) args(command string, flags ...string) []string {
	args := []string{"backup", command, b.location}
	switch command {
	case "restore":
		args = slices.Concat(args[1:], []string{"--yes", "--work-dir", b.workDir, "--rescue-dir", b.t.TempDir()}, b.source)
	case "create", "run":
		args = slices.Concat(args, []string{"--work-dir", b.workDir}, b.source)
	}
	return append(args, flags...)
}

func (b backupTool) command(command string, flags ...string) *exec.Cmd {
	cmd := exec.Command(harness.Vedette, b.args(command, flags...)...)
	cmd.Dir, cmd.Env = b.workDir, append(os.Environ(), b.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// must runs a command that has to succeed, and returns its output.
func (b backupTool) must(command string, flags ...string) string {
	b.t.Helper()
	out, err := harness.Output(b.t, b.command(command, flags...), harness.WaitTimeout)
	if err != nil {
		b.t.Fatalf("%s %q: %v\n%s", command, flags, err, out)
	}
	return out
}

// fails runs a command that has to exit with 1 and an error that matches the regular expression want.
func (b backupTool) fails(want, command string, flags ...string) {
	b.t.Helper()
	cmd := b.command(command, flags...)
	out, err := harness.Output(b.t, cmd, harness.WaitTimeout)
	if cmd.ProcessState.ExitCode() != 1 || !regexp.MustCompile(want).MatchString(out) {
		b.t.Errorf("%s %q: %v, want status 1 and %q in\n%s", command, flags, err, want, out)
	}
}

// decode runs a command with --json.
func (b backupTool) decode(result any, command string, flags ...string) {
	b.t.Helper()
	out, err := b.command(command, append(flags, "--json")...).Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		out = append(out, exit.Stderr...)
	} else if err == nil {
		err = json.Unmarshal(out, result)
	}
	if err != nil {
		b.t.Fatalf("%s %q: %v\n%s", command, flags, err, out)
	}
}

// create takes a backup and returns its ID.
func (b backupTool) create(flags ...string) string {
	b.t.Helper()
	var manifest struct{ ID string }
	b.decode(&manifest, "create", flags...)
	return manifest.ID
}

// backupListing is the output of `vedette backup list --json`.
type backupListing struct {
	Backups []struct{ ID string }
	Ranges  []struct{ From, To time.Time }
	Gaps    []struct{ Reason string }
	Flushes []struct {
		Before         string
		LastRestorable string `json:"last_restorable"`
	}
}

func (b backupTool) list() (l backupListing) {
	b.t.Helper()
	b.decode(&l, "list")
	return l
}

// start starts a command in the background.
func (b backupTool) start(command string, flags ...string) *harness.Process {
	b.t.Helper()
	p := &harness.Process{T: b.t, Name: command, Process: child.Process{Program: harness.Vedette, Args: b.args(command, flags...), Env: b.env, Dir: b.workDir}}
	p.Launch()
	return p
}

// record starts `backup run`, and waits until the present is restorable.
func (b backupTool) record(flags ...string) *harness.Process {
	b.t.Helper()
	began := time.Now()
	p := b.start("run", flags...)
	awaitOutput(p, "Recording the replication stream")
	b.awaitRestorable(began)
	return p
}

func awaitOutput(p *harness.Process, text string) {
	p.T.Helper()
	harness.Eventually(p.T, func() error {
		exited := p.HasExited()
		if strings.Contains(p.Out.String(), text) {
			return nil
		}
		if exited {
			p.T.Fatalf("%s exited without printing %q", p.Name, text)
		}
		return fmt.Errorf("%s has not printed %q", p.Name, text)
	})
}

// awaitRestorable waits until a time from t on is restorable, and returns it for --at.
func (b backupTool) awaitRestorable(t time.Time) (at string) {
	b.t.Helper()
	harness.Eventually(b.t, func() error {
		l := b.list()
		if n := len(l.Ranges); n > 0 && !l.Ranges[n-1].To.Before(t) {
			at = l.Ranges[n-1].To.Format(time.RFC3339Nano)
			return nil
		}
		time.Sleep(150 * time.Millisecond) // each attempt starts a process
		return fmt.Errorf("%v is not restorable: %+v", t, l)
	})
	return at
}

// mark waits until everything that the masters have executed is restorable, and returns that time.
func (b backupTool) mark(masters ...string) (at string) {
	b.t.Helper()
	latest, positions := time.Now(), map[string]int64{}
	for _, addr := range masters {
		positions[harness.ReplicationField(addr, "master_replid")], _ = strconv.ParseInt(harness.ReplicationField(addr, "master_repl_offset"), 10, 64)
	}
	for id, offset := range positions {
		harness.Eventually(b.t, func() error {
			names, _ := filepath.Glob(filepath.Join(b.dir, "stream", "*.segment"))
			for _, name := range slices.Backward(names) {
				var header struct {
					Manifest struct {
						End int64
						To  time.Time
					}
				}
				text, _ := os.ReadFile(name) // it may have been merged
				line, _, _ := bytes.Cut(text, []byte("\n"))
				if bytes.Contains(line, []byte(id)) && json.Unmarshal(line, &header) == nil && header.Manifest.End >= offset {
					if header.Manifest.To.After(latest) {
						latest = header.Manifest.To
					}
					return nil
				}
			}
			return fmt.Errorf("no segment of %s reaches offset %d", id, offset)
		})
	}
	return b.awaitRestorable(latest)
}

// checkUnbroken checks that one backup and the stream make every time since the start restorable.
func (b backupTool) checkUnbroken() {
	b.t.Helper()
	// A pause of the stream may end a range on a busy host, but never needs another backup.
	if l := b.list(); len(l.Backups) != 1 || slices.ContainsFunc(l.Gaps, func(g struct{ Reason string }) bool {
		return g.Reason != "the stream was not being received"
	}) {
		b.t.Errorf("want one backup and no gap: %+v", l)
	}
}

// restored restores into a directory, and returns what a server of the given program loads from it.
func (b backupTool) restored(program string, flags ...string) dataContents {
	b.t.Helper()
	appendOnly := "no"
	if slices.Contains(flags, "--aof") {
		appendOnly = "yes"
	}
	dir := b.t.TempDir()
	b.on().must("restore", append(flags, "--to-dir", dir)...)
	p := harness.StartServer(b.t, program, "--appendonly", appendOnly, "--dir", dir)
	defer p.Kill()
	return contentsOf(b.t, p.Addr())
}

// checkWorkDirEmpty checks that the commands have left no temporary files.
func (b backupTool) checkWorkDirEmpty() {
	b.t.Helper()
	left, err := os.ReadDir(b.workDir)
	left = slices.DeleteFunc(left, func(e os.DirEntry) bool { // a kill between creating a file and unlinking it
		info, err := e.Info()
		return err == nil && info.Mode().IsRegular() && info.Size() == 0
	})
	if err != nil || len(left) > 0 {
		b.t.Errorf("the work directory holds %v (%v)", left, err)
	}
}

// dataContents maps "database key" to the digest of the value and the expiration time.
type dataContents map[string]string

// contentsOf returns the keys of all the servers, and fails the test if two have the same one.
func contentsOf(t *testing.T, addrs ...string) dataContents {
	t.Helper()
	all := dataContents{}
	for _, addr := range addrs {
		c := harness.Dial(t, harness.At(addr))
		for name := range harness.InfoFields(c.Do("INFO", "keyspace").Text) {
			db := strings.TrimPrefix(name, "db")
			c.Do("SELECT", db)
			for keys := range slices.Chunk(c.Do("KEYS", "*").Strings(), 500) {
				digests := c.Do(append([]string{"DEBUG", "DIGEST-VALUE"}, keys...)...)
				for _, key := range keys {
					c.Send("PEXPIRETIME", key)
				}
				for i, key := range keys {
					expiry, err := c.Read()
					if err != nil || expiry.Kind != ':' || len(digests.Elems) != len(keys) || all[db+" "+key] != "" {
						t.Fatalf("%s: key %q is unreadable or on two servers: %v %q %.100q", addr, key, err, expiry.Raw, digests.Raw)
					}
					all[db+" "+key] = digests.Elems[i].Text + " " + expiry.Text
				}
			}
		}
		c.Conn.Close()
	}
	return all
}

// check fails the test unless got equals want, which must not be empty.
func (want dataContents) check(t *testing.T, what string, got dataContents) {
	t.Helper()
	if len(want) > 0 && maps.Equal(got, want) {
		return
	}
	var differences []string
	both := maps.Clone(want)
	maps.Copy(both, got)
	for key := range both {
		if got[key] != want[key] && len(differences) < 5 {
			differences = append(differences, fmt.Sprintf("%q is %q, want %q", key, got[key], want[key]))
		}
	}
	t.Fatalf("%s: %d keys, want %d:\n%s", what, len(got), len(want), strings.Join(differences, "\n"))
}
