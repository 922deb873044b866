package process

import (
	"bytes"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// cgroupLimit is the memory in bytes that the control groups of this process allow it, in
// the file system that root is; 0: there is no limit, or none is known.
//
// Source: https://docs.kernel.org/admin-guide/cgroup-v2.html
func cgroupLimit(root fs.FS) int64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0
	}
	least := int64(math.MaxInt64)
	for line := range bytes.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(string(line)), ":", 3)
		if len(f) < 3 {
			continue
		}
		base, file := "sys/fs/cgroup", "memory.max"
		if f[1] == "memory" { // version 1
			base, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if f[1] != "" {
			continue
		}
		// A container may see its own group as the root.
		for dir := path.Join("/", f[2]); ; dir = path.Dir(dir) {
			if n, ok := readLimit(root, path.Join(base, dir, file)); ok {
				least = min(least, n)
			}
			if dir == "/" {
				break
			}
		}
	}
	if least > 1<<50 { // version 1 says so for none
		return 0
	}
	return least
}

func readLimit(root fs.FS, name string) (int64, bool) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // or "max"
	return n, err == nil && n > 0
}

// heapLimit returns how large the Go heap may become in a process that may take limit bytes, of
// which outside bytes are not on the heap. A tenth is left for memory that nobody counts.
func heapLimit(limit, outside, live int64) int64 {
	return max(limit-limit/10-outside, live+live/8, headroomMin)
}
