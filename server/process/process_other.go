//go:build !linux

package process

import "syscall"

// rusageThread stands for the thread's usage where the system tells only the process's.
const rusageThread = syscall.RUSAGE_SELF

// Resident is the process's resident set; 0: the system does not say.
func Resident() int64 { return 0 }

// Installed is the machine's memory; 0: the system does not say.
func Installed() int64 { return 0 }
