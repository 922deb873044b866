// Package cgroup reads the control groups of this process, in versions 1 and 2. Its functions take the root of
// the file system. Outside Linux, they find nothing.
//
// Source: https://docs.kernel.org/admin-guide/cgroup-v2.html
package cgroup

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Group is the directory of one cgroup.
type Group struct {
	root fs.FS
	dir  string
}

// Of returns the groups that limit this process through a controller: its own, and then its visible ancestors.
func Of(root fs.FS, controller string) (groups []Group) {
	controllers, own := membership(root, controller)
	if own == "" {
		return nil
	}
	mount, own := locate(root, controllers, own)
	for ; ; own = path.Dir(own) {
		dir := strings.TrimPrefix(path.Join(mount, own), "/")
		if _, err := fs.Stat(root, dir); err == nil {
			groups = append(groups, Group{root, dir})
		}
		if own == "/" {
			return groups
		}
	}
}

// membership returns the hierarchy that has the controller, named by all its controllers or "" for version 2, and
// the absolute path of this process in it.
func membership(root fs.FS, controller string) (controllers, own string) {
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		switch f := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(f) < 3:
		case slices.Contains(strings.Split(f[1], ","), controller):
			return f[1], path.Join("/", f[2])
		case f[1] == "":
			own = path.Join("/", f[2])
		}
	}
	return "", own
}

// locate returns where a hierarchy is mounted, and the path of own below that. A container mounts only a subtree.
func locate(root fs.FS, controllers, own string) (mount, below string) {
	mount, below = path.Join("/sys/fs/cgroup", controllers), own
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		place, kind := strings.Fields(before), strings.Fields(after) // ID, parent, device, subtree, mount point; type, source, options
		if len(place) < 5 || len(kind) < 3 {
			continue
		}
		matches := kind[0] == "cgroup2" && controllers == "" || kind[0] == "cgroup" && strings.Contains(","+kind[2]+",", ","+controllers+",")
		if rest, within := strings.CutPrefix(own+"/", strings.TrimSuffix(place[3], "/")+"/"); matches && within {
			if mount, below = place[4], path.Join("/", rest); strings.HasPrefix(mount, "/sys/fs/cgroup") {
				break
			}
		}
	}
	return mount, below
}

func read(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name)
	return string(text)
}

// Value returns the number in a file, or 0 if it has none, as with "max".
func (g Group) Value(file string) int64 { return number(read(g.root, path.Join(g.dir, file))) }

// Stat returns the number of a key in a file such as cpu.stat, or 0.
func (g Group) Stat(file, key string) int64 {
	_, rest, _ := strings.Cut("\n"+read(g.root, path.Join(g.dir, file)), "\n"+key+" ")
	return number(rest)
}

func number(text string) int64 {
	line, _, _ := strings.Cut(text, "\n")
	n, _ := strconv.ParseInt(line, 10, 64)
	return n
}

// MemoryLimit is the usage at which the kernel kills or throttles a process.
type MemoryLimit struct {
	Bytes  int64 // 0 if there is none
	Shared bool  // it belongs to an ancestor, such as a slice or a pod, so other processes count toward it
}

// unlimited is a lower bound of the numbers with which version 1 reports that there is no limit.
const unlimited = 1 << 50

// Memory returns the lowest memory limit of this process.
func Memory(root fs.FS) (limit MemoryLimit) {
	lower := func(n int64, shared bool) {
		if n > 0 && n < unlimited && (limit.Bytes == 0 || n < limit.Bytes) {
			limit = MemoryLimit{n, shared}
		}
	}
	for i, g := range Of(root, "memory") {
		lower(g.Value("memory.max"), i > 0)
		lower(g.Value("memory.high"), i > 0)
		if v1 := g.Value("memory.limit_in_bytes"); v1 > 0 {
			if lower(v1, i > 0); i == 0 {
				lower(g.Stat("memory.stat", "hierarchical_memory_limit"), true) // includes the ancestors that a container cannot see
			}
		}
	}
	return limit
}
