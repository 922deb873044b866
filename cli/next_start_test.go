package cli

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

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

func wantReason(t *testing.T, edit string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%q: got %v, want %q", edit, err, want)
	}
}

// startChecked runs a server or sentinel with a relative dir and include. expect checks it after an edit.
func startChecked(t *testing.T, r role, lines string) (p *process, port string, expect func(edit, want string)) {
	dir, port := t.TempDir(), fmt.Sprint(redistest.FreePort(t))
	text := "include *.inc\nbind 127.0.0.1\nport " + port + "\n" + lines + "\n"
	writeFiles(t, dir, "conf", text, "a.inc", "dir data\n", "data/other/x", "")
	t.Chdir(dir)
	t.Setenv(asMain, "1")
	p = &process{inv: invocation{role: r, file: "conf"}, args: []string{"vedette"}, std: Streams{Out: io.Discard, Err: io.Discard}}
	check, done := p.startChecker(findInstalledBinary("", Streams{Title: func(string) {}})), make(chan int)
	go func() { done <- p.run(t.Context()) }()
	t.Cleanup(func() { <-done })
	eventually(t, "it is ready", p.heartbeat.ready.Load)
	return p, port, func(edit, want string) {
		t.Helper()
		writeFiles(t, dir, "conf", text+edit+"\n")
		err := check(t.Context())
		if err == nil && want != "" { // a check that times out passes
			eventually(t, edit+" is reported", func() bool { err = check(t.Context()); return err != nil })
		}
		wantReason(t, edit, err, want)
	}
}

func TestServerComparesItsNextStartWithItsState(t *testing.T) {
	p, port, expect := startChecked(t, dataServer, "appendonly yes\nsave ''\nunixsocket s")
	expect("databases 1\ndir other", "") // it has no keys yet
	run(t, "vedette", "cli", "--profile", "none", "-p", port, "-n", "3", "set", "k", "v")
	expect("", "")
	expect("databases 4\nmaxmemory 1gb", "")
	expect("databases 3", "database 3 has keys")
	expect("dir other", "would be empty")
	expect("appendonly no\nsave 60 1", "would be empty")
	expect("appendonly no", "")
	expect(fmt.Sprint("http-port ", port, "\nport ", redistest.FreePort(t)), "")
	expect("port "+scriptedServer(t), "already in use")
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
	_, master, _ := startChecked(t, dataServer, "save ''\nuser default on >old >new ~* &* +@all\nshutdown-timeout 0")
	_, _, expect := startChecked(t, dataServer, "save ''\nmasterauth old\nreplicaof 127.0.0.1 "+master)
	expect("masterauth new\ndir other", "")
	expect("masterauth wrong", "rejects")
	expect("masterauth ''", "rejects")
	expect("masterauth later\nrequirepass later", "")
}

func TestSentinelChecksItsNextPortsAndScripts(t *testing.T) {
	_, _, expect := startChecked(t, sentinelNode, "sentinel rewrite-config no")
	monitor := "dir " + t.TempDir() + "\nsentinel monitor m 127.0.0.1 " + scriptedServer(t) + " 1\n"
	expect(monitor, "")
	expect(monitor+"sentinel proxy-port m "+scriptedServer(t), "already in use")
	expect(monitor+"sentinel notification-script m gone", "non existing")
}

func TestTruncationDiffersFromAnEdit(t *testing.T) {
	const intact = "port 7000\nhz 100\n"
	for text, want := range map[string]bool{"": true, "port 70": true, "port 7000": false, "port 7000\n": false, "port 7000\nhz 10": false, intact: false, "hz 1": false} {
		if isTruncated([]byte(text), []byte(intact)) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}

func TestServicesCheckTheirProfileAndKeys(t *testing.T) {
	const key = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"
	const backup, pong = "backup run --encrypt-to key", "+PONG\r\n"
	for _, c := range []struct{ command, file, text, reply, want string }{
		{"proxy", "profile", "sentinel $UP\nmaster m", pong, ""},
		{"proxy", "profile", "sentinel $UP\nmaster n", "*0\r\n", ""},
		{"proxy", "profile", "sentinel $UP\nmaster n", "-ERR No such master with that name\r\n", "does not know the master n"},
		{"proxy", "profile", "sentinel $UP", pong, "--master is required"},
		{"proxy", "profile", "sentinel $DOWN\nmaster m", pong, "none of the sentinels"},
		{"proxy", "profile", "sentinel $DOWN\nmaster m", "-ERR max number of clients reached\r\n", ""},
		{"proxy --migrate-to target", "target", "master m", pong, "lists no sentinels"},
		{backup, "key", key, pong, ""},
		{backup, "key", key[:20], pong, "--encrypt-to key"},
		{backup, "profile", "sentinel $UP\npassword-file gone", pong, "gone"},
		{backup, "profile", "sentinel $UP", "-NOAUTH Authentication required.\r\n", "cannot log in"},
	} {
		t.Chdir(t.TempDir())
		addrs := strings.NewReplacer("$UP", net.JoinHostPort("127.0.0.1", scriptedServer(t, c.reply)), "$DOWN", fmt.Sprint("127.0.0.1:", redistest.FreePort(t)))
		writeFiles(t, ".", "key", key, "profile", addrs.Replace("sentinel $UP\nmaster m\n"))
		wantReason(t, c.text, withContext(t, c.command+" --profile profile --timeout 1m", func(ctx *cli.Context) error {
			settings, err := deploymentSettings(ctx)
			if err != nil {
				t.Fatal(err)
			}
			check := proxyStartChecker(settings)
			if c.command == backup {
				check = backupStartChecker(settings, "store")
			}
			writeFiles(t, ".", c.file, addrs.Replace(c.text)+"\n")
			if err := os.Chtimes(c.file, time.Time{}, time.Now().Add(time.Hour)); err != nil { // file times are coarse
				t.Fatal(err)
			}
			return check(t.Context())
		}), c.want)
	}
}

// Kubernetes updates a mounted Secret by moving a link, and deletes the previous directory.
func TestServicesFollowTheLinkToTheirProfileAgain(t *testing.T) {
	t.Chdir(t.TempDir())
	text := "master m\nsentinel 127.0.0.1:" + scriptedServer(t, "+PONG\r\n")
	writeFiles(t, ".", "old/profile", text, "new/profile", text)
	if err := os.Symlink("old", "data"); err != nil {
		t.Fatal(err)
	}
	wantReason(t, "a moved link", withContext(t, "proxy --profile data/profile", func(ctx *cli.Context) error {
		settings, err := deploymentSettings(ctx)
		if err := cmp.Or(err, os.Remove("data"), os.Symlink("new", "data"), os.RemoveAll("old")); err != nil {
			return err
		}
		return proxyStartChecker(settings)(t.Context())
	}), "")
}

func TestBackupLeavesItsExitReason(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(exits.DirVariable, dir)
	location := filepath.Join(dir, "store")
	for range 2 {
		Run(t.Context(), []string{"vedette", "backup", "run", location + "/", "--encrypt-to", filepath.Join(dir, "gone")},
			Streams{Out: io.Discard, Err: io.Discard, Title: func(string) {}})
	}
	if e := exits.ReadBackup(dir, location); e == nil || e.Failures != 2 || !e.Starting || !strings.Contains(e.Reason, "--encrypt-to") {
		t.Errorf("%+v", e)
	}
}
