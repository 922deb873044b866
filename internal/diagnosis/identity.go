package diagnosis

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/topology"
)

const announceAdvice = "set replica-announce-ip and replica-announce-port on every server to an address that sentinels and clients can reach"

func (ck *checker) checkReplicaAddresses() {
	for _, a := range ck.f.WrongAddresses {
		cause := "another server replies there"
		if a.Why == topology.AddressLoopback {
			cause = "a loopback address means a different server on each host"
		}
		ck.report(KindReplicaAddress, a.Addr, fmt.Sprintf("The master lists a replica at %s, but %s. A service mesh or NAT may hide the replica's address.", a.Addr, cause)).
			impact("That address is never promoted or given to clients.").
			advise("To fix this, " + announceAdvice + ", and restart the replicas.")
	}
}

// checkRejectedReplicas reports the addresses that s rejects, although the reporting sentinel does not.
func (ck *checker) checkRejectedReplicas(s *topology.Sentinel) {
	for _, a := range s.RejectedReplicas {
		if slices.ContainsFunc(ck.f.WrongAddresses, func(known topology.WrongAddress) bool { return known.Addr == a.Addr }) {
			continue
		}
		cause := "it reaches another server at that address"
		if a.Why == topology.AddressLoopback {
			cause = "it takes that for a loopback address"
		}
		ck.report(KindReplicaRejected, s.Addr, fmt.Sprintf("%s ignores the replica %s: %s.", sentinelSubject(s), a.Addr, cause)).
			impact("That sentinel never promotes the replica, and a failover can take longer.").
			advise("Check DNS and /etc/hosts on that sentinel's host. If it runs an older version than its peers or this tool, upgrade it.")
	}
}

// checkCopyIDs reports running servers that have the same copy ID.
func (ck *checker) checkCopyIDs() {
	seen := map[string]topology.Server{}
	for _, s := range append([]topology.Server{ck.f.Master}, ck.f.Replicas...) {
		if s.CopyID == "" || !s.Up || s.Down || s.Silent >= topology.UnresponsiveAfter {
			continue
		}
		if first, ok := seen[s.CopyID]; !ok {
			seen[s.CopyID] = s
		} else if first.Info.RunID != s.Info.RunID { // otherwise one server has two addresses
			ck.report(KindDuplicateCopyID, s.Addr, fmt.Sprintf("The servers %s and %s have the same copy ID, %s: one was cloned from the other.", first.Addr, s.Addr, s.CopyID)).
				impact("The sentinels cannot tell which one is in sync, so a failover can lose acknowledged writes.").
				advise("While the master is up, stop both servers, or only the replica if one is the master. Delete dump.rdb.no-loss in each stopped server's directory, and start it again.")
		}
	}
}

// checkDeployment reports a server that replicates from another deployment, or returns nil.
func (ck *checker) checkDeployment(s *topology.Server, subject string) *Finding {
	if s.JoinedSet == "" {
		return nil
	}
	undo := replacesData + ": " + ck.addReplicaCommand(s.Addr)
	if s.Addr == ck.f.Master.Addr {
		undo = ": " + cliCommand(s.Addr, "REPLICAOF NO ONE")
	}
	return ck.report(KindOtherDeployment, s.Addr, fmt.Sprintf("%s replicates from %s, the master of another replica set, which is monitored as %s.", subject, s.Follows, s.JoinedSet)).
		impact("The sentinels neither adopt that master nor reconfigure this server. A full sync replaces its data.").
		advise("If the move is intended, remove it from these sentinels with SENTINEL RESET, or the whole replica set with SENTINEL REMOVE. " +
			"Otherwise, take it back" + undo + ", then SENTINEL RESET on the other replica set. Restore a backup if the data was replaced.")
}

// replacesData precedes every command that makes a server with foreign data a replica.
const replacesData = ", which replaces all its data"

// adviseForeign sets the advice for a server with foreign data. The harmless remedy comes first.
func (ck *checker) adviseForeign(f *Finding, alternative string, steps ...string) *Finding {
	return f.instruct("Remove the address from this replica set: "+ck.sentinelCommand("RESET %s", ck.name())+". "+alternative+replacesData, steps...)
}

// suggestAnnouncing returns f, which may be nil. It extends f if the replica r is connected to the master
// but unreachable at the address that the master lists.
func (ck *checker) suggestAnnouncing(r *topology.Server, f *Finding) *Finding {
	if f != nil && r.NeverReached && f.Is(KindRefused, KindUnresponsive) && ck.f.Master.Up && ck.f.Master.Info.ReplicaLinks[r.Addr].Online {
		f.impact("The master reports it as connected. If NAT hides its address, " + announceAdvice + ".")
	}
	return f
}
