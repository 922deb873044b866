package server

import (
	"errors"
	"strings"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/restore"
)

// This file implements restore.Importer.

func (h restoreHost) Import(apply func(restore.Replayer) error) error {
	s, client := h.s, h.s.running
	c := s.newSession()
	c.authenticated, c.inExec, c.imports = true, true, true
	s.running = c
	defer func() { s.running = client }()
	return apply(importPlayer{&player{s: s, c: c}})
}

func (h restoreHost) Announce(message []byte, closing bool) {
	s := h.s
	s.propagate(toAll, max(s.streamDB(), 0), pingName, message)
	s.snap.Changes++
	s.running.ctx.NoEffect()
	if !closing {
		return
	}
	s.sessions.Each(func(c *session) { // a blocked pop would take imported elements
		if c.awaitsReply() && c.blocked.kind == blockedKeys && c.blocked.cmd.Has(command.Write) {
			c.failWait(admission.ErrImporting)
		}
	})
}

func (c uploader) AwaitReplicas() { c.AwaitCopies() }

// importPlayer is a player whose commands are propagated.
type importPlayer struct{ *player }

func (p importPlayer) Execute(cmd *command.Command, args [][]byte) error {
	out := &p.c.out
	out.Buf = out.Buf[:0]
	if p.s.call(p.c, cmd, args); len(out.Buf) > 0 && out.Buf[0] == '-' {
		return errors.New(strings.TrimSpace(string(out.Buf[1:])))
	}
	return nil
}

// replaysWrites reports whether the session's commands have been executed by another server already. They
// must have the same effect here, regardless of local limits and of this server's clock.
func (c *session) replaysWrites() bool {
	return c.class == classMaster || c.isMigrationSource() || c.imports
}
