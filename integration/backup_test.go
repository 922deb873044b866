package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// The commands in docs/backup.md work as written.
func TestBackupPage(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"jq", "zstd", "age"} {
		need(t, program)
	}
	s := newSetWith(t, "enable-debug-command yes\n", vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	page := backupPage{t, t.TempDir(), s.sentinels[0].Addr()}
	root, shell, run := page.root, page.shell, page.run
	master := dial(t, s.data[0])
	fillAllTypes(master)
	master.do("MSET", "cart:1", "a", "cart:2", "b")
	want := master.do("DEBUG", "DIGEST").text
	wantData := func(step string, servers ...*process) {
		t.Helper()
		for _, p := range servers {
			if got := dial(t, p).do("DEBUG", "DIGEST").text; got != want {
				t.Fatalf("after %q, %s has the digest %s, want %s", step, p.name, got, want)
			}
		}
	}
	run(codeOf(t, "backup.md", "Taking a backup", "")...)
	master.do("FLUSHALL")
	run(codeOf(t, "restore.md", "Restore", "")...)
	wantData("Restore", s.data...)
	run(codeOf(t, "restore.md", "Formats", "")...)
	run(codeOf(t, "restore.md", "Restoring for a new server", "")...)
	wantData("Restoring for a new server", startVedette(t, "--dir", root+"/lib/vedette-new", "--appendonly", "yes"))

	continuous := shell("exec " + codeOf(t, "backup.md", "Continuous backup", "text")[0])
	if err := continuous.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = continuous.Process.Kill() })
	awaitListed := func(text string) {
		t.Helper()
		eventually(t, func() error {
			if out := run("vedette backup list $BACKUPS"); !strings.Contains(out, text) {
				return fmt.Errorf("no %q in:\n%s", text, out)
			}
			return nil
		})
	}
	awaitListed("Restorable to any time")
	master.do("SET", "cart:3", "only in the stream")
	want = master.do("DEBUG", "DIGEST").text
	master.do("FLUSHALL")
	awaitListed("to undo")
	recovery := codeOf(t, "restore.md", "Point-in-time recovery", "")[0]
	run(recovery)
	wantData("Point-in-time recovery", s.data...)
	master.do("DEL", "cart:1", "cart:3")
	master.do("SET", "cart:2", "overwritten")
	setBefore, _, _ := strings.Cut(recovery, "\n")
	run(setBefore+"\n", codeOf(t, "restore.md", "Restoring some keys", "")[0])
	wantData("Restoring some keys", s.data...)
	if _ = continuous.Process.Signal(syscall.SIGTERM); continuous.Wait() != nil {
		t.Errorf("backup run ended with %v", continuous.ProcessState)
	}

	run(codeOf(t, "backup.md", "Encryption", "")...)
	run(codeOf(t, "backup.md", "Recovering without Vedette", "")...)
	wantData("Recovering without Vedette", startVedette(t, "--dir", root))
}

// backupPage runs blocks of docs/backup.md in the directory root.
type backupPage struct {
	t              *testing.T
	root, sentinel string
}

func (p backupPage) shell(blocks ...string) *exec.Cmd {
	script := "set -eo pipefail\n" + codeOf(p.t, "backup.md", "", "")[0] + strings.Join(blocks, "")
	cmd := exec.Command("bash", "-c", strings.NewReplacer("127.0.0.1:26379", p.sentinel, "/var/", p.root+"/").Replace(script))
	cmd.Dir, cmd.Env = p.root, append(os.Environ(), "PATH="+filepath.Dir(vedette)+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (p backupPage) run(blocks ...string) string {
	p.t.Helper()
	out, err := output(p.t, p.shell(blocks...), waitTimeout)
	if err != nil {
		p.t.Fatalf("%v\n%s\n%s", err, blocks, out)
	}
	return out
}
