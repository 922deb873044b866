//go:build !linux

package child

import "syscall"

// diesWithUs cannot do what it says here: processes stay if we are killed.
func diesWithUs() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
