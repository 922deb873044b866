package conf

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// enforceFileModes makes file modes apply to the test's goroutine, even if it runs as root.
func enforceFileModes(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // capabilities belong to a thread
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var before [2]unix.CapUserData
	if err := unix.Capget(&header, &before[0]); err != nil {
		t.Fatal(err)
	}
	set := func(capabilities [2]unix.CapUserData) {
		if err := unix.Capset(&header, &capabilities[0]); err != nil {
			t.Fatal(err)
		}
	}
	reduced := before
	reduced[0].Effective &^= 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH
	set(reduced)
	t.Cleanup(func() {
		set(before)
		runtime.UnlockOSThread()
	})
}
