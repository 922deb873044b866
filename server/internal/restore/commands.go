package restore

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
)

// Commands returns the command table entries.
func (m *Manager) Commands() []command.Row {
	return []command.Row{
		{Name: "DATASET BEGIN", Run: m.cmdDatasetBegin},
		{Name: "DATASET APPEND", Run: m.cmdDatasetAppend},
		{Name: "DATASET COMMIT", Run: m.cmdDatasetCommit},
		{Name: "DATASET ABORT", Run: m.cmdDatasetAbort},
		{Name: "DATASET IMPORT", Run: m.cmdDatasetImport},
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
func (m *Manager) cmdDatasetBegin(ctx *command.Ctx) error {
	c := m.host.Client(ctx)
	if err := m.checkRestore(c, ctx.Cmd); err != nil {
		return err
	}
	if u := m.upload; u != nil {
		if u.client.Blocked() || m.loop.TurnMono-u.activeAt < uploadIdleLimit {
			return resp.Errorf("ERR An upload from %s is already in progress", u.client.Addr())
		}
		m.DiscardUpload(u.client, "it is idle, and another upload begins")
	}
	m.beginUpload(c)
	return nil
}

// DATASET APPEND bytes
func (m *Manager) cmdDatasetAppend(ctx *command.Ctx) error {
	u, err := m.uploadOf(m.host.Client(ctx))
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

// DATASET COMMIT size crc32c [SLOTS ranges] [IMPORT marker]
//
// A refused COMMIT keeps the upload, so that the client can try again.
func (m *Manager) cmdDatasetCommit(ctx *command.Ctx) error {
	c := m.host.Client(ctx)
	size, ok := resp.ParseInt(ctx.Args[2])
	checksum, err := strconv.ParseUint(string(ctx.Args[3]), 10, 32)
	if !ok || err != nil {
		return resp.ErrNotInteger
	}
	options, marker := ctx.Args[4:], ""
	if n := len(options) - 2; n >= 0 && resp.Is(options[n], "IMPORT") {
		options, marker = options[:n], string(options[n+1])
	}
	slots, err := m.parseRestoreSlots(options)
	if err != nil {
		return err
	}
	u, err := m.uploadOf(c)
	if err != nil {
		return err
	}
	cmd, reply := ctx.Cmd, c.Later(nil)
	u.whenWritten(func() {
		err := u.verify(size, uint32(checksum))
		if err == nil {
			err = cmp.Or(m.checkRestore(c, cmd), m.checkMarker(marker))
		}
		if err == nil {
			err = refuseRestore(m.checkRestoreSlots(slots))
		}
		if err != nil {
			reply(func() error { return err })
			return
		}
		m.upload = nil
		m.beginRestore(u, slots, reply)
	})
	return nil
}

// parseRestoreSlots parses the SLOTS option. The result is nil outside cluster mode.
func (m *Manager) parseRestoreSlots(args [][]byte) (*slot.Set, error) {
	switch {
	case len(args) == 0 && !m.cfg.ClusterEnabled:
		return nil, nil
	case len(args) == 0:
		return nil, resp.Errorf("ERR DATASET COMMIT requires SLOTS in cluster mode")
	case len(args) != 2 || !resp.Is(args[0], "SLOTS"):
		return nil, resp.ErrSyntax
	case !m.cfg.ClusterEnabled:
		return nil, resp.Errorf("ERR This instance has cluster support disabled")
	}
	slots, err := slot.ParseSet(string(args[1]))
	if err != nil {
		return nil, resp.Errorf("ERR %.200s", err)
	}
	return slots, nil
}

// DATASET ABORT
func (m *Manager) cmdDatasetAbort(ctx *command.Ctx) error {
	m.DiscardUpload(m.host.Client(ctx), "the client aborted it")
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
		"COMMIT <size> <crc32c> [SLOTS <ranges>] [IMPORT <marker>]",
		"    Replace this master's dataset with the upload, after saving a rescue file.",
		"    In cluster mode, <ranges> must be this node's slots, such as 0-99,200.",
		"ABORT",
		"    Discard the upload.",
		"IMPORT [<expected> <marker> [<commands>]]",
		"    Return the import marker, or execute replicated commands and replace the marker.",
		"    While there is a marker, other writes are refused. Used by vedette migrate.",
	)
	return nil
}

// checkRestore returns an error unless c may start a restore with cmd now.
func (m *Manager) checkRestore(c Client, cmd *command.Command) error {
	switch {
	case !c.MayWriteAll(cmd):
		return errRestoreKeys
	case m.running != nil:
		return errRestoreRunning
	case m.loads.Active():
		return resp.ErrLoading
	}
	return refuseRestore(m.host.Refusal(admission.Restore))
}

// refuseRestore turns the reason for refusing a restore into an error reply. It returns nil for nil.
func refuseRestore(reason error) error {
	if reason == nil {
		return nil
	}
	return resp.Errorf("ERR Cannot restore: %s", reason)
}

// checkRestoreSlots returns an error unless this node owns exactly the given slots. slots is nil outside
// cluster mode.
func (m *Manager) checkRestoreSlots(slots *slot.Set) error {
	if slots == nil {
		return nil
	}
	if own := m.host.Slots(); *own != *slots {
		return fmt.Errorf("this node has the slots %.200q, not %.200q", own.String(), slots.String())
	}
	return nil
}
