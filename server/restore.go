package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/internal/redact"
	"github.com/vedette-ha/vedette/server/internal/restore"
	"github.com/vedette-ha/vedette/server/loader"
)

// restoreHost adapts the server to restore.Host.
type restoreHost struct{ s *Server }

func (h restoreHost) Client(ctx *command.Ctx) restore.Client { return uploader{sessionOf(ctx)} }
func (h restoreHost) ResumeWrites()                          { h.s.paused.End(pauses.Restore) }
func (h restoreHost) ApplyReplActions()                      { h.s.replicator.Apply() }
func (h restoreHost) Exit(cause error)                       { h.s.stopErr, h.s.loop.Stopped = cause, true }
func (h restoreHost) ForLog(err error) error                 { return redact.Error(h.s.cfg, err) }
func (h restoreHost) IsEmpty() bool                          { return h.s.isEmpty() }
func (h restoreHost) KeyCount() int                          { return h.s.keyCount() }
func (h restoreHost) Changes() int                           { return h.s.snap.Changes }
func (h restoreHost) SetChanges(n int)                       { h.s.snap.Changes = n }
func (h restoreHost) RDBPath() string                        { return h.s.cfg.RDBPath() }
func (h restoreHost) DropData()                              { h.s.dropKeysAndIndexes() }

func (h restoreHost) Refusal(a admission.Activity) error {
	if n := h.s.cluster; n != nil && !n.Myself().IsMaster() { // replication may not have followed yet
		return admission.ErrReplica
	}
	return h.s.refusal(a)
}

func (h restoreHost) PauseWrites() {
	h.s.paused.Writes(pauses.Restore)
}

func (h restoreHost) FailQueries(err error) {
	for _, w := range slices.Clone(h.s.sliced) {
		w.c.failWait(err)
	}
}

func (h restoreHost) DatasetMemory() int64 {
	s := h.s
	return s.usedMemory() - s.buffers.Total() - s.repl.Stream().Memory() - s.proxies.TableMemory() - s.pubsub.history.Memory()
}

func (h restoreHost) Slots() *slot.Set {
	own := new(slot.Set)
	for n := range own {
		own[n] = h.s.cluster.Held().Has(n)
	}
	return own
}

func (h restoreHost) SaveRescueFile(path string, done func(error)) {
	h.s.snap.SaveRescueFile(path, done)
}

func (h restoreHost) SaveRDB(path string, done func(error)) { h.s.snap.SaveRDB(path, done) }

func (h restoreHost) NewReplayer(from loader.Source) restore.Replayer { return h.s.newPlayer(from) }

// The following methods complete restore.Replayer.

func (p *player) Limits() *resp.Limits         { return &p.s.limits.stream }
func (p *player) HasModule(args [][]byte) bool { return p.s.code.HasModule(args) }

func (p *player) LibrarySources() [][]byte { return p.s.code.Engine.Codes() }

func (p *player) Define(commands [][]byte, keepModules bool) {
	p.s.defineIndexes(p.s.code.DefineModules(commands, keepModules), false)
}

// uploader adapts a session to restore.Client.
type uploader struct{ *session }

func (c uploader) Out() *resp.Writer { return &c.out }
func (c uploader) Blocked() bool     { return c.isBlocked() }
func (c uploader) PauseRead(on bool) { c.pauseRead(on) }

func (c uploader) MayWriteAll(cmd *command.Command) bool {
	for db := range c.srv.usableDatabases() {
		if !c.permits(func(u *acl.User) bool { return u.HasPrefix(cmd.ID, db, "", true) }) {
			return false
		}
	}
	return true
}

func (c uploader) CodePermissions() restore.Permissions {
	may := func(container, sub string) bool {
		parent := c.srv.table.Original([]byte(container))
		cmd := parent.Sub([]byte(sub))
		return slices.Contains(c.srv.table.All(), parent) && // rename-command has not disabled it
			!(cmd.Has(command.Protected) && c.srv.checkProtected(c.session, cmd) != nil) &&
			c.aclDenial(cmd, [][]byte{[]byte(container), []byte(sub)}, 0).Reason == acl.Allowed
	}
	return restore.Permissions{Functions: may("FUNCTION", "LOAD"), Modules: may("MODULE", "RESTORE")}
}

func (c uploader) AwaitFullSync() {
	c.Wrote()
	c.AwaitCopies()
	c.awaitsFullSync = c.accessedKeys
}
