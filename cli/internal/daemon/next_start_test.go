package daemon

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// TestMain lets the test binary stand in for the installed one, which is run as check-start ROLE FILE -.
func TestMain(m *testing.M) {
	if len(os.Args) < 4 || os.Args[1] != "check-start" {
		os.Exit(m.Run())
	}
	inv := Invocation{File: os.Args[3], Stdin: true}
	if os.Args[2] == Sentinel.String() {
		inv.Role = Sentinel
	}
	if err := CheckStart(inv, os.Stdin); err != nil {
		fmt.Println(startcheck.CannotStart + startcheck.Reason(err))
		os.Exit(1)
	}
}

// busyPort returns a loopback port that is in use until the test ends.
func busyPort(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return fmt.Sprint(ln.Addr().(*net.TCPAddr).Port)
}

// startChecked runs a server or sentinel with a relative dir and include. expect checks it after an edit.
func startChecked(t *testing.T, r Role, lines string) (p *process, port string, expect func(edit, want string)) {
	dir, port := t.TempDir(), fmt.Sprint(redistest.FreePort(t))
	text := "include *.inc\nbind 127.0.0.1\nport " + port + "\n" + lines + "\n"
	t.Chdir(dir)
	write := func(edit string) error {
		return os.WriteFile(filepath.Join(dir, "conf"), []byte(text+edit+"\n"), 0o600)
	}
	if err := cmp.Or(write(""), os.WriteFile("a.inc", []byte("dir data\n"), 0o600), os.MkdirAll("data/other", 0o700)); err != nil {
		t.Fatal(err)
	}
	p = &process{inv: Invocation{Role: r, File: "conf"}, env: Env{Args: []string{"vedette"}, Out: io.Discard, Err: os.Stderr}}
	check, done := p.startChecker(startcheck.FindBinary("")), make(chan int, 1)
	go func() { done <- p.run(t.Context()) }()
	t.Cleanup(func() { <-done })
	for ; !p.ready.Load(); time.Sleep(time.Millisecond) {
		if len(done) > 0 {
			t.Fatal("it did not start")
		}
	}
	return p, port, func(edit, want string) {
		t.Helper()
		err := cmp.Or(write(edit), check(t.Context()))
		for try := 0; err == nil && want != "" && try < 300; try++ { // a check that times out passes, and scans run in the background
			time.Sleep(100 * time.Millisecond)
			err = check(t.Context())
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", edit, err, want)
		}
	}
}

func TestServerComparesItsNextStartWithItsState(t *testing.T) {
	p, port, expect := startChecked(t, DataServer, "appendonly yes\nsave ''\nunixsocket s")
	expect("databases 1\ndir other", "") // it has no keys yet
	conn, err := client.Dial(t.Context(), "tcp", "127.0.0.1:"+port, client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, command := range [][]any{{"SELECT", 3}, {"SET", "k", "v"}} {
		if _, err := conn.Do(t.Context(), command...); err != nil {
			t.Fatal(err)
		}
	}
	expect("", "")
	expect("databases 4\nmaxmemory 1gb", "")
	expect("databases 3", "database 3 has keys")
	expect("dir other", "would be empty")
	expect("appendonly no\nsave 60 1", "would be empty")
	expect("appendonly no", "")
	expect(fmt.Sprint("http-port ", port, "\nport ", redistest.FreePort(t)), "")
	expect("port "+busyPort(t), "already in use")
	expect("include gone", "gone")

	recorder := signals.Of(&p.log.Logger)
	for _, gone := range []bool{false, true} {
		if p.checkUnixSocket(recorder); strings.Contains(fmt.Sprint(recorder.Notable()), info.SignalUnixSocket) != gone {
			t.Errorf("gone is %t: %v", gone, recorder.Notable())
		}
		_ = os.Remove("s")
	}
}

func TestReplicaTriesItsNextLogin(t *testing.T) {
	_, master, _ := startChecked(t, DataServer, "save ''\nuser default on >old >new ~* &* +@all\nshutdown-timeout 0")
	_, _, expect := startChecked(t, DataServer, "save ''\nmasterauth old\nreplicaof 127.0.0.1 "+master)
	expect("masterauth new\ndir other", "")
	expect("masterauth wrong", "rejects")
	expect("masterauth ''", "rejects")
	expect("masterauth later\nrequirepass later", "")
}

func TestSentinelChecksItsNextPortsAndScripts(t *testing.T) {
	_, _, expect := startChecked(t, Sentinel, "sentinel rewrite-config no")
	monitor := "dir " + t.TempDir() + "\nsentinel monitor m 127.0.0.1 " + busyPort(t) + " 1\n"
	expect(monitor, "")
	expect(monitor+"sentinel proxy-port m "+busyPort(t), "already in use")
	expect(monitor+"sentinel notification-script m gone", "non existing")
}

func TestServerScansItsDataFiles(t *testing.T) {
	_, _, expect := startChecked(t, DataServer, "save ''")
	// Only the scan reads beyond the header.
	if err := os.WriteFile("dump.rdb", []byte("REDIS0009garbage, and more garbage"), 0o600); err != nil {
		t.Fatal(err)
	}
	expect("", info.CorruptRDB)
}
