//go:build linux

package sandbox

import (
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// notification and response are struct seccomp_notif and seccomp_notif_resp of seccomp_unotify(2).
type (
	notification struct {
		id uint64
		_  [72]byte
	}
	response struct {
		id    uint64
		_     [12]byte // zero: the system call returns 0
		flags uint32
	}
)

// NewLocalHost returns a host in the caller's network namespace, for AddFsyncDelay alone. It needs
// no privileges. Call release after its processes have ended.
func NewLocalHost() (h *Host, release func(), err error) {
	h = startThread()
	err = h.Do(func() (err error) {
		if err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err == nil {
			h.fsyncs, err = interceptFsync()
		}
		return err
	})
	if err != nil {
		h.close()
		return nil, nil, err
	}
	go h.serveFsyncs()
	return h, h.close, nil
}

// AddFsyncDelay changes the duration of each fsync on the host by d, which may be negative.
func (h *Host) AddFsyncDelay(d time.Duration) { h.fsyncDelay.Add(int64(d)) }

// HangFsyncs blocks every fsync on the host until heal is called. A second call waits for that too.
func (h *Host) HangFsyncs() (heal func()) {
	h.fsyncHang.Lock()
	return h.fsyncHang.Unlock
}

// PassFsyncs makes each fsync on the host take effect, for a host whose files are on a [Disk].
func (h *Host) PassFsyncs() { h.fsyncFlags.Store(unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE) }

// FsyncError returns the reason why AddFsyncDelay has no effect, or nil if it works.
func (h *Host) FsyncError() error { return h.fsyncErr }

// interceptFsync routes fsync and fdatasync of the calling thread and its future children to the
// returned listener.
func interceptFsync() (*os.File, error) {
	const jumpIfEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the system call number
		{Code: jumpIfEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: jumpIfEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return nil, fmt.Errorf("seccomp user notification (Linux 5.19 or later): %w", errno)
	}
	_ = unix.SetNonblock(int(fd), true) // cannot fail on a valid descriptor
	return os.NewFile(fd, "seccomp"), nil
}

// serveFsyncs completes each intercepted call after the current delay, until the host is closed.
// Without PassFsyncs it skips the real fsync, because hosts must not slow each other down through the
// disk that they share.
func (h *Host) serveFsyncs() {
	listener, err := h.fsyncs.SyscallConn()
	if err != nil {
		return
	}
	_ = listener.Read(func(fd uintptr) bool {
		for readable(fd) {
			var n notification
			if ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&n)) != 0 {
				continue // the caller was interrupted or killed
			}
			due := time.Now().Add(time.Duration(h.fsyncDelay.Load()))
			time.AfterFunc(time.Until(due)-timerResolution, func() {
				sleepUntil(due)
				h.fsyncHang.RLock()
				defer h.fsyncHang.RUnlock()
				_ = listener.Control(func(fd uintptr) {
					_ = ioctl(fd, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&response{id: n.id, flags: h.fsyncFlags.Load()})) // the caller may be gone
				})
			})
		}
		return false
	})
}

// readable polls fd for a pending notification, because SECCOMP_IOCTL_NOTIF_RECV ignores O_NONBLOCK.
func readable(fd uintptr) bool {
	for {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		// The listener reports POLLERR if a signal interrupts the wait for its lock.
		if _, err := unix.Poll(fds, 0); err != unix.EINTR && fds[0].Revents != unix.POLLERR {
			return fds[0].Revents&unix.POLLIN != 0
		}
	}
}

func ioctl(fd, request uintptr, arg unsafe.Pointer) unix.Errno {
	for {
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, request, uintptr(arg)); errno != unix.EINTR {
			return errno
		}
	}
}
