package host

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// local returns a host whose ssh gives the command to a shell on this machine, as sshd would.
func local(t *testing.T) *Host {
	dir := t.TempDir()
	for name, script := range map[string]string{"ssh": `[ "$1" = -G ] && exit; for last; do :; done; exec sh -c "$last"`, "sudo": `shift; exec "$@"`} {
		if err := os.WriteFile(dir+"/"+name, []byte("#!/bin/sh\n"+script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	pool := new(Pool)
	t.Cleanup(pool.Close)
	return pool.Host(Address{Destination: "unused"})
}

func TestArgumentsStayText(t *testing.T) {
	var got []string
	want := []string{"$(echo x)", "`echo x`", `it's "a" \b`, "", "-n", "*", "a; echo b", "input"}
	err := local(t).exec(t.Context(), strings.NewReader("input"), func(line string) { got = append(got, line) },
		script("run", append([]string{"sh", "-ec", `printf '%s\n' "$@"; cat; echo reason >&2; false; echo unreached`, "sh"}, want[:len(want)-1]...)...)...)
	if err == nil || err.Error() != "reason" || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

// A wait that runs no program must survive a restart of the jump host.
func TestDialReopensAConnectionThatHasEnded(t *testing.T) {
	h, router := local(t), new(Router)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	addr := listener.Addr().String()
	router.Add("127.0.0.1", h, false)
	router.noteDirect(false, addr)
	m, err := h.conn.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m.input.Close()
	<-m.done
	conn, err := router.Dial(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	redistest.Eventually(t, "a new ssh connection", func() bool { return h.conn.running() != nil })
}

func TestLockNamesItsHolderAndEndsWithIt(t *testing.T) {
	h, path := local(t), t.TempDir()+"/lock"
	hold := func(holder string, while func()) (held bool, err error) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err = h.Hold(ctx, path, holder, func() { held = true; while(); cancel() })
		return held, err
	}
	first, _ := hold("alice", func() {
		if held, err := hold("bob", func() {}); held || !errors.Is(err, LockedError{"alice"}) {
			t.Errorf("during the first lock: %v, %v", held, err)
		}
	})
	if second, err := hold("bob", func() {}); !first || !second {
		t.Errorf("locked: %v, then %v: %v", first, second, err)
	}
}

func TestFilesAreReadWholeOrNotAtAll(t *testing.T) {
	h, dir := local(t), t.TempDir()
	contents := "contents\nmissing\n\x00" + strings.Repeat("x", 1<<20)
	if err := errors.Join(os.Mkdir(dir+"/a b", 0o700), os.WriteFile(dir+"/a b/c", []byte(contents), 0o600), os.WriteFile(dir+"/.hidden", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for limit, want := range map[int64]string{0: contents, 3: "con"} {
		if got, err := h.ReadFile(t.Context(), dir+"/a b/c", limit); err != nil || string(got) != want {
			t.Errorf("with the limit %d: %d bytes, %v", limit, len(got), err)
		}
	}
	if _, err := h.ReadFile(t.Context(), dir+"/none", 0); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
	if sizes, err := h.List(t.Context(), dir); err != nil || len(sizes) != 1 || sizes["a b/c"] != int64(len(contents)) {
		t.Errorf("the listing: %v, %v", sizes, err)
	}
	out, err := h.start(t.Context(), nil, "sh", "-c", "echo part; echo broken >&2; exit 1")
	if err == nil {
		_, err = io.ReadAll(out)
	}
	if err == nil || err.Error() != "broken" {
		t.Errorf("a program that fails after some output: %v", err)
	}
}

func TestScriptsPassShellCheck(t *testing.T) {
	if _, err := exec.LookPath("shellcheck"); err != nil {
		skip.Missing(t, "shellcheck")
	}
	files, _ := scripts.ReadDir("scripts")
	for _, f := range files {
		if name := strings.TrimSuffix(f.Name(), ".sh"); name != "common" {
			check := exec.Command("shellcheck", "--shell=sh", "-")
			check.Stdin = strings.NewReader(script(name)[2])
			if out, err := check.CombinedOutput(); err != nil {
				t.Errorf("%s, after common.sh: %v\n%s", f.Name(), err, out)
			}
		}
	}
}
