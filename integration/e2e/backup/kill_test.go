package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// killRepeatedly times a command, and then kills it at random points of that time. It calls check after
// each run, and lets the last one finish.
func killRepeatedly(b backupTool, random *rand.Rand, check func(finished bool), command string, flags ...string) {
	b.t.Helper()
	began := time.Now()
	b.must(command, flags...)
	took := time.Since(began)
	check(true)
	for range 2 * *harness.BackupRounds {
		p := b.start(command, flags...)
		time.Sleep(time.Duration(random.Int64N(int64(took))))
		p.Kill()
		if p.State().ExitCode() > 0 {
			b.t.Fatalf("%s failed after a kill: %s", command, p.Out)
		}
		check(p.State().Success())
	}
	b.must(command, flags...)
	check(true)
}

// SIGKILL at any point leaves the archive intact, the deployment with its old or its new data, and no
// temporary files once the command has run again.
func TestLongBackupCommandsAreKilled(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	random := rand.New(rand.NewPCG(harness.Seed(t), 2))
	master := harness.StartVedette(t)
	c, b := harness.Dial(t, master), newBackupTool(t, "--server", master.Addr())
	c.Do("DEBUG", "POPULATE", "3000", "key", "2000")
	run := b.record()
	for range *harness.BackupRounds {
		stop := repeatInBackground(t, func() { _, _ = harness.Query(master, "INCR", "counter") })
		time.Sleep(time.Duration(random.Int64N(int64(1500 * time.Millisecond))))
		run.Kill()
		run = b.record()
		stop()
	}
	c.Do("INCR", "counter")
	b.mark(master.Addr())
	run.Kill()
	b.checkUnbroken()
	want := contentsOf(t, master.Addr())

	dir := t.TempDir()
	killRepeatedly(b.on(), random, func(finished bool) {
		if _, err := os.Stat(filepath.Join(dir, "dump.rdb")); err == nil || finished {
			p := harness.StartVedette(t, "--dir", dir)
			want.check(t, "--to-dir", contentsOf(t, p.Addr()))
			p.Kill()
			os.Remove(filepath.Join(dir, "dump.rdb"))
		}
	}, "restore", "--to-dir", dir)
	b.checkWorkDirEmpty()

	for _, flags := range [][]string{nil, {"--match", "*"}} {
		target := harness.StartVedette(t)
		old := dataContents{}
		killRepeatedly(b.on("--server", target.Addr()), random, func(finished bool) {
			awaitNoRestore(target)
			if got := contentsOf(t, target.Addr()); finished || !maps.Equal(got, old) {
				want.check(t, fmt.Sprint("restore ", flags), got)
			}
			harness.MustOK(t, target.Addr(), "FLUSHALL")
			harness.MustOK(t, target.Addr(), "SET", "counter", "old")
			old = contentsOf(t, target.Addr())
		}, "restore", flags...)
		b.checkWorkDirEmpty()
	}

	killRepeatedly(b, random, func(bool) { b.must("verify") }, "create")
	killRepeatedly(b, random, func(bool) { b.must("verify"); b.create() }, "prune", "--keep-last", "1")
	want.check(t, "at the end", b.restored(harness.Vedette))
	b.checkWorkDirEmpty()
}

// awaitNoRestore waits until p has executed everything that a killed restore had sent.
func awaitNoRestore(p *harness.Process) {
	harness.Eventually(p.T, func() error {
		r, err := harness.Query(p, "INFO")
		f := harness.InfoFields(r.Text)
		if state := f["vedette_restore_state"]; err != nil || f["connected_clients"] != "1" || state != "" {
			return fmt.Errorf("%s clients, state %q (%v)", f["connected_clients"], state, err)
		}
		return nil
	})
}

// A full work directory makes the commands fail with an error that names it, and damages nothing.
func TestBackupWithFullWorkDirectory(t *testing.T) {
	harness.Parallel(t)
	unshare := harness.Need(t, "unshare")
	if err := exec.Command(unshare, "-m", "mount", "-t", "tmpfs", "none", t.TempDir()).Run(); err != nil {
		skip.Unsupported(t, "not allowed to mount a file system in a namespace")
	}
	master := harness.StartVedette(t)
	c, b := harness.Dial(t, master), newBackupTool(t, "--server", master.Addr())
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	c.Do("SET", "noise", string(noise))
	b.create()
	c.Do("SET", "later", "write")
	want := contentsOf(t, master.Addr())
	for _, command := range []string{"create", "restore"} {
		args := []string{"-m", "sh", "-c", `mount -t tmpfs -o size=256k none "$0" && exec "$@"`, b.workDir, harness.Vedette}
		out, err := harness.Output(t, exec.Command(unshare, append(args, b.args(command)...)...), harness.WaitTimeout)
		if err == nil || !strings.Contains(out, "no space left") || !strings.Contains(out, b.workDir) || strings.Contains(out, "damaged") {
			t.Errorf("%s: %v\n%s", command, err, out)
		}
	}
	want.check(t, "the master", contentsOf(t, master.Addr()))
	b.must("verify")
	b.checkUnbroken()
}
