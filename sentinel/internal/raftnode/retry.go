package raftnode

import (
	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// retryingLogStore and retryingStableStore retry each Raft write until it succeeds or Raft shuts down.
type retryingLogStore struct {
	raft.LogStore
	retry func(write func() error) error
}

func (l retryingLogStore) StoreLog(e *raft.Log) error {
	return l.retry(func() error { return l.LogStore.StoreLog(e) })
}

func (l retryingLogStore) StoreLogs(es []*raft.Log) error {
	return l.retry(func() error { return l.LogStore.StoreLogs(es) })
}

func (l retryingLogStore) DeleteRange(first, last uint64) error {
	return l.retry(func() error { return l.LogStore.DeleteRange(first, last) })
}

type retryingStableStore struct {
	raft.StableStore
	retry func(write func() error) error
	// voteTerm holds LastVoteTerm back until LastVoteCand is durable. The library sets the term first, so
	// a crash between the two would give the new term's vote to the previous candidate, whatever its log.
	// It sets both on its main goroutine, and grants the vote only afterward.
	voteTerm uint64
}

func (s *retryingStableStore) Set(k, v []byte) error {
	err := s.retry(func() error { return s.StableStore.Set(k, v) })
	if err != nil || string(k) != raftstore.KeyLastVoteCand {
		return err
	}
	return s.retry(func() error { return s.StableStore.SetUint64([]byte(raftstore.KeyLastVoteTerm), s.voteTerm) })
}

// SetUint64 hides a failure to persist the current term during shutdown, because the library would
// panic. This is safe: the server cannot persist votes or entries in that term either.
func (s *retryingStableStore) SetUint64(k []byte, v uint64) error {
	if string(k) == raftstore.KeyLastVoteTerm {
		s.voteTerm = v
		return nil
	}
	err := s.retry(func() error { return s.StableStore.SetUint64(k, v) })
	if string(k) == raftstore.KeyCurrentTerm {
		return nil
	}
	return err
}
