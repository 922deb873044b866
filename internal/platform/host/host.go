// Package host identifies the machine on which this process runs.
package host

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"sync"
)

// Name returns the host name at the first call, or "" if it is unknown. A container has its own.
var Name = sync.OnceValue(func() string {
	name, _ := os.Hostname()
	return name
})

// ID returns an identifier of the running kernel, or "" if it is unknown. All containers on a machine
// share it, and clones of a virtual machine do not. It changes with each boot.
var ID = sync.OnceValue(func() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(boot)
	return hex.EncodeToString(sum[:8])
})
