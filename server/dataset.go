package server

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// DATASET replaces the dataset of a running master with an upload: an RDB file, optionally followed by
// commands. This file has the commands and their preconditions. See dataset_upload.go for the transfer,
// dataset_restore.go for the replacement, and dataset_player.go for what an upload may contain.

func (s *Server) datasetCommands() []command.Row {
	return []command.Row{
		{Name: "DATASET BEGIN", Run: s.cmdDatasetBegin},
		{Name: "DATASET APPEND", Run: s.cmdDatasetAppend},
		{Name: "DATASET COMMIT", Run: s.cmdDatasetCommit},
		{Name: "DATASET ABORT", Run: s.cmdDatasetAbort},
		{Name: "DATASET HELP", Run: cmdDatasetHelp},
	}
}

// uploadIdleLimit is how long an upload must be idle before another client may replace it.
const uploadIdleLimit = 2 * time.Minute

var (
	errNoUpload       = resp.NewError("ERR This connection has no upload in progress: send DATASET BEGIN first")
	errRestoreRunning = resp.NewError("ERR A restore is already in progress")
	errRestoreKeys    = resp.NewError("NOPERM DATASET requires permission to write all keys in all databases")
)

// DATASET BEGIN
func (s *Server) cmdDatasetBegin(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if err := s.checkRestore(c, ctx.Cmd); err != nil {
		return err
	}
	if u := s.upload; u != nil {
		if u.client.isBlocked() || s.loop.TurnMono-u.activeAt < uploadIdleLimit {
			return resp.Errorf("ERR An upload from %s is already in progress", u.client.addr())
		}
		s.discardUpload(u.client, "it is idle, and another upload begins")
	}
	s.beginUpload(c)
	return nil
}

// DATASET APPEND bytes
func (s *Server) cmdDatasetAppend(ctx *command.Ctx) error {
	u, err := s.uploadOf(sessionOf(ctx))
	if err != nil {
		return err
	}
	u.append(ctx.Args[2])
	if len(u.pending) < maxPendingUpload && u.err == nil {
		ctx.Out.Status("OK")
		return nil
	}
	u.replyWhenWritten()
	return nil
}

// DATASET COMMIT size crc32c [SLOTS ranges]
//
// A refused COMMIT keeps the upload, so that the client can try again.
func (s *Server) cmdDatasetCommit(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	size, ok := resp.ParseInt(ctx.Args[2])
	checksum, err := strconv.ParseUint(string(ctx.Args[3]), 10, 32)
	if !ok || err != nil {
		return resp.ErrNotInteger
	}
	slots, err := s.parseRestoreSlots(ctx.Args[4:])
	if err != nil {
		return err
	}
	u, err := s.uploadOf(c)
	if err != nil {
		return err
	}
	cmd, reply := ctx.Cmd, c.Later(nil)
	u.whenWritten(func() {
		err := u.verify(size, uint32(checksum))
		if err == nil {
			err = s.checkRestore(c, cmd)
		}
		if err == nil {
			err = refuseRestore(s.checkRestoreSlots(slots))
		}
		if err != nil {
			reply(func() error { return err })
			return
		}
		s.upload = nil
		s.beginRestore(u, slots, reply)
	})
	return nil
}

// parseRestoreSlots parses the SLOTS option. The result is nil outside cluster mode.
func (s *Server) parseRestoreSlots(args [][]byte) (*slot.Set, error) {
	switch {
	case len(args) == 0 && s.cluster == nil:
		return nil, nil
	case len(args) == 0:
		return nil, resp.Errorf("ERR DATASET COMMIT requires SLOTS in cluster mode")
	case len(args) != 2 || !resp.Is(args[0], "SLOTS"):
		return nil, resp.ErrSyntax
	case s.cluster == nil:
		return nil, resp.Errorf("ERR This instance has cluster support disabled")
	}
	slots, err := slot.ParseSet(string(args[1]))
	if err != nil {
		return nil, resp.Errorf("ERR %.200s", err)
	}
	return slots, nil
}

// DATASET ABORT
func (s *Server) cmdDatasetAbort(ctx *command.Ctx) error {
	s.discardUpload(sessionOf(ctx), "the client aborted it")
	ctx.Out.Status("OK")
	return nil
}

// DATASET HELP
func cmdDatasetHelp(ctx *command.Ctx) error {
	ctx.Help(
		"BEGIN",
		"    Start an upload on this connection.",
		"APPEND <bytes>",
		"    Add to the upload: an RDB file, optionally followed by write commands.",
		"COMMIT <size> <crc32c> [SLOTS <ranges>]",
		"    Replace this master's dataset with the upload, after saving a rescue file.",
		"    In cluster mode, <ranges> must be this node's slots, such as 0-99,200.",
		"ABORT",
		"    Discard the upload.",
	)
	return nil
}

// checkRestore returns an error unless c may start a restore with cmd now.
func (s *Server) checkRestore(c *session, cmd *command.Command) error {
	for db := range s.usableDatabases() {
		if !c.permits(func(u *acl.User) bool { return u.HasPrefix(cmd.ID, db, "", true) }) {
			return errRestoreKeys
		}
	}
	switch {
	case s.restore != nil:
		return errRestoreRunning
	case s.loads.Active():
		return resp.ErrLoading
	}
	return refuseRestore(s.restoreObstacle())
}

// refuseRestore turns the reason for refusing a restore into an error reply. It returns nil for nil.
func refuseRestore(reason error) error {
	if reason == nil {
		return nil
	}
	return resp.Errorf("ERR Cannot restore: %s", reason)
}

// restoreObstacle returns the reason why the dataset must not be replaced now, or nil. A restore checks
// it before and after the load.
func (s *Server) restoreObstacle() error {
	others := s.paused
	others.restore = frontend.Pause{}
	stale := s.repl.Stale(replication.Writes, s.loop.Now())
	switch {
	case s.isReplica(), s.cluster != nil && !s.cluster.Myself().IsMaster():
		return errors.New("this server is a replica")
	// A master that lacks replicas may restore: it acknowledges that only once they have the dataset.
	case stale != replication.NotStale && stale != replication.LacksReplicas:
		return errors.New("this master is waiting for its role to be confirmed")
	case s.repl.FailoverState() != replication.NoFailover:
		return errors.New("a failover is in progress")
	case s.shutdown != nil:
		return errors.New("the server is shutting down")
	case s.cluster != nil && s.cluster.SlotsInTransit():
		return errors.New("a slot is being migrated or is open")
	case others.kind(s.loop.TurnWall) != frontend.PauseNone:
		return errors.New("writes are paused by a failover, CLIENT PAUSE or MIGRATE")
	}
	return nil
}

// checkRestoreSlots returns an error unless this node owns exactly the given slots. slots is nil outside
// cluster mode.
func (s *Server) checkRestoreSlots(slots *slot.Set) error {
	if slots == nil {
		return nil
	}
	var own slot.Set
	for n := range own {
		own[n] = s.cluster.Held().Has(n)
	}
	if own != *slots {
		return fmt.Errorf("this node has the slots %.200q, not %.200q", own.String(), slots.String())
	}
	return nil
}
