package raftstore

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/failover"
)

// MaxStateBytes limits the encoded replicated state. It allows for thousands of masters.
const MaxStateBytes = 64 << 20

// ClearRaftState deletes the Raft log, term, vote and snapshots. The caller must first record in the
// metadata that it left the cluster, so that the call is repeated after a crash.
func (s *Store) ClearRaftState() error {
	first, err1 := s.Logs.FirstIndex()
	last, err2 := s.Logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("clear the Raft state: %w", err)
	}
	var err error
	if last > 0 {
		err = s.Logs.DeleteRange(first, last)
	}
	for _, key := range []string{KeyCurrentTerm, KeyLastVoteTerm} {
		err = errors.Join(err, s.Stable.SetUint64([]byte(key), 0))
	}
	err = errors.Join(err, s.Stable.Set([]byte(KeyLastVoteCand), nil), s.dropSnapshots())
	if err != nil {
		return fmt.Errorf("clear the Raft state: %w", err)
	}
	return nil
}

// CheckReplayable returns an error if the Raft log depends on a snapshot that is missing or unreadable.
func (s *Store) CheckReplayable() error {
	first, err := s.Logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read the Raft log: %w", err)
	}
	list, err := s.Snapshots.List()
	if err != nil {
		return fmt.Errorf("list the sentinel's snapshots: %w", err)
	}
	damage := errors.New("a snapshot is missing")
	for _, snapshot := range list {
		if first > snapshot.Index+1 {
			break
		}
		_, r, err := s.Snapshots.Open(snapshot.ID)
		if err == nil {
			return r.Close()
		}
		damage = fmt.Errorf("snapshot %s: %w", snapshot.ID, err)
	}
	if first <= 1 && len(list) == 0 {
		return nil
	}
	return damage
}

// LastCommand returns the index of the last command entry at or before upTo, or 0 if there is none
// after the latest snapshot.
func (s *Store) LastCommand(upTo uint64) (uint64, error) {
	first, err1 := s.Logs.FirstIndex()
	last, err2 := s.Logs.LastIndex()
	if err := errors.Join(err1, err2); err != nil {
		return 0, fmt.Errorf("read the Raft log: %w", err)
	}
	snapshots, err := s.Snapshots.List() // newest first
	if err != nil {
		return 0, fmt.Errorf("list the sentinel's snapshots: %w", err)
	}
	if len(snapshots) > 0 { // a snapshot from the leader leaves a gap in the log before it
		first = max(first, snapshots[0].Index+1)
	}
	for i := min(last, upTo); i > 0 && i >= first; i-- {
		var e raft.Log
		if err := s.Logs.GetLog(i, &e); err != nil {
			return 0, fmt.Errorf("read the Raft log: %w", err)
		}
		if e.Type == raft.LogCommand {
			return i, nil
		}
	}
	return 0, nil
}

// ReplayedLog is the cluster state reconstructed from a store without running Raft.
type ReplayedLog struct {
	Servers []raft.Server    // latest configuration, possibly uncommitted
	Agreed  *failover.Agreed // state after all entries, including uncommitted ones
}

// ReplayLog loads the latest snapshot and applies all later log entries.
func (s *Store) ReplayLog() (*ReplayedLog, error) {
	v := &ReplayedLog{Agreed: &failover.Agreed{}}
	from, err := s.restoreSnapshot(v)
	if err != nil {
		return nil, err
	}
	last, err := s.Logs.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("read the Raft log: %w", err)
	}
	for i := from + 1; i <= last; i++ {
		var e raft.Log
		if err := s.Logs.GetLog(i, &e); err != nil {
			return nil, fmt.Errorf("read Raft log entry %d: %w", i, err)
		}
		switch e.Type {
		case raft.LogConfiguration:
			v.Servers = raft.DecodeConfiguration(e.Data).Servers
		case raft.LogCommand:
			if c, err := failover.DecodeCommand(e.Data); err == nil {
				v.Agreed.Apply(i, c)
			}
		}
	}
	return v, nil
}

// restoreSnapshot loads the latest snapshot, if any, into v and returns its last index.
func (s *Store) restoreSnapshot(v *ReplayedLog) (index uint64, err error) {
	list, err := s.Snapshots.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	meta, r, err := s.Snapshots.Open(list[0].ID)
	if err != nil {
		return 0, fmt.Errorf("open the newest snapshot: %w", err)
	}
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, MaxStateBytes))
	if err != nil {
		return 0, fmt.Errorf("read the newest snapshot: %w", err)
	}
	if v.Agreed, err = failover.ReadSnapshot(b); err != nil {
		return 0, err
	}
	v.Servers = meta.Configuration.Servers
	return meta.Index, nil
}
