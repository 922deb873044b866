package child

import "syscall"

// sysProcAttr makes the kernel kill the child when the thread that started it exits. Go threads last as
// long as the process, unless a goroutine exits while locked to one.
func sysProcAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
