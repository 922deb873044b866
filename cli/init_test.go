package cli

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// initSite is a working directory for init and install. No process is started, so nothing listens on its
// hosts' ports.
type initSite struct {
	*testing.T
	ports []string
}

func newInitSite(t *testing.T) initSite {
	s, free := initSite{T: t}, child.NewPorts()
	t.Cleanup(free.Close)
	for _, flag := range []string{"--port", "--sentinel-port", "--proxy-port", "--dashboard-port"} {
		port, err := free.Free()
		if err != nil {
			t.Fatal(err)
		}
		s.ports = append(s.ports, flag, fmt.Sprint(port))
	}
	units := fscheck.Abs("../deploy/systemd")
	dir, err := os.MkdirTemp("", "site") // the path of t.TempDir can be too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Chdir(dir)
	if err := os.Symlink(units, "units"); err != nil {
		t.Fatal(err)
	}
	return s
}

// expect runs a command line, in which ~ stands for a space within an argument.
func (s initSite) expect(status int, line, want string) {
	s.Helper()
	args := []string{"vedette"}
	for word := range strings.FieldsSeq(strings.Replace(line, "PORTS", strings.Join(s.ports, " "), 1)) {
		args = append(args, strings.ReplaceAll(word, "~", " "))
	}
	var out bytes.Buffer
	if got := Run(s.Context(), args, Streams{In: strings.NewReader(""), Out: &out, Err: &out, Units: os.DirFS("units")}); got != status || !strings.Contains(out.String(), want) {
		s.Errorf("%s: status %d, want %d and %q:\n%s", line, got, status, want, &out)
	}
}

func (s initSite) read(path string) string {
	s.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		s.Fatal(err)
	}
	return string(text)
}

func (s initSite) write(path, text string) {
	s.Helper()
	_ = os.MkdirAll(filepath.Dir(path), 0o755) // WriteFile reports a failure
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.Fatal(err)
	}
}

const initThree = "init PORTS 127.0.3.1@a 127.0.3.2@b 127.0.3.3"

func TestInitRefusesBadInputAndWritesNothing(t *testing.T) {
	s := newInitSite(t)
	for line, want := range map[string]string{
		"init a b":                  "3 to 100 hosts",
		"init a b A":                "listed twice",
		"init a b c:6379":           "not a host name",
		"init a b c;reboot":         "not a host name",
		"init a b 10.0.0.256":       "not a host name",
		"init a b 0.0.0.0":          "cannot connect",
		"init a b c@":               "empty zone",
		"init a b c@x~y":            "may contain only",
		"init a b c --name a/b":     "may contain only",
		"init a b c --port 6380":    "ports must differ",
		"init a b c --valid-for 1h": "1 to 1825 days",
		"init a b c --server-setting maxmemory~lots":                 "maxmemory",
		"init a b c --server-setting requirepass-file~/f":            "manages it",
		"init a b c --sentinel-setting sentinel~no-such-directive~1": "sentinel.conf",
		"init --add d":             "no deployment.json",
		"init --add --renew d":     "usage",
		"init --update a":          "usage",
		"init --renew --dry-run":   "only to --update",
		"init --renew --port 7000": "only to a new deployment",
	} {
		s.expect(1, line, want)
	}
	if entries, _ := os.ReadDir("."); len(entries) != 1 {
		t.Errorf("files were written: %v", entries)
	}
}

func TestInitWarnsOfCertificatesThatAppleRejects(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree+" --valid-for 900d", "more than 825 days")
	s.expect(0, "init --renew --valid-for 825d", "more than 825 days")
}

func TestInitAgainKeepsSecrets(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "Created")
	key := s.read("vedette-deploy/tls/ca.key")
	s.expect(0, initThree, "nothing was changed")
	s.expect(1, initThree+" 127.0.3.4", "different deployment")
	s.expect(1, "init --remove 127.0.3.3", "3 to 100 hosts")
	s.expect(1, "init --replace 127.0.3.9", "not a host")
	s.expect(0, "init --add 127.0.3.4", "passwords were not checked")
	s.expect(1, "init --remove 127.0.3.4", "unreachable")
	s.expect(0, "init --renew", "valid for 730 days")
	if s.read("vedette-deploy/tls/ca.key") != key {
		t.Error("the CA key has changed")
	}
	s.write("other/file", "")
	s.expect(1, initThree+" --dir other", "not empty")
}

func TestInstallNeverOverwrites(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "Created")
	s.expect(0, initThree+" --dir other", "Created")
	const first = "install vedette-deploy/bundles/127.0.3.1.tar --root "
	s.expect(0, first+"h", "not started")
	if conf := s.read("h/var/lib/vedette/server.conf"); strings.Contains(conf, "replicaof") || !strings.Contains(conf, "availability-zone a\n") {
		t.Errorf("the initial master's configuration:\n%s", conf)
	}
	if unit := s.read("h/etc/systemd/system/vedette-server.service"); !strings.Contains(unit, "\nUser=vedette\n") || !strings.Contains(unit, "ExecStart="+fscheck.Abs("h/usr/local/bin/vedette")) {
		t.Errorf("the unit:\n%s", unit)
	}
	kept := []string{"h/var/lib/vedette/server.conf", "h/usr/local/bin/vedette", "h/etc/systemd/system/vedette-server.service", "h/etc/vedette/secrets/server-admin.password"}
	for _, path := range kept {
		s.write(path, "edited")
	}
	s.expect(0, first+"h", "Keeping")
	for _, path := range kept {
		if s.read(path) != "edited" {
			t.Errorf("%s was overwritten", path)
		}
	}
	s.expect(1, "install vedette-deploy/bundles/127.0.3.2.tar --root h", "this host is 127.0.3.1")
	s.expect(1, "install other/bundles/127.0.3.1.tar --root h", "another deployment")
	s.expect(1, "install vedette-deploy/profile --root h", "not a bundle")
	s.write("used/var/lib/vedette/dump.rdb", "")
	s.expect(1, first+"used", "dump.rdb")

	// The successor of the initial master does not start without knowing the current one.
	s.expect(0, "init --replace 127.0.3.1", "127.0.3.1.tar")
	s.expect(1, first+"new", "needs its sentinels")
	ln, err := net.Listen("tcp", "127.0.3.1:"+s.ports[1])
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	s.expect(1, first+"new", "is not available")
	if _, err := os.Stat("new"); err == nil {
		t.Error("a refused installation wrote files")
	}
}
