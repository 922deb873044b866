package raftnode

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// stateMachine is the state that Raft replicates. One goroutine calls all methods, in log order.
type stateMachine interface {
	// apply applies a committed entry and returns the result for the proposer.
	apply(index uint64, entry []byte) any
	// members is called with each committed configuration.
	members(index uint64, ms []Member)
	// encode serializes the whole state.
	encode() ([]byte, error)
	// decode replaces the whole state with a snapshot produced by encode.
	decode(state []byte) error
}

// fsm adapts a stateMachine to raft.FSM.
type fsm struct{ state stateMachine }

// applied is the response that fsm.Apply passes to the proposer's future.
type applied struct {
	index, term uint64
	result      any
}

func (f fsm) Apply(l *raft.Log) any {
	return applied{l.Index, l.Term, f.state.apply(l.Index, l.Data)}
}

func (f fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.state.members(index, membersOf(c))
}

func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	b, err := f.state.encode()
	return encodedState(b), err
}

func (f fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, raftstore.MaxStateBytes+1))
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	if len(b) > raftstore.MaxStateBytes {
		return fmt.Errorf("snapshot larger than %d bytes", raftstore.MaxStateBytes)
	}
	return f.state.decode(b)
}

// encodedState is a serialized state that implements raft.FSMSnapshot.
type encodedState []byte

func (s encodedState) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (encodedState) Release() {}
