package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// writeFiles takes pairs of a name and its contents.
func writeFiles(t *testing.T, dir string, pairs ...string) {
	t.Helper()
	for ; len(pairs) > 0; pairs = pairs[2:] {
		path := filepath.Join(dir, pairs[0])
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(pairs[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// describeTree lists the mode, size and modification time of everything in dir.
func describeTree(t *testing.T, dir string) (list string) {
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil {
			list += fmt.Sprintln(path, info.Mode(), info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// reallyStarts reports whether a process becomes ready, which is when it writes its PID file.
func reallyStarts(t *testing.T, role, dir string) (ready bool, log string) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var out strings.Builder
	cmd := program(t, "vedette", role, "conf", "--pidfile", "/dev/fd/3")
	cmd.Dir, cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = dir, []*os.File{w}, &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	n, _ := r.Read(make([]byte, 1))
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	return n > 0, out.String()
}

func TestCheckStartAgreesWithTheStart(t *testing.T) {
	const (
		both, aof, cluster = "server sentinel", "appendonly yes", "cluster-enabled yes\ncluster-port $BUS"
		manifest, listed   = "appendonlydir/appendonly.aof.manifest", "file appendonly.aof.1.base.rdb seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n"
		base, incr         = "appendonlydir/appendonly.aof.1.base.rdb", "appendonlydir/appendonly.aof.1.incr.aof"
		rdb, set           = "REDIS0009\xff\x00\x00\x00\x00\x00\x00\x00\x00", "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
		store              = "vedette-sentinel-$PORT"
	)
	// Each case has the roles, the directives, and pairs of a file and its contents.
	for i, c := range [][]string{
		{both, ""},
		{both, "include gone"},
		{both, "dir gone"},
		{both, "dir d\nlogfile l/log", "d/l/x", ""},
		{both, "logfile l", "l/x", ""},
		{both, "logfile conf/log"},
		{both, "port 0"},
		{both, "unixsocket s"},
		{both, "bind -192.0.2.1"},
		{both, "bind 192.0.2.1\nport 0\nunixsocket s"},
		{"sentinel", "sentinel monitor m 127.0.0.1 $BUS 1\nsentinel notification-script m gone"},
		{"server", aof, "appendonly.aof", "", manifest, "file appendonly.aof seq 1 type b\n"},
		{both, "unixsocket gone/s"},
		{both, "unixsocket conf"},
		{both, "unixsocket conf/s"},
		{both, "unixsocket " + strings.Repeat("s", 120)},
		{both, "requirepass-file gone"},
		{both, "aclfile users", "users", "garbage"},
		{both, "tls-port $BUS"},
		{both, "rename-command pong x"},
		{both, "rename-command client|list x"},
		{both, "rename-command flushall ''"},
		{both, "rename-command ping info"},
		{both, "rename-command ping ''\nrename-command ping ''"},
		{both, "rename-command ping x\nrename-command info ping"},
		{"sentinel", "sentinel cluster-secret-file secret", "secret", "short"},
		{"sentinel", "", store, ""},
		{"sentinel", "", store + "/raft.db", "garbage"},
		{"sentinel", "", store + "/raft.db/x", ""},
		{"sentinel", "", store + "/lock/x", ""},
		{"sentinel", "", store + "/snapshots", ""},
		{"server", "loadmodule gone.wasm", "vedette-data", "garbage", "dump.rdb.no-loss", "garbage"},
		{"server", "", "dump.rdb", rdb},
		{"server", "", "dump.rdb", ""},
		{"server", aof, "dump.rdb", "garbage"},
		{"server", aof, "appendonly.aof", "garbage"},
		{"server", aof, "appendonly.aof", set, "dump.rdb", "garbage"},
		{"server", aof, "appendonly.aof", set, manifest, "file appendonly.aof seq 1 type b\n"},
		{"server", aof, "appendonlydir", ""},
		{"server", aof, manifest, listed, base, rdb, incr, "", "dump.rdb", "garbage"},
		{"server", aof, manifest, listed, base, rdb, incr, set, "appendonlydir/appendonly.aof.lock/x", ""},
		{"server", aof, manifest, listed, incr, set},
		{"server", aof, manifest, listed, base, rdb},
		{"server", aof, manifest, "", base, rdb, incr, set},
		{"server", aof, base, rdb, incr, set},
		{"server", cluster, "nodes.conf", ""},
		{"server", cluster, "nodes.conf", "garbage\n"},
		{"server", cluster + "\ncluster-config-file gone/nodes.conf"},
		{"server", "cluster-enabled yes\nport 60000"},
		{"server", "cluster-enabled yes\ncluster-port $PORT"},
	} {
		for role := range strings.FieldsSeq(c[0]) {
			t.Run(fmt.Sprint(role, i), func(t *testing.T) {
				dir := t.TempDir()
				ports := strings.NewReplacer("$PORT", fmt.Sprint(redistest.FreePort(t)), "$BUS", fmt.Sprint(redistest.FreePort(t)))
				files := append([]string{"conf", "bind 127.0.0.1\nport $PORT\n" + c[1] + "\n"}, c[2:]...)
				for i := range files {
					files[i] = ports.Replace(files[i])
				}
				writeFiles(t, dir, files...)
				t.Chdir(dir)
				before := describeTree(t, dir)
				status, verdict, _ := run(t, "vedette", "check-start", role, "conf")
				if after := describeTree(t, dir); after != before {
					t.Errorf("%q: the check changed\n%sinto\n%s", c[1:], before, after)
				}
				if ready, log := reallyStarts(t, role, dir); ready != (status == 0) {
					t.Errorf("%q: %sbut ready is %t:\n%s", c[1:], verdict, ready, log)
				}
			})
		}
	}
}
