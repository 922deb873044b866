package process

import (
	"testing"
	"testing/fstest"
)

func TestCgroupLimit(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	for name, tc := range map[string]struct {
		files fstest.MapFS
		want  int64
	}{
		"none": {fstest.MapFS{}, 0},
		"limit on the process's cgroup": {fstest.MapFS{
			"proc/self/cgroup":                                      file("0::/system.slice/vedette.service\n"),
			"sys/fs/cgroup/system.slice/memory.max":                 file("max\n"),
			"sys/fs/cgroup/system.slice/vedette.service/memory.max": file("1073741824\n"),
		}, 1 << 30},
		"limit on a parent cgroup": {fstest.MapFS{
			"proc/self/cgroup":             file("0::/a/b\n"),
			"sys/fs/cgroup/a/memory.max":   file("1000000\n"),
			"sys/fs/cgroup/a/b/memory.max": file("2000000\n"),
		}, 1_000_000},
		"a container that sees its group as the root": {fstest.MapFS{
			"proc/self/cgroup":         file("0::/docker/12ab\n"),
			"sys/fs/cgroup/memory.max": file("5000000\n"),
		}, 5_000_000},
		"version 1": {fstest.MapFS{
			"proc/self/cgroup": file("5:cpu,cpuacct:/x\n4:memory:/x\n"),
			"sys/fs/cgroup/memory/x/memory.limit_in_bytes": file("3000000\n"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes":   file("9223372036854771712\n"),
		}, 3_000_000},
		"version 1 without a limit": {fstest.MapFS{
			"proc/self/cgroup":                           file("4:memory:/\n"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes": file("9223372036854771712\n"),
		}, 0},
	} {
		if got := cgroupLimit(tc.files); got != tc.want {
			t.Errorf("%s: %d, want %d", name, got, tc.want)
		}
	}
}

// The heap limit is the memory left after the off-heap dataset, but never less than the live heap.
func TestHeapLimit(t *testing.T) {
	if got := heapLimit(1000<<20, 400<<20, 10<<20); got != 500<<20 {
		t.Errorf("%d MiB, want 500", got>>20)
	}
	if got := heapLimit(1000<<20, 900<<20, 80<<20); got != 90<<20 {
		t.Errorf("%d MiB, want 90", got>>20)
	}
}
