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

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

func wantReason(t *testing.T, edit string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%q: got %v, want %q", edit, err, want)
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

func TestProxyStartCheckLogsIn(t *testing.T) {
	const denied = "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
	sentinel := func(replies ...string) string { return "127.0.0.1:" + scriptedServer(t, replies...) }
	for _, c := range []struct {
		sentinels          []string
		accepted, rejected bool
	}{
		{[]string{sentinel(denied)}, false, true},
		{[]string{sentinel(denied), sentinel("+OK\r\n", "+PONG\r\n")}, true, false},
		{[]string{sentinel("-ERR max number of clients reached\r\n")}, false, false},
	} {
		accepted, err := startcheck.Login{Sentinels: c.sentinels}.Try(t.Context(), admin.Access{Sentinels: c.sentinels, Sentinel: client.Options{Password: "hunter"}, Timeout: hang.Timeout}, "profile", false)
		if accepted != c.accepted || (err != nil) != c.rejected {
			t.Errorf("%+v: got %t, %v", c, accepted, err)
		}
	}
}
