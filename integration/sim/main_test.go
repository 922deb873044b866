package sim

import (
	"os"
	"runtime/debug"
	"testing"
)

// TestMain speeds up the simulation. It makes garbage collection less frequent, since seeds allocate
// much and retain little, and puts files on tmpfs, since real disk latency is invisible in virtual
// time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	if dir, err := os.MkdirTemp("/dev/shm", "vedette-sim"); err == nil {
		defer os.RemoveAll(dir)
		os.Setenv("TMPDIR", dir)
	}
	m.Run()
}
