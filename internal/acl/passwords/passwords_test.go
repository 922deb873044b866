package passwords

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "pass")
	for text, want := range map[string]string{
		"secret": "secret", "secret\n": "secret", " two words \n\n": "two words", "\x00\xff\r\n": "\x00\xff",
		"\xef\xbb\xbfsecret\r\n": "secret", "\xff\xfes\x00\xfc\x00\r\x00\n\x00": "sü", "two\nlines\t\n": "two\nlines",
		strings.Repeat("x", maxBytes) + "\n": strings.Repeat("x", maxBytes),
	} {
		write(t, path, text)
		if got, err := (Source{File: path}).Read(); got != want || err != nil {
			t.Errorf("%.20q: %.20q, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "\n", " \r\n", "\xef\xbb\xbf", strings.Repeat("x", maxBytes+1)} {
		write(t, path, text)
		if got, err := (Source{File: path}).Read(); err == nil {
			t.Errorf("%.20q was accepted as %.20q", text, got)
		}
	}
	write(t, path, "secret")
	for mode, open := range map[os.FileMode]bool{0o600: false, 0o640: false, 0o660: false, 0o644: true, 0o602: true} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		if _, err := (Source{File: path}).Read(); (err != nil && strings.Contains(err.Error(), "can read it")) != open {
			t.Errorf("mode %o: %v", mode, err)
		}
	}
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, pipe, "/dev/zero", filepath.Join(dir, "none")} {
		if _, err := (Source{File: path}).Read(); err == nil || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v", path, err)
		}
	}
	t.Setenv("VEDETTE_TEST_PASS", "from outside\n")
	if got, err := (Source{Env: "VEDETTE_TEST_PASS"}).Read(); got != "from outside" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := (Source{Env: "VEDETTE_TEST_NONE"}).Read(); err == nil {
		t.Error("an unset variable was accepted")
	}
}

// A world-readable password file is accepted on a read-only mount, as in containers.
func TestReadOnlyMount(t *testing.T) {
	if path := os.Getenv("VEDETTE_TEST_MOUNTED"); path != "" { // child process in the mount namespace
		if got, err := (Source{File: path}).Read(); got != "secret" || err != nil {
			t.Errorf("%q, %v", got, err)
		}
		return
	}
	path := filepath.Join(t.TempDir(), "pass")
	write(t, path, "secret\n")
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	mount := exec.Command("unshare", "-rm", "sh", "-c", `mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" || exit 77; exec "$1" -test.run '^TestReadOnlyMount$'`,
		path, os.Args[0])
	mount.Env = append(os.Environ(), "VEDETTE_TEST_MOUNTED="+path)
	out, err := mount.CombinedOutput()
	var ended *exec.ExitError
	if errors.As(err, &ended) && ended.ExitCode() == 1 && bytes.Contains(out, []byte("FAIL")) {
		t.Errorf("%s", out)
	} else if err != nil {
		skip.Unsupported(t, "cannot create a bind mount: ", err)
	}
}

// A changed password is reported once, and a temporarily missing or empty file is ignored. Passwords
// never appear in the log.
func TestWatch(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pass")
	var out bytes.Buffer
	log := zerolog.New(&out)
	var w Watcher
	w.Add("requirepass", Source{File: path}, "marker-one")
	w.Add("masterauth", Source{Env: "X"}, "x")
	poll := func(want string) {
		t.Helper()
		if got := w.Look(&log); len(got) > 1 || got["requirepass"] != want {
			t.Errorf("%v, want %q", got, want)
		}
	}
	poll("")
	poll("")
	if n := strings.Count(out.String(), "cannot be used"); n != 1 {
		t.Errorf("missing file logged %d times, want 1", n)
	}
	write(t, path, "marker-one\n")
	poll("")
	write(t, path, "")
	poll("")
	write(t, path, "marker-two\n")
	poll("marker-two")
	poll("")
	if strings.Contains(out.String(), "marker") {
		t.Errorf("the log has a password: %s", &out)
	}
	w.Add("requirepass", Source{}, "")
	write(t, path, "marker-three")
	poll("")
}
