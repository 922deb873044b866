package cli

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// installedFiles lists the files below h with their modes and sizes.
func installedFiles() (list string) {
	_ = filepath.Walk("h", func(path string, stat fs.FileInfo, err error) error {
		if err == nil && !stat.IsDir() && !strings.HasSuffix(path, "bin/vedette") {
			list += fmt.Sprintln(path, stat.Mode(), stat.Size())
		}
		return err
	})
	return list
}

// Install, uninstall, install equals install, and only --purge deletes data.
func TestUninstall(t *testing.T) {
	s := newInitSite(t)
	s.expect(0, initThree, "Created")
	install := func() {
		s.expect(0, "install vedette-deploy/bundles/127.0.3.1.tar --root h", "not started")
		_ = os.Remove("h/usr/local/bin/vedette") // the test's binary, which install would run
		s.expect(0, installApplication+"--port 1025", "not started")
	}
	install()
	s.write("h/var/lib/vedette/dump.rdb", "data")
	s.write("h/etc/vedette/tls/own.crt", "")
	s.write("h/etc/systemd/system/vedette-proxy-own.service", "")
	installed := installedFiles()
	const uninstall = "uninstall --root h --yes "
	for options, want := range map[string]string{"--only=": "is empty", "--only server": "must be host", "--purge --keep-config": "cannot be combined", "--yes=false": "nothing was changed"} {
		s.expect(1, uninstall+options, want)
	}
	for options, want := range map[string]string{"--purge --dry-run": "DELETE THE DATA", "--purge --deployment other": "Nothing", "--name own": "Nothing", "--only backup": "Nothing"} {
		s.expect(0, uninstall+options, want)
	}
	if got := installedFiles(); got != installed {
		t.Fatalf("the files have changed:\n%s", got)
	}
	for _, tt := range []struct{ options, gone, kept string }{
		{"", ".pem", "server.conf"}, {"--keep-config", "mymaster.service", "proxy.pem"},
		{"--only host", "sentinel.service", "mymaster.service"}, {"--only proxy --purge", "mymaster", "server.service"},
	} {
		s.expect(0, uninstall+tt.options, "stop and remove")
		s.expect(0, uninstall+tt.options, "Nothing to uninstall")
		if got := installedFiles(); strings.Contains(got, tt.gone) || !strings.Contains(got, tt.kept) {
			t.Errorf("%+v leaves:\n%s", tt, got)
		}
		if install(); installedFiles() != installed {
			t.Fatalf("after %q, the installation is:\n%swant:\n%s", tt.options, installedFiles(), installed)
		}
	}

	manifest := s.read("h/etc/vedette/bundle.json")
	s.write("h/etc/vedette/bundle.json", "{")
	s.expect(1, uninstall+"--purge", "Nothing was changed")
	s.write("h/etc/vedette/bundle.json", manifest)
	_ = os.RemoveAll("h/etc/vedette-proxy") // as purging an earlier package did
	s.expect(0, uninstall+"--purge", "vedette-proxy-mymaster")
	if got := installedFiles(); strings.Count(got, "\n") != 2 || strings.Count(got, "own.") != 2 {
		t.Errorf("want only the operator's files:\n%s", got)
	}
	s.write("h/var/lib/vedette/dump.rdb", "of a manual installation")
	s.expect(0, uninstall+"--purge", "Nothing to uninstall")
}

// An earlier version's unit is ordered before the applications, unless the operator's edits may conflict with that.
func TestUpdateUnits(t *testing.T) {
	s := newInitSite(t)
	const path = "h/etc/systemd/system/vedette-proxy-m.service"
	const old = "# Written by vedette install.\n[Unit]\nAfter=network-online.target\nWants=network-online.target\n\n[Service]\n# mine\nExecStart=/usr/bin/vedette proxy\n"
	for dropIn, reordered := range map[string]bool{"": true, "[Unit]\nAfter=vpn.service\n": false, "[Service]\nExecStart=\nExecStart=vedette proxy --bind 10.0.0.9\n": false} {
		s.write(path, old)
		s.write(path+".d/own.conf", dropIn)
		s.expect(0, "install --update-units --root h", "")
		got := s.read(path)
		s.expect(0, "install --update-units --root h", "")
		if strings.Contains(got, "\nBefore=network.target\n") != reordered || !strings.Contains(got, "\nFileDescriptorStoreMax=") ||
			!strings.Contains(got, "# mine") || s.read(path) != got {
			t.Errorf("with the drop-in %q:\n%s", dropIn, s.read(path))
		}
	}
}
