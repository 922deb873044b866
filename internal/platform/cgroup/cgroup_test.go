package cgroup

import (
	"testing"
	"testing/fstest"
)

func TestMemory(t *testing.T) {
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	for name, tc := range map[string]struct {
		files fstest.MapFS
		want  MemoryLimit
	}{
		"none": {fstest.MapFS{}, MemoryLimit{}},
		"limit on the process's cgroup": {fstest.MapFS{
			"proc/self/cgroup":                                      file("0::/system.slice/vedette.service\n"),
			"sys/fs/cgroup/system.slice/memory.max":                 file("max\n"),
			"sys/fs/cgroup/system.slice/vedette.service/memory.max": file("1073741824\n"),
		}, MemoryLimit{1 << 30, false}},
		"limit on a parent cgroup": {fstest.MapFS{
			"proc/self/cgroup":             file("0::/a/b\n"),
			"sys/fs/cgroup/a/memory.max":   file("1000000\n"),
			"sys/fs/cgroup/a/b/memory.max": file("2000000\n"),
		}, MemoryLimit{1_000_000, true}},
		"a container that sees its group as the root": {fstest.MapFS{
			"proc/self/cgroup":         file("0::/docker/12ab\n"),
			"sys/fs/cgroup/memory.max": file("5000000\n"),
		}, MemoryLimit{5_000_000, false}},
		"version 1": {fstest.MapFS{
			"proc/self/cgroup": file("5:cpu,cpuacct:/x\n4:memory:/x\n"),
			"sys/fs/cgroup/memory/x/memory.limit_in_bytes": file("3000000\n"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes":   file("9223372036854771712\n"),
		}, MemoryLimit{3_000_000, false}},
		"version 1 without a limit": {fstest.MapFS{
			"proc/self/cgroup":                           file("4:memory:/\n"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes": file("9223372036854771712\n"),
		}, MemoryLimit{}},
		"MemoryHigh": {fstest.MapFS{
			"proc/self/cgroup":          file("0::/\n"),
			"sys/fs/cgroup/memory.max":  file("900\n"),
			"sys/fs/cgroup/memory.high": file("700\n"),
		}, MemoryLimit{700, false}},
		"version 1 beside version 2, in a pod that is not visible": {fstest.MapFS{
			"proc/self/cgroup":                           file("0::/\n4:memory:/pod/c\n"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes": file("9223372036854771712\n"),
			"sys/fs/cgroup/memory/memory.stat":           file("rss 1\nhierarchical_memory_limit 800\n"),
		}, MemoryLimit{800, true}},
		"a unit in a container, with two controllers mounted elsewhere": {fstest.MapFS{
			"proc/self/cgroup": file("4:cpu,memory:/docker/12ab/unit\n"),
			"proc/self/mountinfo": file("3 1 0:3 /docker/12 /other rw - cgroup cgroup rw,cpu,memory\n" +
				"4 1 0:3 /docker/12ab /cg rw shared:1 - cgroup cgroup rw,cpu,memory\n5 1 0:4 / /unified rw - cgroup2 none rw\n"),
			"cg/unit/memory.limit_in_bytes": file("600\n"),
		}, MemoryLimit{600, false}},
	} {
		if got := Memory(tc.files); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func FuzzMemory(f *testing.F) {
	f.Add("0::/../a\n::", "1 1 0:1 /.. /sys/fs/cgroup rw - cgroup2 none rw\n - ", "-1")
	f.Fuzz(func(t *testing.T, groups, mounts, limit string) {
		got := Memory(fstest.MapFS{"proc/self/cgroup": {Data: []byte(groups)}, "proc/self/mountinfo": {Data: []byte(mounts)}, "sys/fs/cgroup/memory.max": {Data: []byte(limit)}})
		if got.Bytes < 0 || got.Bytes != 0 && got.Bytes != number(limit) {
			t.Error(got)
		}
	})
}
