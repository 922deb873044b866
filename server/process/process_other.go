//go:build !linux

package process

import "syscall"

// rusageThread falls back to the whole process on platforms without per-thread usage.
const rusageThread = syscall.RUSAGE_SELF

// Resident returns 0: the RSS is not available on this platform.
func Resident() int64 { return 0 }

// Installed returns 0: the host's total RAM is not available on this platform.
func Installed() int64 { return 0 }
