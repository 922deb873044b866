package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

func TestStartCheckNamesWhatIsUnusable(t *testing.T) {
	ca := testca.New(t)
	expired, key := ca.Issue("localhost", -time.Minute)
	// Permissions do not stop root, but nobody can open a symbolic link to itself.
	for _, c := range []struct {
		role           role
		conf, unusable string
		want           string
	}{
		{sentinelNode, "", "", ""},
		{sentinelNode, "", "vedette-sentinel-26379/raft.db", "raft.db"},
		{sentinelNode, "", "vedette-sentinel-26379/snapshots", "snapshots"},
		{sentinelNode, "bind 192.0.2.1", "", "does not have the address 192.0.2.1"},
		{dataServer, "bind 127.0.0.1 192.0.2.1", "", "does not have the address 192.0.2.1"},
		{dataServer, "bind 127.0.0.1 -192.0.2.1", "", ""},
		{dataServer, "port 0", "", "no port"},
		{dataServer, "port 0\nunixsocket " + filepath.Join(t.TempDir(), "s"), "", ""},
		{dataServer, "unixsocket " + filepath.Join(t.TempDir(), "gone", "s"), "", "gone"},
		{dataServer, "rename-command flushal x", "", "No such command"},
		{dataServer, "rename-command flushall x\nrename-command X y\nrename-command json.get ''\nrename-command proxy.tunnel ''", "", ""},
		{dataServer, "tls-port 1\ntls-auth-clients no\ntls-cert-file " + expired + "\ntls-key-file " + key, "", expired + " expired"},
	} {
		dir := t.TempDir()
		t.Chdir(dir)
		file := filepath.Join(dir, "conf")
		err := os.WriteFile(file, []byte("dir "+dir+"\n"+c.conf+"\n"), 0o600)
		if link := filepath.Join(dir, c.unusable); err == nil && c.unusable != "" {
			if err = os.MkdirAll(filepath.Dir(link), 0o700); err == nil {
				err = os.Symlink(link, link)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		err = checkStart(invocation{role: c.role, file: file}, nil)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %s: got %v, want %q", c.conf, c.unusable, err, c.want)
		}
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
		accepted, err := tryLogin(t.Context(), admin.Access{Sentinels: c.sentinels, Sentinel: client.Options{Password: "hunter"}, Timeout: time.Minute}, "PING")
		if accepted != c.accepted || (err != nil) != c.rejected {
			t.Errorf("%+v: got %t, %v", c, accepted, err)
		}
	}
}

func TestStartReasonHidesAPasswordInPlaceOfAMasterName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conf")
	if err := os.WriteFile(file, []byte("sentinel monitor m 127.0.0.1 6379 2\nsentinel auth-pass hunter2 m\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := checkStart(invocation{role: sentinelNode, file: file}, nil)
	if reason := startReason(err); strings.Contains(reason, "hunter2") || !strings.Contains(reason, "conf:2: No such master") {
		t.Error(reason)
	}
}
