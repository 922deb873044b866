package process

import (
	"bytes"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// cgroupLimit returns the process's cgroup memory limit in bytes, read from the file system root. It
// returns 0 if there is no limit or it is unknown.
//
// Source: https://docs.kernel.org/admin-guide/cgroup-v2.html
func cgroupLimit(root fs.FS) int64 {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return 0
	}
	limit := int64(math.MaxInt64)
	for line := range bytes.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(string(line)), ":", 3)
		if len(f) < 3 {
			continue
		}
		base, file := "sys/fs/cgroup", "memory.max"
		if f[1] == "memory" { // cgroup v1
			base, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if f[1] != "" {
			continue
		}
		// A container may see its own group as the root.
		for dir := path.Join("/", f[2]); ; dir = path.Dir(dir) {
			if n, ok := readLimit(root, path.Join(base, dir, file)); ok {
				limit = min(limit, n)
			}
			if dir == "/" {
				break
			}
		}
	}
	if limit > 1<<50 { // cgroup v1 reports "unlimited" as a huge number
		return 0
	}
	return limit
}

func readLimit(root fs.FS, name string) (int64, bool) {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // fails on "max", which means no limit
	return n, err == nil && n > 0
}

// heapLimit returns the Go heap limit for a process that may use limit bytes, of which outside bytes
// are off-heap. It reserves 10% for untracked memory.
func heapLimit(limit, outside, live int64) int64 {
	return max(limit-limit/10-outside, live+live/8, minHeadroom)
}
