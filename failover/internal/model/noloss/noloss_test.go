package noloss

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

func verify(t *testing.T, sizes ...spec) {
	for _, c := range sizes {
		t.Run(fmt.Sprintf("%+v", c), c.model().Verify)
	}
}

func TestModel(t *testing.T) {
	verify(t,
		spec{Writes: 2, Failovers: 1, Proposals: 2},
		spec{Writes: 2, Failovers: 1, Proposals: 1, Reads: true},
		spec{Writes: 2, Failovers: 1, KeyReads: true},
		spec{Writes: 1, Failovers: 1, Proposals: 1, KeyReads: true},
		spec{Writes: 2, Failovers: 2},
		spec{Writes: 1, Failovers: 1, Proposals: 1, Crashes: 1},
		spec{Writes: 1, Failovers: 1, Proposals: 1, Restarts: 1, Resyncs: 1, Durable: true},
		spec{Witness: true, Writes: 2, Failovers: 2, Proposals: 2, Reads: true},
		spec{Witness: true, Writes: 2, Failovers: 1, Proposals: 2, Restarts: 1, Crashes: 1, Durable: true},
		spec{Standby: true, Writes: 1, Failovers: 1, Proposals: 2},
		spec{Standby: true, Writes: 2, Failovers: 1, Proposals: 1},
	)
}

func TestLargeModel(t *testing.T) {
	modelcheck.NeedLarge(t)
	verify(t,
		spec{Writes: 2, Failovers: 2, Proposals: 1},
		spec{Writes: 3, Failovers: 1, Proposals: 2, Reads: true},
		spec{Writes: 2, Failovers: 1, Proposals: 1, KeyReads: true},
		spec{Writes: 2, Failovers: 1, Proposals: 2, Crashes: 1},
		spec{Writes: 2, Failovers: 1, Proposals: 2, Restarts: 1, Durable: true},
		spec{Witness: true, Writes: 2, Failovers: 2, Proposals: 3, Restarts: 1, Durable: true},
		spec{Standby: true, Writes: 1, Failovers: 2, Proposals: 1, Durable: true},
	)
}

func TestSeededBugs(t *testing.T) {
	for _, tt := range []struct {
		spec
		violates string
	}{
		{spec{Bug: promoteAnyReplica, Writes: 1, Failovers: 1, Proposals: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: reuseTerm, Failovers: 2}, "OneMasterPerTerm"},
		{spec{Bug: commitStaleProposal, Proposals: 2}, "MasterAwaitsMembers"},
		{spec{Bug: resumeTerm, Proposals: 2, Restarts: 1}, "MasterAwaitsMembers"},
		{spec{Bug: followOldTerm, Writes: 1, Failovers: 1, Durable: true}, "MembersHaveAckedWrites"},
		{spec{Bug: replyBeforeAcks, Writes: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: skipDisconnected, Writes: 1, Failovers: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: awaitOnlyCommitted, Writes: 1, Proposals: 2}, "MembersHaveAckedWrites"},
		{spec{Bug: joinBeforeCatchUp, Writes: 1, Proposals: 2}, "MembersHaveAckedWrites"},
		{spec{Bug: readLocally, Writes: 1, Failovers: 1}, "FreshReads"},
		{spec{Bug: readUnconfirmed, Writes: 1, Reads: true}, "MembersHaveAckedWrites"},
		{spec{Bug: readWithoutBarrier, Writes: 1, Failovers: 1, Reads: true}, "FreshReads"},
		{spec{Bug: ignoreKeyChange, Writes: 1, KeyReads: true}, "MembersHaveAckedWrites"},
		{spec{Bug: ignoreTail, Writes: 1, Failovers: 1, KeyReads: true}, "MembersHaveAckedWrites"},
		{spec{Bug: keyReadUnproven, Writes: 1, Failovers: 1, KeyReads: true}, "FreshReads"},
		{spec{Bug: seenConfirms, Writes: 1, KeyReads: true}, "MembersHaveAckedWrites"},
		{spec{Bug: keepDivergedTail, Writes: 2, Failovers: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: promoteAnyReplica, Witness: true, Writes: 1, Failovers: 1, Proposals: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: readAloneWhileJoining, Witness: true, Writes: 1, Failovers: 1, Proposals: 2, Reads: true}, "FreshReads"},
		{spec{Bug: admitStandby, Standby: true, Proposals: 1}, "StandbyDelaysNoClient"},
		{spec{Bug: switchBeforeJoin, Standby: true, Writes: 1, Failovers: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: evictOnMaster, Standby: true, Proposals: 1}, "MasterAwaitsMembers"},
		{spec{Bug: forceInSameTerm, Standby: true, Writes: 1, Failovers: 1}, "MembersHaveAckedWrites"},
		{spec{Bug: keepCopyID, Writes: 1, Crashes: 1}, "MembersHaveAckedWrites"},
	} {
		t.Run(string(tt.Bug), func(t *testing.T) { tt.model().Expect(t, tt.violates) })
	}
}
