//go:build linux

package sandbox

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestDiskLosesUnsyncedDataAndFills(t *testing.T) {
	d, err := NewDisk(filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		skip.Unsupported(t, err)
	}
	defer func() {
		if err := d.Close(false); err != nil {
			t.Error(err)
		}
	}()
	write := func(name string) error { return os.WriteFile(filepath.Join(d.Dir, name), []byte("text"), 0o600) }
	if err := errors.Join(write("synced"), d.Sync(), write("cached"), d.CutPower(), d.Fill()); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"synced": "text", "cached": ""} {
		if got, _ := os.ReadFile(filepath.Join(d.Dir, name)); string(got) != want {
			t.Errorf("%s contains %q", name, got)
		}
	}
	if err := write("more"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a write to the full disk returned %v", err)
	}
	if err := errors.Join(d.Free(), write("more")); err != nil {
		t.Error(err)
	}
}
