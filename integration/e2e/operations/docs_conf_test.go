package operations

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// A process starts with every conf block of the manual. It runs in an empty network namespace, so that
// the documented ports are free and the example addresses are unreachable.
func TestEveryConfBlockStarts(t *testing.T) {
	harness.Parallel(t)
	if err := exec.Command(harness.Need(t, "unshare"), "--net", harness.Need(t, "ip"), "link", "set", "lo", "up").Run(); err != nil {
		skip.Unsupported(t, "needs permission to create a network namespace")
	}
	blocks := 0
	err := filepath.WalkDir(harness.RepoPath("."), func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		text, err := os.ReadFile(page)
		for _, m := range confBlocks.FindAllStringSubmatch(string(text), -1) {
			blocks++
			t.Run(filepath.Base(page), func(t *testing.T) { startWithConf(t, m[1]) })
		}
		return err
	})
	if err != nil || blocks == 0 {
		t.Fatalf("found %d conf blocks: %v", blocks, err)
	}
}

var (
	confBlocks   = regexp.MustCompile("(?ms)^ *```conf\n(.*?)^ *```$")
	sentinelConf = regexp.MustCompile(`(?m)^ *sentinel |\+sentinel|sentinel\.conf`)
	absolutePath = regexp.MustCompile(` /\S+`)
)

// startWithConf waits until a process with the given lines notifies its service manager that it is ready.
func startWithConf(t *testing.T, block string) {
	dir, role := t.TempDir(), "server"
	text := "supervised systemd\n"
	if sentinelConf.MatchString(block) {
		if role = "sentinel"; !strings.Contains(block, "sentinel monitor ") {
			text += "sentinel monitor mymaster 127.0.0.1 6379 2\n"
		}
	}
	file := filepath.Join(dir, role+".conf")
	if err := os.WriteFile(file, []byte(text+withTestFiles(t, block)), 0o600); err != nil {
		t.Fatal(err)
	}
	manager, err := net.ListenPacket("unixgram", filepath.Join(dir, "n"))
	if err != nil {
		t.Fatal(err)
	}
	var out harness.LockedBuffer
	cmd := exec.Command("unshare", "--net", "sh", "-ec", `ip link set lo up; exec "$@"`, "sh", harness.Vedette, role, file)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &out
	cmd.Env = append(os.Environ(), fmt.Sprint("NOTIFY_SOCKET=", manager.LocalAddr()))
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error)
	go func() {
		err := cmd.Wait()
		manager.Close()
		exited <- err
	}()
	defer func() { _ = cmd.Process.Kill(); <-exited }()
	_ = manager.SetDeadline(time.Now().Add(hang.Timeout))
	for message := make([]byte, 1024); !strings.Contains(string(message), "READY=1"); {
		if _, _, err := manager.ReadFrom(message); err != nil {
			t.Fatalf("a %s does not start with\n%s\n%s", role, block, &out)
		}
	}
}

// withTestFiles replaces the paths of certificates, keys and password files with files that exist.
func withTestFiles(t *testing.T, block string) string {
	ca, secret := testca.New(t), filepath.Join(t.TempDir(), "secret")
	cert, key := ca.Issue("node", time.Hour)
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	return absolutePath.ReplaceAllStringFunc(block, func(path string) string {
		switch {
		case filepath.Base(path) == "ca.crt":
			return " " + ca.File
		case filepath.Ext(path) == ".crt":
			return " " + cert
		case filepath.Ext(path) == ".key":
			return " " + key
		}
		return " " + secret
	})
}
