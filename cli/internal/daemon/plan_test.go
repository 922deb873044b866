package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

func TestStartCheckNamesWhatIsUnusable(t *testing.T) {
	ca := testca.New(t)
	expired, key := ca.Issue("localhost", -time.Minute)
	// Permissions do not stop root, but nobody can open a symbolic link to itself.
	for _, c := range []struct {
		role           Role
		conf, unusable string
		want           string
	}{
		{Sentinel, "", "", ""},
		{Sentinel, "", "vedette-sentinel-26379/raft.db", "raft.db"},
		{Sentinel, "", "vedette-sentinel-26379/snapshots", "snapshots"},
		{Sentinel, "bind 192.0.2.1", "", "does not have the address 192.0.2.1"},
		{DataServer, "bind 127.0.0.1 192.0.2.1", "", "does not have the address 192.0.2.1"},
		{DataServer, "bind 127.0.0.1 -192.0.2.1", "", ""},
		{DataServer, "port 0", "", "no port"},
		{DataServer, "port 0\nunixsocket " + filepath.Join(t.TempDir(), "s"), "", ""},
		{DataServer, "unixsocket " + filepath.Join(t.TempDir(), "gone", "s"), "", "gone"},
		{DataServer, "rename-command flushal x", "", "No such command"},
		{DataServer, "rename-command flushall x\nrename-command X y\nrename-command json.get ''\nrename-command proxy.tunnel ''", "", ""},
		{DataServer, "tls-port 1\ntls-auth-clients no\ntls-cert-file " + expired + "\ntls-key-file " + key, "", expired + " expired"},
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
		err = CheckStart(Invocation{Role: c.role, File: file}, nil)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %s: got %v, want %q", c.conf, c.unusable, err, c.want)
		}
	}
}

func TestStartReasonHidesAPasswordInPlaceOfAMasterName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "conf")
	if err := os.WriteFile(file, []byte("sentinel monitor m 127.0.0.1 6379 2\nsentinel auth-pass hunter2 m\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := CheckStart(Invocation{Role: Sentinel, File: file}, nil)
	if reason := startcheck.Reason(err); strings.Contains(reason, "hunter2") || !strings.Contains(reason, "conf:2: No such master") {
		t.Error(reason)
	}
}
