package pressure

import (
	"testing"
	"testing/fstest"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestShortages(t *testing.T) {
	const throttled, conntrack = "nr_periods 30\nnr_throttled 20\n", "proc/sys/net/netfilter/nf_conntrack_"
	for _, c := range []struct {
		want  string
		files map[string]string
	}{
		{"", nil},
		{"", map[string]string{"proc/self/cgroup": "::\n\n:", "proc/self/stat": ")", "proc/net/netstat": "ListenOverflows"}},
		{info.SignalCPUQuota, map[string]string{"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/b/cpu.stat": "nr_periods 900\n", "sys/fs/cgroup/a/cpu.stat": throttled}},
		{info.SignalCPUQuota, map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/cpu.stat": throttled}},
		{info.SignalCPUQuota, map[string]string{"proc/self/cgroup": "2:cpu,cpuacct:/a\n", "sys/fs/cgroup/cpu,cpuacct/a/cpu.stat": throttled}},
		{"", map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/cpu.stat": "nr_periods 30\nnr_throttled 1\n"}},
		{info.SignalCPUWait, map[string]string{"proc/self/task/7/schedstat": "50000000 4000000000 9\n"}},
		{"", map[string]string{"proc/self/task/7/schedstat": "2500000000 4000000000 9\n"}},
		{info.SignalPaging, map[string]string{"proc/self/stat": "7 (a) b) S 1 7 7 0 -1 4194560 5 0 900 0 1 1"}},
		{"", map[string]string{"proc/self/stat": "7 (a) S 1 7 7 0 -1 4194560 900 900 0 900 1 1"}},
		{"", map[string]string{"proc/net/netstat": "TcpExt: TW ListenOverflows\nTcpExt: 0 3\nIpExt: InOctets\n"}}, // another program's port
		{info.SignalConntrack, map[string]string{conntrack + "count": "65530\n", conntrack + "max": "65536\n"}},
		{"", map[string]string{conntrack + "count": "30000\n", conntrack + "max": "65536\n"}},
	} {
		root, got := fstest.MapFS{}, ""
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		for _, s := range Read(root).Since(Reading{}, 3*time.Second) {
			got += s.Name
		}
		if got != c.want {
			t.Errorf("%q: got %q, want %q", c.files, got, c.want)
		}
	}
}

func TestTaskLimit(t *testing.T) {
	for limit, reached := range map[string]bool{"max": false, "100": false, "9": true} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")},
			"sys/fs/cgroup/pids.max": {Data: []byte(limit)}, "sys/fs/cgroup/pids.current": {Data: []byte("9")}}
		if err := CheckTaskLimit(root); (err != nil) != reached {
			t.Errorf("%s: %v", limit, err)
		}
	}
}
