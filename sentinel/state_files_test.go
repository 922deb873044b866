package sentinel

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestConfFileIsRestoredButEditsStay(t *testing.T) {
	const whole = "port 1\ndir /data\n"
	for found, want := range map[string]string{
		"": whole, "port 1\ndi": whole,
		"port 1\n": "port 1\n", "port 1\ndir /data": "port 1\ndir /data", "port 22\n": "port 22\n",
	} {
		c := confFile{path: filepath.Join(t.TempDir(), "sentinel.conf"), report: func(error) {}}
		if err := errors.Join(os.WriteFile(c.path, []byte(whole), 0o600), c.verify(), os.WriteFile(c.path, []byte(found), 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := c.verify(); (err != nil) != (found != want) {
			t.Errorf("%q: verify returned %v", found, err)
		}
		if c.rewrite(func() error { return syscall.ENOSPC }) == nil || c.verify() == nil {
			t.Errorf("%q: a failed rewrite is not reported", found)
		}
		err := errors.Join(c.rewrite(func() error { return nil }), c.verify())
		if got, _ := os.ReadFile(c.path); err != nil || string(got) != want {
			t.Errorf("%q became %q (%v)", found, got, err)
		}
	}
}
