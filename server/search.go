package server

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/indexes"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/persist"
)

// indexHost adapts the server to indexes.Host.
type indexHost struct{ s *Server }

var _ indexes.Host = indexHost{}

func (h indexHost) Mono() time.Duration { return h.s.loop.Mono() }

func (h indexHost) Loading() bool { return h.s.loads.Active() }

func (h indexHost) After(d time.Duration, do func()) (cancel func()) {
	t := h.s.loop.After(d, func() {
		do()
		h.s.flushEffects()
	})
	return func() { h.s.loop.Cancel(t) }
}

func (h indexHost) IsReplica() bool { return h.s.isReplica() }

func (h indexHost) Room() int64 {
	return int64(min(h.s.cfg.MaxMemory, math.MaxInt64)) - h.s.usedMemory() + h.s.notCounted()
}

func (h indexHost) MayDelete() bool { return h.s.allows(admission.IndexDrop) }

func (h indexHost) Delete(keys [][]byte) { h.s.removeKeys(indexes.DB, keys) }

func (h indexHost) Changed(n, db int, command ...[]byte) {
	h.s.snap.Changes += n
	h.s.Effect(db, command...)
}

func (h indexHost) MayUse(ctx *command.Ctx, prefix []byte, writes bool) bool {
	return sessionOf(ctx).permits(func(u *acl.User) bool { return u.HasPrefix(ctx.Cmd.ID, ctx.DBIndex, string(prefix), writes) })
}

func (h indexHost) Configure(ctx *command.Ctx, name, value string) error {
	by := config.SetContext{Loading: h.s.loads.Active(), Local: sessionOf(ctx).isLocal()}
	if err := h.s.cfg.Set([]config.Pair{{Name: name, Value: value}}, by); err != nil {
		return err
	}
	h.s.applyConfig()
	return nil
}

func (h indexHost) InSlices(ctx *command.Ctx, step func(more func() bool) bool, reply func() error) {
	h.s.inSlices(ctx, step, func() {
		if err := reply(); err != nil {
			h.s.replyError(sessionOf(ctx), err)
		}
	})
}

func (h indexHost) Finally(ctx *command.Ctx, do func()) {
	b := sessionOf(ctx).blocked
	if b == nil || b.kind != blockedSliced {
		do()
		return
	}
	cancel := b.onCancel
	b.onCancel = func() {
		cancel()
		do()
	}
}

func (h indexHost) Extend(p *indexes.Pieces) {
	if len(p.Buf) >= outputChunkSize {
		p.Full, p.Buf = append(p.Full, p.Buf), h.s.spareOut.Take(outputChunkSize)
	}
}

func (h indexHost) Send(ctx *command.Ctx, p *indexes.Pieces) {
	c := sessionOf(ctx)
	// Copy the pieces into the output if there is only one, or if c.out.Buf must not be replaced now.
	if len(p.Full) == 0 || c == h.s.running || c.wantsNoReply() {
		for _, buf := range append(p.Full, p.Buf) {
			c.out.Raw(buf)
			h.s.recycle(buf)
		}
		return
	}
	for _, buf := range append([][]byte{c.out.Buf}, p.Full...) {
		if len(buf) > 0 {
			c.sealBuffer(buf)
		}
	}
	c.out.Buf = p.Buf
}

// indexAux returns the RDB aux fields that recreate modules, slot migration state, search indexes,
// dictionaries and vector graphs.
func (s *Server) indexAux() []persist.Aux {
	all := s.code.Definitions()
	if s.cluster != nil {
		all = append(all, s.cluster.Staged()...)
	}
	return append(append(all, s.indexes.Definitions()...), s.indexes.Graphs()...)
}

// defineIndexes creates the indexes and dictionaries stored in a snapshot. With merge, existing ones
// are kept. An unsupported definition, such as one from a newer version, is skipped; the keys still
// load.
func (s *Server) defineIndexes(commands [][]byte, merge bool) {
	if !merge {
		s.indexes.Clear()
	}
	for _, d := range commands {
		args, _, err := new(resp.Parser).Next(d, &s.limits.stream)
		if err == nil && len(args) == 2 && resp.Is(args[0], "PING") {
			s.handleStreamMessage(args[1])
			continue
		}
		if err != nil || len(args) < 3 {
			s.log.Warn().Msg("Skipping an index definition that cannot be parsed")
		} else if err := s.indexes.Define(args); err != nil {
			s.log.Warn().Str("index", string(args[1])).Err(err).Msg("Skipping an index that cannot be created")
		}
	}
}
