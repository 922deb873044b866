package daemon

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
)

// workDirOwnerWarning returns a warning if the working directory is not writable because another user
// owns it, as with a volume created by the Redis container image. Otherwise it returns "".
func workDirOwnerWarning() string {
	if !errors.Is(unix.Access(".", unix.W_OK), syscall.EACCES) {
		return ""
	}
	dir := fscheck.Abs(".")
	info, err := os.Stat(dir)
	if err != nil {
		return ""
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(owner.Uid) == os.Geteuid() {
		return ""
	}
	return fmt.Sprintf("%s is owned by user %d and is not writable by this process (user %d). Run as the owner "+
		"(docker run --user %[2]d:%d; in a Compose file, user: \"%[2]d:%[4]d\"), or change the ownership: chown -R %[3]d:%d %[1]s",
		dir, owner.Uid, os.Geteuid(), owner.Gid, os.Getegid())
}
