package noloss

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

func invariants() []modelcheck.Property[state] {
	return []modelcheck.Property[state]{
		// What clients see. Every reply is a function of a prefix of one stream, so these two imply
		// linearizability for all data types. For a key read, the prefix ends with the last write to its key.
		{Name: "SingleHistory", Holds: func(s state) bool { return !s.forked }},
		{Name: "FreshReads", Holds: func(s state) bool { return !s.staleRead }},
		// Why they hold.
		{Name: "MembersHaveAckedWrites", Holds: membersHaveAckedWrites},
		{Name: "MasterAwaitsMembers", Holds: masterAwaitsMembers},
		{Name: "LoneMasterIsCurrent", Holds: loneMasterIsCurrent},
		{Name: "OneMasterPerTerm", Holds: oneMasterPerTerm},
		{Name: "StandbyDelaysNoClient", Holds: standbyDelaysNoClient},
	}
}

// A server whose copy ID is in the committed in-sync set has every acknowledged write.
func membersHaveAckedWrites(s state) bool {
	for i := range numServers {
		if s.current().set.has(s.copyOf(i)) && !s.servers[i].data.contains(s.acknowledged) {
			return false
		}
	}
	return true
}

// The master of the current term waits for at least the committed in-sync set.
func masterAwaitsMembers(s state) bool {
	now := s.current()
	m := s.servers[now.master.server()].active
	return m.term != now.term || m.members().has(now.set)
}

// A master that waits for no replica, and so cannot be fenced, has every acknowledged write.
func loneMasterIsCurrent(s state) bool {
	for i, n := range s.servers {
		if !s.givenUp(id(i)) && n.active.members().size() == 1 && !n.data.contains(s.acknowledged) {
			return false
		}
	}
	return true
}

func oneMasterPerTerm(s state) bool {
	for i := range numServers {
		for j := range i {
			if s.servers[i].leads() && s.servers[i].active.term == s.servers[j].active.term {
				return false
			}
		}
	}
	return true
}

// bug is a deliberate departure from the protocol. The tests require that each violates an invariant.
type bug string

const (
	promoteAnyReplica     bug = "promote a replica outside the in-sync set"
	reuseTerm             bug = "select a second target in the same term"
	commitStaleProposal   bug = "commit a proposal for an older term or version"
	resumeTerm            bug = "resume a term after a restart"
	followOldTerm         bug = "replicate from the master of an older term"
	replyBeforeAcks       bug = "acknowledge a write without ACKs"
	skipDisconnected      bug = "stop waiting for a member without a Raft entry"
	awaitOnlyCommitted    bug = "do not wait for a proposed member"
	joinBeforeCatchUp     bug = "propose a replica that has not caught up"
	readLocally           bug = "reply to a read immediately with confirmed data"
	readUnconfirmed       bug = "reply to a read immediately with unconfirmed data"
	readWithoutBarrier    bug = "hold a read only until its data is confirmed"
	ignoreKeyChange       bug = "do not record the changes to one key"
	ignoreTail            bug = "start a term with no floor"
	keyReadUnproven       bug = "hold a key read only until its key is confirmed"
	seenConfirms          bug = "count a reply to GETACK as an ACK"
	keepDivergedTail      bug = "continue the stream after diverging"
	readAloneWhileJoining bug = "read without confirmation while the only replica is proposed"
	keepCopyID            bug = "keep the copy ID after losing data"
	admitStandby          bug = "wait for a standby without a site switch"
	switchBeforeJoin      bug = "switch to a standby that has not joined the in-sync set"
	evictOnMaster         bug = "stop waiting for the other site without a Raft entry"
	forceInSameTerm       bug = "promote the standby site in the term of the lost one"
)
