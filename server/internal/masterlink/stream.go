package masterlink

import (
	"cmp"
	"fmt"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// DB returns the database selected by the master's stream.
func (l *Link) DB() int { return l.db }

// RestoreDB sets the selected database from a file that was loaded at startup. recorded is the index in
// the file, and db the one to use in its place.
func (l *Link) RestoreDB(db, recorded int) { l.db, l.noDB = db, recorded >= l.databases }

// Synced is like RestoreDB for the snapshot of a full sync, which also ends any divergence.
func (l *Link) Synced(db, recorded int) {
	if l.RestoreDB(db, recorded); l.noDB {
		l.db = 0
	}
	l.skipped, l.skippedNames = 0, nil
}

// SelectDB sets the selected database after the stream has moved to another offset.
func (l *Link) SelectDB(db int) {
	if db >= l.databases {
		l.db, l.noDB = 0, true
	} else if db != l.db {
		l.db, l.noDB = db, false
	}
}

// InheritDB makes the master link, the stream and the AOF agree on the selected database after a
// demotion, because a partial resync does not repeat the SELECT.
func (l *Link) InheritDB() {
	stream := l.repl.Stream()
	if stream.DB() >= 0 {
		l.db, l.noDB = stream.DB(), false
		return
	}
	stream.SetDB(l.db)
	if l.db != 0 && l.aof.Follows() { // the current AOF file may have no SELECT yet
		l.aof.Insert(aof.AppendSelect(nil, l.db))
	}
}

// Offset returns the replication offset after the executed commands, including an open transaction.
func (l *Link) Offset() replication.Offset {
	return l.repl.Stream().Offset() + replication.Offset(l.unapplied.Len())
}

// Applied appends executed bytes of the master's stream to the local backlog, and reports whether the
// backlog grew. A transaction is appended only once complete. db is the database selected after p,
// inMulti is set if a transaction is open after p, and noChange means that p modifies no data.
// If p is large, the backlog shares it, so it must never be modified.
func (l *Link) Applied(p []byte, db int, inMulti, noChange bool) bool {
	l.db = db
	switch large := len(p) >= rope.Large; {
	case large || inMulti || l.unapplied.Len() > 0:
		l.changes = !noChange || l.changes && l.unapplied.Len() > 0
		if large {
			l.unapplied.Share(p)
		} else {
			l.unapplied.Append(p)
		}
		if inMulti {
			return false
		}
		l.repl.Stream().AppendBuffer(&l.unapplied, l.changes)
		l.repl.Stream().SetDB(db)
		l.unapplied.Reset()
	case noChange:
		l.repl.AppliedMessages(p, db)
	default:
		l.repl.Applied(p, db)
	}
	l.ackDue = l.ackDue || l.repl.Keeping() // in no-loss mode the master waits for this ACK
	return true
}

// Pad holds back an empty line of the master's stream. It may stand for a part of a command that another server
// has, so the offset must not advance before the next command begins.
func (l *Link) Pad(p []byte) { l.padding = append(l.padding, p...) }

// EndPadding applies the lines held back by Pad. It must be called before each command is executed.
func (l *Link) EndPadding() {
	if p := l.padding; p != nil {
		l.padding = nil
		l.aof.Applied(l.Offset(), p, true)
		l.Applied(p, l.db, false, true)
	}
}

// Disconnected discards padding and an incomplete transaction, which the master will resend. The selected database
// stays, because a partial resync does not repeat the SELECT.
func (l *Link) Disconnected() {
	l.unapplied.Reset()
	l.padding = nil
}

// ScheduleAck makes the next call of SendDueAck send an ACK.
func (l *Link) ScheduleAck() { l.ackDue = true }

// SendDueAck runs once per event-loop iteration, so that one ACK covers all its commands.
func (l *Link) SendDueAck() {
	if l.ackDue {
		if l.ackDue = false; !l.repl.AckWaitsForFsync() {
			l.repl.SendAck()
		}
	}
}

// maxSkippedNames bounds the number of distinct names logged, since the master can send arbitrary
// names.
const maxSkippedNames = 128

// Skip records a replicated command that failed with err. cmd is nil if the command is unknown. The replica
// has then diverged until the next full sync.
func (l *Link) Skip(cmd *command.Command, args [][]byte, err error) {
	l.skipped++
	l.repl.Skipped(l.loop.Now())
	name := string(args[0][:min(len(args[0]), 128)])
	if cmd != nil {
		name = cmd.Full
	}
	if l.skippedNames[name] || len(l.skippedNames) >= maxSkippedNames {
		return
	}
	if l.skippedNames == nil {
		l.skippedNames = make(map[string]bool)
	}
	l.skippedNames[name] = true
	l.log.Error().Msgf("== CRITICAL == This replica is sending an error to its master: '%s' after processing the command '%s'. "+
		"Its data differs from the master's until the next full synchronization", l.host.ForLog(err), name)
}

// SkippedCommands returns the INFO field slave_skipped_commands. It is at least 1 on a diverged
// replica, because the divergence survives a restart and the count does not.
func (l *Link) SkippedCommands() uint64 {
	if !l.repl.Stream().Dataset().Skipped {
		return 0
	}
	return max(1, l.skipped)
}

// Admit is called with each replicated command and the result of its dispatch checks, before the command
// runs or is queued. If the command is about to fail and later commands depend on it, Admit returns the
// cause, with which the caller must call Halt. No part of an affected transaction is then applied.
func (l *Link) Admit(cmd *command.Command, args [][]byte, err error) (cause string) {
	switch name := args[0]; {
	case err != nil && (resp.Is(name, "SELECT") || resp.Is(name, "SWAPDB") || resp.Is(name, "MULTI") || resp.Is(name, "EXEC")):
		cause = fmt.Sprintf("%s failed (%v)", name, err)
	case err != nil:
	case cmd.Name == "SELECT":
		cause = l.missingDatabase(args[1])
		l.noDB = l.noDB && cause != ""
	case cmd.Name == "SWAPDB":
		cause = cmp.Or(l.missingDatabase(args[1]), l.missingDatabase(args[2]))
	case l.noDB && (cmd.Has(command.Write) || cmd.Script):
		cause = "it writes to a database that does not exist on this replica. " + l.databaseAdvice()
	}
	return cause
}

// Halt stops replication at a command that can be neither executed nor skipped.
func (l *Link) Halt(cause string) {
	l.skipped++
	l.repl.Halt(cause, l.loop.Now())
	l.host.ApplyActions()
}

// missingDatabase returns why a database cannot be used, or "" if it can.
func (l *Link) missingDatabase(index []byte) string {
	if n, ok := resp.ParseInt(index); ok && n >= 0 && n < int64(l.databases) {
		return ""
	}
	return fmt.Sprintf("it uses database %.20s. %s", index, l.databaseAdvice())
}

func (l *Link) databaseAdvice() string {
	if l.cfg.ClusterEnabled {
		return "A cluster node has only database 0: move the master's keys there, and set its cluster-databases to 1"
	}
	return fmt.Sprintf("This server's database count is %d: increase the databases directive", l.databases)
}
