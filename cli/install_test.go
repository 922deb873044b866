package cli

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

const installApplication = "install vedette-deploy/bundles/application.tar --root h "

func TestInstallApplicationBundle(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "APPLICATION-HOST vedette install - < vedette-deploy/bundles/application.tar")
	port := s.ports[1]
	s.expect(0, installApplication+"--port "+port, "--port "+port+" --unixsocket "+fscheck.Abs("h/var/lib/vedette-proxy/mymaster.sock"))
	const unitPath = "h/etc/systemd/system/vedette-proxy-mymaster.service"
	unit := s.read(unitPath)
	if !strings.Contains(unit, "\nUser=vedette-local-proxy\n") || !strings.Contains(unit, "\nProtectSystem=strict\n") || strings.Contains(unit, "EnvironmentFile") {
		t.Errorf("the unit:\n%s", unit)
	}
	if analyze, installed := skip.OptionalProgram(t, "systemd-analyze"); installed {
		if out, err := exec.Command(analyze, "verify", "--man=no", fscheck.Abs(unitPath)).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("systemd-analyze: %v\n%s", err, out)
		}
	}
	_ = filepath.Walk("h/etc/vedette-proxy/mymaster", func(path string, stat fs.FileInfo, err error) error {
		if err != nil || stat.Mode()&0o027 != 0 {
			t.Errorf("%s is open to other users, or the proxy can change it (%v)", path, err)
		}
		return nil
	})

	// A renewal needs no options, and keeps the operator's unit and a password that may be the working one.
	const certPath, passwordPath = "h/etc/vedette-proxy/mymaster/tls/proxy.pem", "h/etc/vedette-proxy/mymaster/secrets/sentinel-local-proxy.password"
	cert := s.read(certPath)
	s.write("old.tar", s.read("vedette-deploy/bundles/application.tar"))
	s.write(unitPath, unit+"# edited\n")
	s.write(passwordPath, "rotated")
	s.expect(0, "init --renew", "application.tar")
	s.expect(0, installApplication, "--port "+port)
	if s.read(certPath) == cert || s.read(unitPath) == unit || s.read(passwordPath) != "rotated" {
		t.Error("the certificate was kept, or the unit or the password replaced")
	}
	s.expect(1, "install old.tar --root h", "older than the installed")
	s.expect(1, installApplication+"--port "+s.ports[3], "installed with port "+port)
	s.expect(1, installApplication+"--name second", "already installed, with the name mymaster")
	s.expect(1, installApplication+"--wait 3s --start-command true", "gave up waiting for the proxy")
}

func TestInstallProxiesOfTwoDeployments(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "Created")
	s.expect(0, initThree+" --dir other", "Created")
	s.expect(0, installApplication+"--port "+s.ports[1], "not started")
	s.write("h/usr/local/bin/vedette", "") // not the test's binary, which install would run
	const second = "install other/bundles/application.tar --root h "
	s.expect(1, second, "belongs to another deployment")
	s.expect(1, second+"--name queue --port "+s.ports[1], "belongs to the proxy mymaster")
	s.expect(1, second+"--name queue --port "+s.ports[3], "upgrade it first")
	if err := os.Remove("h/usr/local/bin/vedette"); err != nil {
		t.Fatal(err)
	}
	s.expect(0, second+"--name queue --port "+s.ports[3], "queue.sock")
	s.expect(0, second, "--port "+s.ports[3]+" --unixsocket "+fscheck.Abs("h/var/lib/vedette-proxy/queue.sock"))
}

func TestInstallApplicationRefusesAndWritesNothing(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "Created")
	s.expect(0, "install vedette-deploy/bundles/127.0.3.1.tar --root h", "not started")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	s.write("h/etc/systemd/system/vedette-proxy-own.service", "")
	for options, want := range map[string]string{
		"--port " + s.ports[1]:                               "data server or sentinel; choose another for the proxy with --port",
		fmt.Sprint("--port ", ln.Addr().(*net.TCPAddr).Port): "belongs to another process",
		"--port 80":                         "between 1024 and 65535",
		"--name ../x":                       "may contain only",
		"--name own":                        "did not create it",
		"--name " + strings.Repeat("x", 63): "too long",
		"--nat":                             "does not apply",
		"--start-command {unit}":            "unknown placeholder",
	} {
		s.expect(1, installApplication+options, want)
	}
	s.expect(1, "install vedette-deploy/bundles/127.0.3.1.tar --root h --port 7000", "only to the application bundle")
	if _, err := os.Stat("h/etc/vedette-proxy"); err == nil {
		t.Error("a refused installation wrote files")
	}
}
