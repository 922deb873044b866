package child

import "syscall"

// diesWithUs has the kernel kill a process when the thread that started it ends. Go ends no thread
// before the program, but for one whose goroutine had locked itself to it.
func diesWithUs() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}
