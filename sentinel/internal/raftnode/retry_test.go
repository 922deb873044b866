package raftnode

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

type lossyLogs struct{ raft.LogStore }

func (lossyLogs) StoreLogs([]*raft.Log) error { return syscall.EIO }

func TestLostEntryIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := raftstore.NewMemoryDisk().Open()
		s.Logs = lossyLogs{s.Logs}
		n := (&testCluster{}).open(t, idA, s)
		check(t, n.Close()) // disables write retries
		if n.logs.StoreLogs([]*raft.Log{{Index: 1}}) == nil || s.DataLossError() == nil {
			t.Error("the EIO was not recorded as data loss")
		}
	})
}

// A crash within a vote must not leave the new term beside the previous candidate.
func TestInterruptedVoteIsNotGivenToThePreviousCandidate(t *testing.T) {
	for writes := range 3 {
		disk, left := raft.NewInmemStore(), 2
		s := &retryingStableStore{StableStore: disk, retry: func(write func() error) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return write()
		}}
		vote := func(term uint64, candidate string) error {
			return errors.Join(s.SetUint64([]byte(raftstore.KeyLastVoteTerm), term), s.Set([]byte(raftstore.KeyLastVoteCand), []byte(candidate)))
		}
		check(t, vote(1, idA))
		left = writes
		err := vote(2, idB)
		term, _ := disk.GetUint64([]byte(raftstore.KeyLastVoteTerm))
		candidate, _ := disk.Get([]byte(raftstore.KeyLastVoteCand))
		if (term == 2) != (err == nil) || term == 2 && string(candidate) != idB {
			t.Errorf("after %d writes: term %d, candidate %s, %v", writes, term, candidate, err)
		}
	}
}
