package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func kindsAndHealth(c *Cluster) (text string) {
	for _, f := range DiagnoseCluster(c) {
		text += fmt.Sprintf("%s %s;", f.Kind, f.Health)
	}
	return text
}

func TestColocation(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change []string
		want   string
	}{
		{"the only replica", []string{"10.0.0.4:7000", "10.0.0.1:7001"}, "replica-colocated degraded;"},
		{"one of two", []string{"vars", "w 10.0.0.1:7001@17001 slave a 0 0 1 connected\nvars"}, "replica-colocated healthy;"},
		{"another master's host", []string{"10.0.0.4:7000", "10.0.0.2:7001"}, ""},
		{"a single host", []string{"10.0.0.", "10.0.0.1:", ":7000", ""}, ""},
		{"loopback", []string{"10.0.0.4:7000", "127.0.0.1:7001", "10.0.0.", "127.0.0."}, ""},
	} {
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ParseNodes(strings.NewReplacer(tt.change...).Replace(sixNodes()), clusterVia)}
		if got := kindsAndHealth(c); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestUnresponsiveSupervisors(t *testing.T) {
	for _, tt := range []struct {
		name string
		ages []time.Duration // age of each sentinel's last hello message, in seconds
		want string
	}{
		{"all alive", []time.Duration{1, 1, 1}, ""},
		{"one of three is dead", []time.Duration{1, 1, 3600}, "sentinel-silent degraded;"},
		{"one of four has just died", []time.Duration{1, 1, 1, 20}, "sentinel-silent degraded;"},
		{"the failed sentinel was replaced", []time.Duration{1, 1, 1, 3600}, ""},
	} {
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ParseNodes(sixNodes(), clusterVia)}
		heard, partitioned := &c.Nodes[0].Info, &c.Nodes[1].Info
		heard.Supervised, heard.Supervision = true, info.Supervision{Known: true, Confirmed: true}
		partitioned.Supervised, partitioned.Supervision = true, info.Supervision{Known: true}
		for i, age := range tt.ages {
			addr := fmt.Sprint("10.0.1.", i, ":26379")
			heard.Supervision.Sentinels = append(heard.Supervision.Sentinels, info.Supervisor{Addr: addr, Age: age * time.Second})
			partitioned.Supervision.Sentinels = append(partitioned.Supervision.Sentinels, info.Supervisor{Addr: addr, Age: 2 * time.Hour})
		}
		if got := kindsAndHealth(c); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
