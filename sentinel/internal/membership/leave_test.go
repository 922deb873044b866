package membership

import "testing"

// A sentinel with a conflicting Raft log reports the voters of its own configuration, which may be ours.
// Only those that are on its side make it a competing cluster.
func TestSplitClusterRanksByItsOwnSentinels(t *testing.T) {
	led := func(voters int) Cluster {
		return Cluster{ID: "c", Ready: true, HasLeader: true, Voters: voters, Live: voters}
	}
	voters := func(servers ...string) (members []Member) {
		for _, s := range servers {
			members = append(members, Member{Server: s, Voter: true})
		}
		return members
	}
	degraded := led(3)
	degraded.Live = 2
	for name, tc := range map[string]struct {
		view View
		want Reason
	}{
		"the last handshake of a removed voter": {view: View{Self: "a", Cluster: led(2), Members: voters("a", "b"), Peers: []Peer{
			{Server: "b", Cluster: led(3)},
			{Server: "c", Cluster: led(3), Conflicts: true},
		}}},
		"two of five voters were just removed, and a third is down": {view: View{Self: "a", Cluster: degraded, Members: voters("a", "b", "c"), Peers: []Peer{
			{Server: "b", Cluster: degraded},
			{Server: "d", Cluster: led(5), Conflicts: true, JustRemoved: true},
			{Server: "e", Cluster: led(5), Conflicts: true, JustRemoved: true},
		}}},
		"a removed voter adds no weight to another peer": {view: View{Self: "a", Cluster: led(2), Members: voters("a", "b"), Peers: []Peer{
			{Server: "c", Cluster: led(4), Conflicts: true},
			{Server: "d", Cluster: led(4), JustRemoved: true},
		}}},
		"a sole voter on a rolled-back log": {want: Outranked, view: View{Self: "a", Cluster: led(1), Members: voters("a"), Peers: []Peer{
			{Server: "b", Cluster: led(3), Conflicts: true},
			{Server: "c", Cluster: led(3), Conflicts: true},
		}}},
	} {
		if got := tc.view.reasonToLeave(); got != tc.want {
			t.Errorf("%s: reason to leave = %q, want %q", name, got, tc.want)
		}
	}
}
