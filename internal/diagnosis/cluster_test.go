package diagnosis

import (
	"fmt"
	"strings"
	"testing"
)

const clusterVia = "10.0.0.1:7000"

// sixNodes returns CLUSTER NODES output for masters a, b, c and their replicas x, y, z.
func sixNodes() string {
	return `a 10.0.0.1:7000@17000 myself,master - 0 0 1 connected 0-5460
b 10.0.0.2:7000@17000,node-b master - 0 0 2 connected 5461-10922
c 10.0.0.3:7000@17000,,tls-port=0,shard-id=s master - 0 0 3 connected 10923-16383
x 10.0.0.4:7000@17000 slave a 0 0 1 connected
y 10.0.0.5:7000@17000 slave b 0 0 2 connected
z 10.0.0.6:7000@17000 slave c 0 0 3 connected
vars currentEpoch 6 lastVoteEpoch 0
`
}

func TestParseNodes(t *testing.T) {
	text := `a :7000@17000 myself,master - 0 0 1 connected 5 7-9 [93->-b] [77-<-b]
b [2001:db8::1]:7001@17001,host-b master,fail? - 1 2 3 disconnected 16383-16384 x-y 3-1
too short
`
	got := fmt.Sprintf("%+v", ParseNodes(text, "10.0.0.7:7000"))
	for _, want := range []string{"Addr:10.0.0.7:7000 ", "Slots:[5 7-9]", "{Slot:93 Leave:true Other:b} {Slot:77 Leave:false Other:b}",
		"Addr:[2001:db8::1]:7001 Bus:17001 Name:host-b", "Flags:[master fail?]", "Linked:false Slots:[] "} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
	if n := ParseNodes(sixNodes(), clusterVia); len(n) != 6 || n[1].Name != "node-b" || n[2].Name != "" || n[3].Master != "a" {
		t.Errorf("%+v", n)
	}
}

// The first finding names the root cause, and every finding has a remedy.
func TestDiagnoseCluster(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change []string // old/new pairs to replace in sixNodes
		down   bool
		want   string // prefix of the first finding's "kind health text"; empty if healthy
	}{
		{"healthy", nil, false, ""},
		{"failed master with a replica", []string{"b master", "b master,fail"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed, and its 5462 slots are unavailable: 5461-10922. All commands on keys fail"},
		{"failed master without a replica", []string{"b master", "b master,fail", "y 10.0.0.5:7000@17000 slave b", "y 10.0.0.5:7000@17000 slave a"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed"},
		{"majority of masters failed", []string{"b master", "b master,fail", "tls-port=0,shard-id=s master", "tls-port=0,shard-id=s master,fail?"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed, and its 5462 slots are unavailable: 5461-10922. All commands on keys fail with CLUSTERDOWN because cluster-require-full-coverage is yes. No replica can be elected: 1 of 3 masters are reachable, and a majority is required"},
		{"slots without an owner", []string{"0-5460", "7-5460"}, true, "slots-free down 7 slots have no owner: 0-6."},
		{"partial coverage allowed", []string{"0-5460", "1-5460"}, false, "slots-free down One slot has no owner: 0. Commands on keys in these slots fail"},
		{"no slots assigned", []string{"0-5460", "", "5461-10922", "", "10923-16383", ""}, true, "slots-free down No slots are assigned"},
		{"a replica is dead", []string{"y 10.0.0.5:7000@17000 slave", "y 10.0.0.5:7000@17000 slave,fail"}, false, "node-down degraded 10.0.0.5:7000 has failed. It was the only replica of 10.0.0.2:7000: if that master fails, its 5462 slots become unavailable."},
		{"master without a replica", []string{"slave b", "slave a"}, false, "no-replica degraded 10.0.0.2:7000 has no replica."},
		{"migrating slot", []string{"0-5460", "0-5460 [5->-b]"}, false, "slots-open degraded One slot is migrating from 10.0.0.1:7000 to 10.0.0.2:7000."},
		{"partitioned node", nil, true, "cluster-down down 10.0.0.1:7000 reports CLUSTERDOWN"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := Cluster{Via: clusterVia, Up: !tt.down, Nodes: ParseNodes(strings.NewReplacer(tt.change...).Replace(sixNodes()), clusterVia)}
			found := DiagnoseCluster(&c)
			got := ""
			if len(found) > 0 {
				got = fmt.Sprint(found[0].Kind, " ", found[0].Health, " ", found[0].Text)
			}
			if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("first finding: %s\nall findings: %+v", got, found)
			}
			for _, f := range found {
				if !f.kind().Known() || f.Advice == "" {
					t.Errorf("unknown kind or missing advice: %+v", f)
				}
			}
		})
	}
}

// A master that replies CLUSTERDOWN is reported even if the seed node considers the cluster up.
func TestClusterDownOnOtherMaster(t *testing.T) {
	for down, want := range map[int]string{1: "cluster-down 10.0.0.2:7000", 3: ""} { // a master, a replica
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ParseNodes(sixNodes(), clusterVia)}
		c.Nodes[down].Down = true
		got := ""
		for _, f := range DiagnoseCluster(c) {
			got += f.Kind + " " + strings.Fields(f.Text)[0]
		}
		if got != want {
			t.Errorf("node %d is down: %q, want %q", down, got, want)
		}
	}
}

// If sentinels run a Redis Cluster's failovers, findings neither count master votes nor suggest CLUSTER
// FAILOVER TAKEOVER, which would be rejected.
func TestDiagnoseSupervisedCluster(t *testing.T) {
	diagnose := func(change ...string) string {
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ParseNodes(strings.NewReplacer(change...).Replace(sixNodes()), clusterVia)}
		c.Nodes[0].Info.Supervised = true
		return fmt.Sprint(DiagnoseCluster(c))
	}
	if got := diagnose("0-5460", "0-5460 10923-16383", " 10923-16383\n", "\n"); got != "[]" {
		t.Errorf("two masters: %s", got)
	}
	if got := diagnose("b master", "b master,fail"); !strings.Contains(got, "vedette status --sentinel") || strings.Contains(got, "TAKEOVER") {
		t.Errorf("a dead master: %s", got)
	}
}
