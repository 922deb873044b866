package snapshot

import (
	"context"
	"io"
	"os"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/persist"
)

// This file starts the snapshots of AOF rewrites, restores and slot migrations.

// BeginBase starts the snapshot that becomes the base of a rewritten AOF.
func (m *Manager) BeginBase(r *appendonly.Rewrite) error {
	j, err := m.begin()
	if err == nil {
		j.aof, j.done = r, func(err error) { m.aof.BaseEnded(r, err) }
	}
	return err
}

// GiveUpBase cancels that snapshot, if it is still running.
func (m *Manager) GiveUpBase(r *appendonly.Rewrite) {
	if j := m.job; j != nil && j.aof == r {
		j.cancel()
	}
}

// EncodeNow feeds an AOF base to the encoder that run drives, and blocks the event loop meanwhile.
func (m *Manager) EncodeNow(run func(*persist.Encoder) error) error { return m.encodeNow(true, run) }

// PostponeRewrite aborts a running AOF rewrite so that another snapshot can start. The rewrite is
// retried later.
func (m *Manager) PostponeRewrite() {
	m.aof.Postpone()
	if j := m.job; j != nil && j.aof != nil {
		j.abort()
		m.job = nil
	}
}

// baseProducer returns the function that the snapshot goroutine runs to write an AOF base file.
func (j *job) baseProducer() func(ctx context.Context) (*os.File, error) {
	enc, slow, write := j.encoder, j.m.saveDelay(j.encoder), j.m.aof.BaseWriter(j.aof)
	return func(ctx context.Context) (*os.File, error) {
		err := write(func(w io.Writer) error { return enc.Run(ctx, slow(ctx, j.pacer.Writer(ctx, w))) })
		if err != nil {
			enc.Abort(err) // in case the file could not be opened and Run never ran
		}
		return nil, err
	}
}

// SaveRescueFile replaces the running snapshot with one that saves the dataset to path, and then calls done.
func (m *Manager) SaveRescueFile(path string, done func(error)) {
	m.Abort()
	j, err := m.begin()
	if err != nil {
		done(err)
		return
	}
	j.path, j.done = path, done
	j.seal()
}

// SaveRDB saves a restored dataset to path, and then calls done. Replicas may get the file too.
func (m *Manager) SaveRDB(path string, done func(error)) {
	m.saves++
	m.lastTry = m.loop.TurnWall / 1000
	j, err := m.begin()
	finish := func(err error) {
		m.saved(j, err)
		done(err)
	}
	if err != nil {
		finish(err)
		return
	}
	j.path, j.done, j.sync = path, finish, m.repl.OfferSnapshot()
	j.seal()
}

// ExportSlots writes the keys of some slots to w, as commands. ended receives the result.
func (m *Manager) ExportSlots(slots []int, w io.Writer) (ended <-chan error, cancel func(), err error) {
	if err := m.repl.Stale(replication.Slots, m.loop.Now()).Err(); err != nil {
		return nil, nil, err
	}
	j, err := m.begin()
	if err != nil {
		return nil, nil, err
	}
	j.scan.KeepSlots(slots)
	j.functions, j.indexes, j.sizes = nil, nil, nil // per-node state is not part of a slot snapshot
	result := make(chan error, 1)
	j.migrationOut, j.done = w, func(error) { result <- j.err }
	j.seal()
	return result, func() {
		if m.job == j {
			j.cancel()
		}
	}, nil
}
