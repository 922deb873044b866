package backup

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
	"github.com/vedette-ha/vedette/integration/internal/workload"
)

// The commands in docs/how-to/backup.md work as written.
func TestBackupPage(t *testing.T) {
	harness.Parallel(t)
	for _, program := range []string{"jq", "zstd", "age"} {
		harness.Need(t, program)
	}
	s := harness.StartSet(t, harness.Plain, harness.ServerLines("enable-debug-command yes"))
	page := backupPage{t, t.TempDir(), s.Sentinels[0].Addr()}
	root, run := page.root, page.run
	master := harness.Dial(t, s.Servers[0])
	workload.FillAllTypes(master)
	master.Do("MSET", "cart:1", "a", "cart:2", "b")
	want := master.Do("DEBUG", "DIGEST").Text
	wantData := func(step string, servers ...*harness.Process) {
		t.Helper()
		for _, p := range servers {
			if got := harness.Dial(t, p).Do("DEBUG", "DIGEST").Text; got != want {
				t.Fatalf("after %q, %s has the digest %s, want %s", step, p.Name, got, want)
			}
		}
	}
	names := append(s.PageNames("10.0.0"), root, "/var")
	record := func(name string, blocks ...string) {
		t.Helper()
		transcript.Record(t, name, run(transcript.Echo(strings.Join(blocks, ""))), names...)
	}
	record("backup-create", harness.CodeOf(t, "how-to/backup.md", "Taking a backup", "")...)
	master.Do("FLUSHALL")
	master.Do("MSET", "cart:1", "damaged", "cart:2", "damaged")
	record("restore-all", harness.CodeOf(t, "how-to/restore.md", "Restore", "")...)
	wantData("Restore", s.Servers...)
	run(harness.CodeOf(t, "how-to/restore.md", "Formats", "")...)
	run(harness.CodeOf(t, "how-to/restore.md", "Restoring for a new server", "")...)
	wantData("Restoring for a new server", harness.StartVedette(t, "--dir", root+"/lib/vedette-new", "--appendonly", "yes"))

	stop := page.start(harness.CodeOf(t, "how-to/backup.md", "Continuous backup", "text")[0])
	awaitListed := func(text string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if out := run("vedette backup list $BACKUPS"); !strings.Contains(out, text) {
				return fmt.Errorf("no %q in:\n%s", text, out)
			}
			return nil
		})
	}
	awaitListed("Restorable to any time")
	master.Do("SET", "cart:3", "only in the stream")
	want = master.Do("DEBUG", "DIGEST").Text
	master.Do("FLUSHALL")
	awaitListed("to undo")
	record("restore-list", "vedette backup list $BACKUPS\n")
	recovery := harness.CodeOf(t, "how-to/restore.md", "Point-in-time recovery", "")[0]
	record("restore-time", recovery, "vedette cli --master mymaster get cart:1\n")
	wantData("Point-in-time recovery", s.Servers...)
	master.Do("DEL", "cart:1", "cart:3")
	master.Do("SET", "cart:2", "overwritten")
	setBefore, _, _ := strings.Cut(recovery, "\n")
	run(setBefore+"\n", harness.CodeOf(t, "how-to/restore.md", "Restoring some keys", "")[0])
	wantData("Restoring some keys", s.Servers...)
	stop()

	// A separate location shows when this process has started.
	stop = page.start(strings.Replace(harness.CodeOf(t, "how-to/backup.md", "Retention", "text")[0], "$BACKUPS", "$BACKUPS-retained", 1))
	run("until vedette backup list $BACKUPS-retained | grep 'Restorable to any time'; do sleep 0.1; done")
	stop()

	run(harness.CodeOf(t, "how-to/backup.md", "Encryption", "")...)
	run(harness.CodeOf(t, "how-to/backup.md", "Recovering without Vedette", "")...)
	wantData("Recovering without Vedette", harness.StartVedette(t, "--dir", root))
}

// backupPage runs blocks of docs/how-to/backup.md in the directory root.
type backupPage struct {
	t              *testing.T
	root, sentinel string
}

func (p backupPage) shell(blocks ...string) *exec.Cmd {
	script := "set -eo pipefail\n" + harness.CodeOf(p.t, "how-to/backup.md", "", "")[0] + strings.Join(blocks, "")
	cmd := exec.Command("bash", "-c", strings.NewReplacer("127.0.0.1:26379", p.sentinel, "/var/", p.root+"/").Replace(script))
	cmd.Dir, cmd.Env = p.root, append(os.Environ(), "PATH="+filepath.Dir(harness.Vedette)+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (p backupPage) run(blocks ...string) string {
	p.t.Helper()
	out, err := harness.Output(p.t, p.shell(blocks...), harness.WaitTimeout)
	if err != nil {
		p.t.Fatalf("%v\n%s\n%s", err, blocks, out)
	}
	return out
}

// start runs a command in the background. stop requires it to exit cleanly on SIGTERM.
func (p backupPage) start(command string) (stop func()) {
	cmd := p.shell("exec " + command)
	harness.Must(p.t, cmd.Start())
	p.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return func() {
		if _ = cmd.Process.Signal(syscall.SIGTERM); cmd.Wait() != nil {
			p.t.Errorf("%s ended with %v", command, cmd.ProcessState)
		}
	}
}
