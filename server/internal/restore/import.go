package restore

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/rescue"
)

// An import is a client that replicates another server into this master, as `vedette migrate run` does. The
// import marker is that client's note of what the dataset contains. It is part of the dataset: it changes in
// one transaction with the imported writes, and is replicated and saved with them. So after any failover or
// restart, it says exactly where to continue.
//
// While there is a marker, only the import changes the dataset. Other writes are refused, and keys neither
// expire nor are evicted, as on a replica.

const (
	// markerPrefix begins the argument of the PING that carries the marker.
	markerPrefix   = "vedette-import "
	maxMarkerBytes = 64 << 10
	// failedPrefix is prepended to the marker if a batch was applied in part.
	failedPrefix = "failed "
	// firstCopy is part of the marker for as long as the dataset may be this server's own.
	firstCopy = " first "
	// maxCacheMemory limits an imported cache, as a multiple of maxmemory. A cache is normally full, only the source
	// evicts, and the same keys take somewhat more or less memory here.
	maxCacheMemory = 1.25
)

var (
	errMarkerChanged = resp.NewError("CONFLICT The import marker has another value")
)

// Importer is the part of [Host] that executes an import's commands.
type Importer interface {
	// Import calls apply with a Replayer that propagates what it executes, starting in database 0.
	Import(apply func(Replayer) error) error
	// Announce propagates a message in the current transaction. closing is set if writes were allowed so far.
	Announce(message []byte, closing bool)
}

// Importing reports whether there is an import marker.
func (m *Manager) Importing() bool { return m.marker != "" }

func (m *Manager) importsCache() bool {
	return m.Importing() && m.cfg.MaxMemoryPolicy != config.NoEviction
}

// MayExceedMaxMemory reports whether an import may continue above maxmemory.
func (m *Manager) MayExceedMaxMemory() bool {
	return m.importsCache() && float64(m.host.DatasetMemory()) <= maxCacheMemory*float64(m.cfg.MaxMemory)
}

// rescueKind returns the kind of rescue file for the current dataset.
func (m *Manager) rescueKind() rescue.Kind {
	switch {
	case !m.Importing():
		return rescue.Plain
	case strings.Contains(m.marker, firstCopy):
		return rescue.Replaced
	}
	return rescue.Imported
}

// MarkerMessage returns the message that makes [Manager.Hear] set the current marker.
func (m *Manager) MarkerMessage() []byte { return []byte(markerPrefix + m.marker) }

// Hear applies a message from the master, the AOF or an RDB file, and reports whether it carried a marker.
func (m *Manager) Hear(message []byte) bool {
	marker, ok := bytes.CutPrefix(message, []byte(markerPrefix))
	if ok {
		m.marker = string(marker)
	}
	return ok
}

// ForgetMarker must be called when the dataset is replaced by anything but an upload.
func (m *Manager) ForgetMarker() { m.marker = "" }

// DATASET IMPORT [expected marker [commands]]
//
// Without arguments, it replies with the marker. Otherwise, if the marker is expected, it executes the
// commands of a replication stream and sets the marker, atomically. The empty marker ends the import.
func (m *Manager) cmdDatasetImport(ctx *command.Ctx) error {
	c, args := m.host.Client(ctx), ctx.Args[2:]
	switch {
	case len(args) == 1 || len(args) > 3:
		return resp.ErrSyntax
	case !c.MayWriteAll(ctx.Cmd):
		return errRestoreKeys
	case m.running != nil:
		return admission.ErrRestoring
	}
	if err := m.host.Refusal(admission.Restore); err != nil {
		return resp.Errorf("TRYAGAIN Cannot import: %s", err)
	}
	if len(args) == 0 {
		ctx.Out.BulkString(m.marker)
		return nil
	}
	next, commands := string(args[1]), []byte(nil)
	if len(args) == 3 {
		commands = args[2]
	}
	switch {
	case len(next) > maxMarkerBytes:
		return resp.Errorf("ERR The import marker is longer than %d bytes", maxMarkerBytes)
	case string(args[0]) != m.marker:
		return errMarkerChanged
	case len(commands) > 0 && m.marker == "":
		return resp.Errorf("ERR Set an import marker before sending commands")
	case len(commands) > 0:
		if err := m.host.Refusal(admission.Import); err != nil {
			return err
		}
	}
	err := m.host.Import(func(r Replayer) error { return playBatch(NewPlayer(r, c.CodePermissions()), commands) })
	if err != nil {
		next = failedPrefix + strings.TrimPrefix(m.marker, failedPrefix)
	}
	closing := m.marker == "" && next != ""
	m.marker = next
	m.host.Announce(m.MarkerMessage(), closing)
	c.AwaitReplicas()
	if err != nil {
		return resp.Errorf("IMPORTFAILED %s", resp.Printable(err.Error()))
	}
	ctx.Out.Status("OK")
	return nil
}

// playBatch executes encoded commands, up to the first that fails.
func playBatch(p *Player, commands []byte) error {
	var parser resp.Parser
	for len(commands) > 0 {
		args, n, err := parser.Next(commands, p.Limits())
		switch {
		case err != nil:
			return fmt.Errorf("invalid commands: %w", err)
		case n == 0:
			return errors.New("the last command is truncated")
		case len(args) > 0:
			if err := p.Run(args); err != nil {
				return err
			}
		}
		commands = commands[n:]
	}
	return nil
}

// checkMarker returns an error unless an upload that names the given marker may replace the dataset.
func (m *Manager) checkMarker(expected string) error {
	switch {
	case expected == m.marker:
		return nil
	case expected == "":
		return admission.ErrImporting
	}
	return errMarkerChanged
}
