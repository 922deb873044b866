package process

import (
	"os"
	"strconv"
	"strings"
	"syscall"
)

// rusageThread asks getrusage for the calling thread.
const rusageThread = syscall.RUSAGE_THREAD

// Resident returns the process's RSS in bytes, or 0 if it is unavailable.
func Resident() int64 {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	if f := strings.Fields(string(b)); len(f) > 1 {
		pages, _ := strconv.ParseInt(f[1], 10, 64)
		return pages * int64(os.Getpagesize())
	}
	return 0
}

// Installed returns the host's total RAM in bytes, or 0 if it is unavailable.
func Installed() int64 {
	var info syscall.Sysinfo_t
	if syscall.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
