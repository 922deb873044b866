package bulkio

import (
	"os"

	"golang.org/x/sys/unix"
)

// isLastReference reports whether f has no name and is open nowhere else. The kernel grants a write lease only
// in the latter case.
func isLastReference(f *os.File) bool {
	var stat unix.Stat_t
	if unix.Fstat(int(f.Fd()), &stat) != nil || stat.Nlink != 0 {
		return false
	}
	_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	}
	return err == nil
}
