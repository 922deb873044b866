package growth

import (
	"syscall"
	"time"
)

// ProcessTime is the processor time that this process has used. Other programs do not count, and
// virtual time does not hide it.
func ProcessTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
