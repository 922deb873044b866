//go:build !linux

package child

import "syscall"

// sysProcAttr only sets the process group. Without Pdeathsig, children survive if the parent is killed.
func sysProcAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
