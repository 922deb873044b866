package growth

import (
	"syscall"
	"time"
)

// ProcessTime returns the CPU time used by this process. It is unaffected by other processes and by
// synctest's fake clock.
func ProcessTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only on invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
