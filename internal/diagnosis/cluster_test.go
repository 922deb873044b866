package diagnosis

import (
	"fmt"
	"strings"
	"testing"
)

const clusterVia = "10.0.0.1:7000"

// sixNodes are three masters with their replicas: a, b, c and x, y, z.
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

func TestReadNodes(t *testing.T) {
	text := `a :7000@17000 myself,master - 0 0 1 connected 5 7-9 [93->-b] [77-<-b]
b [2001:db8::1]:7001@17001,host-b master,fail? - 1 2 3 disconnected 16383-16384 x-y 3-1
too short
`
	got := fmt.Sprintf("%+v", ReadNodes(text, "10.0.0.7:7000"))
	for _, want := range []string{"Addr:10.0.0.7:7000 ", "Slots:[5 7-9]", "{Slot:93 Leave:true Other:b} {Slot:77 Leave:false Other:b}",
		"Addr:[2001:db8::1]:7001 Bus:17001 Name:host-b", "Flags:[master fail?]", "Linked:false Slots:[] "} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in %s", want, got)
		}
	}
	if n := ReadNodes(sixNodes(), clusterVia); len(n) != 6 || n[1].Name != "node-b" || n[2].Name != "" || n[3].Master != "a" {
		t.Errorf("%+v", n)
	}
}

// The first finding says what is wrong, and its command helps.
func TestJudgeCluster(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change []string // pairs: what is replaced in sixNodes
		down   bool
		want   string // kind, health, a part of the first finding, "" if all is well
	}{
		{"well", nil, false, ""},
		{"a master is dead, and has a replica", []string{"b master", "b master,fail"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed, and with it 5462 slots: 5461-10922. All commands on keys are refused"},
		{"and has none", []string{"b master", "b master,fail", "y 10.0.0.5:7000@17000 slave b", "y 10.0.0.5:7000@17000 slave a"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed"},
		{"most masters are dead", []string{"b master", "b master,fail", "tls-port=0,shard-id=s master", "tls-port=0,shard-id=s master,fail?"}, true,
			"cluster-master-down down 10.0.0.2:7000 has failed, and with it 5462 slots: 5461-10922. All commands on keys are refused with CLUSTERDOWN: cluster-require-full-coverage is yes. No replica can be elected: 1 of 3 masters answer, and it takes more than half"},
		{"slots without an owner", []string{"0-5460", "7-5460"}, true, "slots-free down 7 slots have no owner: 0-6."},
		{"others are served", []string{"0-5460", "1-5460"}, false, "slots-free down One slot has no owner: 0. Commands on their keys are refused"},
		{"it was never set up", []string{"0-5460", "", "5461-10922", "", "10923-16383", ""}, true, "slots-free down No node has any slot"},
		{"a replica is dead", []string{"y 10.0.0.5:7000@17000 slave", "y 10.0.0.5:7000@17000 slave,fail"}, false, "node-down degraded 10.0.0.5:7000 has failed. It was the only replica of 10.0.0.2:7000: if that dies, its 5462 slots are gone."},
		{"a master never had one", []string{"slave b", "slave a"}, false, "no-replica degraded 10.0.0.2:7000 has no replica."},
		{"a slot is on its way", []string{"0-5460", "0-5460 [5->-b]"}, false, "slots-open degraded One slot is on its way from 10.0.0.1:7000 to 10.0.0.2:7000."},
		{"a node is cut off", nil, true, "cluster-down down 10.0.0.1:7000 serves nothing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := Cluster{Via: clusterVia, Up: !tt.down, Nodes: ReadNodes(strings.NewReplacer(tt.change...).Replace(sixNodes()), clusterVia)}
			found := JudgeCluster(&c)
			got := ""
			if len(found) > 0 {
				got = fmt.Sprint(found[0].Kind, " ", found[0].Health, " ", found[0].Text)
			}
			if !strings.HasPrefix(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("%s\nof %+v", got, found)
			}
			for _, f := range found {
				if rankOf(f.Kind) < 0 || f.Advice == "" {
					t.Errorf("no row or no advice: %+v", f)
				}
			}
		})
	}
}

// All is not well while a master refuses its clients, whatever the node that was asked first says.
func TestAnotherMasterServesNothing(t *testing.T) {
	for down, want := range map[int]string{1: "cluster-down 10.0.0.2:7000", 3: ""} { // a master, a replica
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ReadNodes(sixNodes(), clusterVia)}
		c.Nodes[down].Down = true
		got := ""
		for _, f := range JudgeCluster(c) {
			got += f.Kind + " " + strings.Fields(f.Text)[0]
		}
		if got != want {
			t.Errorf("node %d is down: %q, want %q", down, got, want)
		}
	}
}

// Where sentinels lead, nobody is told to count votes, or to take over by a command that is refused.
func TestJudgeClusterOfSentinels(t *testing.T) {
	judge := func(change ...string) string {
		c := &Cluster{Via: clusterVia, Up: true, Nodes: ReadNodes(strings.NewReplacer(change...).Replace(sixNodes()), clusterVia)}
		c.Nodes[0].Info.Supervised = true
		return fmt.Sprint(JudgeCluster(c))
	}
	if got := judge("0-5460", "0-5460 10923-16383", " 10923-16383\n", "\n"); got != "[]" {
		t.Errorf("two masters: %s", got)
	}
	if got := judge("b master", "b master,fail"); !strings.Contains(got, "vedette status --sentinel") || strings.Contains(got, "TAKEOVER") {
		t.Errorf("a dead master: %s", got)
	}
}
