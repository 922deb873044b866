package diagnosis

import (
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/topology"
)

// overRedis applies edit to a healthy replica set in no-loss mode over Redis.
func overRedis(edit func(f *topology.Set)) func(*topology.Set) {
	return func(f *topology.Set) {
		f.Copies, f.Voting = &topology.Copies{State: "safe", Need: 2, Have: 3}, &topology.Voting{}
		for _, s := range f.Servers() {
			f.Voting.Members = append(f.Voting.Members, topology.Member{Addr: s.Addr, Votes: true, StartsParked: true})
		}
		f.Proxies = []topology.Proxy{{Addr: "10.0.0.9:6380", Master: f.Master.Addr, Markers: proxymsg.MarkersOn}}
		edit(f)
	}
}

func votingFaults() []faultCase {
	const parked = "127.0.0.1:0"
	loseMember := func(f *topology.Set, i int) {
		markDown(&f.Replicas[i], "refused")
		f.Voting.Members[i+1].Votes = false
		f.Copies.State = "degraded"
	}
	return []faultCase{
		{name: "a member is down, and a proxy misses it", edit: overRedis(func(f *topology.Set) {
			loseMember(f, 1)
			f.Proxies[0].MarkerFault = "10.0.0.3:6379: connection refused"
		}), kind: KindRefused, cause: "The replica 10.0.0.3:6379 is not running"},
		{name: "a spare can replace a member", edit: overRedis(func(f *topology.Set) {
			spare := f.Replicas[0]
			spare.Addr, spare.Unfit = "10.0.0.4:6379", topology.UnfitNotMember
			f.Replicas = append(f.Replicas, spare)
			loseMember(f, 1)
		}), kind: KindRefused, cause: "The replica 10.0.0.3:6379", advice: "replace it with 10.0.0.4:6379"},
		{name: "a member does not vote", edit: overRedis(func(f *topology.Set) {
			f.Voting.Members[2].Votes = false
			f.Copies.State = "degraded"
			f.Replicas[1].Unfit = topology.UnfitNotVoter
		}), kind: KindNoSpareInSync, cause: "The member 10.0.0.3:6379 does not vote yet", advice: "SLAVEOF"},
		{name: "all members have restarted", edit: overRedis(func(f *topology.Set) {
			for i, s := range f.Servers() {
				s.Role, s.Follows, s.LinkUp, s.Unfit = "slave", parked, false, topology.UnfitNotVoter
				f.Voting.Members[i].Votes = false
			}
			f.Master.Down = true
			f.Votes, f.Next = 3, ""
			f.Copies.State = "blocked"
		}), kind: KindMasterDown, cause: "The master 10.0.0.1:6379 responds, but has restarted", advice: "--accept-data-loss", count: 3},
		{name: "the master restarts while failovers are paused", edit: overRedis(func(f *topology.Set) {
			f.Master.Role, f.Master.Follows, f.Master.Down, f.Master.Trouble = "slave", parked, true, "empty"
			f.Voting.Members[0].Votes = false
			f.Votes = 3
			f.Held.Code = topology.Paused
			f.Copies.State = "blocked"
		}), kind: KindMasterDown, cause: "The master 10.0.0.1:6379 responds, but has restarted", advice: "To resume automatic failovers"},
		{name: "a replica outside the members has priority 0", edit: overRedis(func(f *topology.Set) {
			extra := f.Replicas[0]
			extra.Addr, extra.Unfit = "10.0.0.4:6379", "priority 0"
			f.Replicas = append(f.Replicas, extra)
			f.Voting.Members[1].StartsParked = false
		}), kind: KindUnparked, cause: "Not yet seen to start parked", hint: true},
		{name: "a start was not parked", edit: overRedis(func(f *topology.Set) { f.Voting.Members[1].StartedUnparked = true }),
			kind: KindUnparked, cause: "The server 10.0.0.2:6379 started without being parked", advice: "--replicaof 127.0.0.1 0"},
		{name: "no start was seen", edit: overRedis(func(f *topology.Set) { f.Voting.Members[1].StartsParked = false }),
			kind: KindUnparked, cause: "Not yet seen to start parked: 10.0.0.2:6379", advice: "Restart", hint: true},
		{name: "no proxy over Redis", edit: overRedis(func(f *topology.Set) { f.Proxies = nil }), kind: KindUnprotected, cause: "No proxy is registered"},
		{name: "an old proxy over Redis", edit: overRedis(func(f *topology.Set) { f.Proxies[0].Markers = "" }),
			kind: KindUnprotected, cause: "The proxy 10.0.0.9:6380 is too old", advice: "Upgrade"},
		{name: "a proxy does not mark", edit: overRedis(func(f *topology.Set) { f.Proxies[0].Markers = proxymsg.MarkersOff }),
			kind: KindUnprotected, cause: "The proxy 10.0.0.9:6380 has not entered"},
		{name: "a proxy cannot subscribe", edit: overRedis(func(f *topology.Set) { f.Proxies[0].MarkerFault = "10.0.0.3:6379: no response" }),
			kind: KindNoMarkers, cause: "The proxy 10.0.0.9:6380 receives no markers from 10.0.0.3:6379"},
		{name: "clients bypass the proxies", edit: overRedis(func(f *topology.Set) { f.Voting.DirectWriters = []string{"10.0.0.7"} }),
			kind: KindUnprotected, cause: "Clients write to the master without a proxy: 10.0.0.7", hint: true},
		{name: "a replica is parked", edit: func(f *topology.Set) { f.Replicas[1].Follows, f.Replicas[1].LinkUp = parked, false },
			kind: KindWrongRole, cause: "The replica 10.0.0.3:6379 is parked"},
	}
}
