package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/script"
)

// player implements loader.Player. It restores function libraries and indexes, and replays AOF commands
// through an internal session.
type player struct {
	s       *Server
	c       *session // nil unless loading an AOF
	policy  script.Policy
	lookups command.Lookups
	ran     int // commands replayed
	failed  int // commands that returned an error
}

func (s *Server) newPlayer(o loadOptions) *player {
	p := &player{s: s, policy: script.Clear}
	if o.Merge {
		p.policy = script.Replace
	}
	if o.AppendOnly != nil {
		p.c = s.newSession()
		s.lastSessionID-- // internal sessions do not consume a client ID
		p.c.class, p.c.authenticated = classMaster, true
		p.c.ctx.Lookups = &p.lookups
	}
	return p
}

func (p *player) Libraries(sources [][]byte) error {
	return p.s.code.RestoreFunctions(sources, p.policy)
}

func (p *player) Indexes(commands [][]byte) {
	merge := p.policy == script.Replace
	p.s.proxies.Clear() // commands also restores the table of proxy sessions
	p.s.defineIndexes(p.s.code.DefineModules(commands, merge), merge)
}

func (p *player) Select(db int) { p.c.selectDB(db) }

func (p *player) Selected() *keyspace.DB { return p.c.ctx.DB }

func (p *player) Spared(commands, elements int) {
	p.ran += commands
	p.s.dirty += elements
}

func (p *player) Run(args [][]byte) error {
	cmd, err := p.find(args)
	if err != nil || cmd.Name == "MULTI" || cmd.Name == "EXEC" {
		return err
	}
	if err = p.execute(cmd, args); err == nil {
		return nil
	}
	var replyErr *resp.Error
	if cmd.Name == "SELECT" || cmd.Name == "SWAPDB" || !errors.As(err, &replyErr) {
		return fmt.Errorf("%s: %w", cmd.Name, err)
	}
	if p.failed++; p.failed <= 10 {
		p.s.log.Warn().Str("command", cmd.Name).Str("error", err.Error()).Msg("A command failed during AOF replay")
	}
	return nil
}

// find looks up a command by its original name and checks its arity.
func (p *player) find(args [][]byte) (*command.Command, error) {
	cmd := p.s.table.Original(args[0])
	if cmd != nil && cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	switch {
	case cmd == nil || cmd.Run == nil:
		return nil, loader.UnknownCommand(args[0][:min(len(args[0]), 128)])
	case !cmd.ArityOK(len(args)):
		return nil, fmt.Errorf("wrong number of arguments: the command %s with %d arguments", cmd.Name, len(args))
	}
	return cmd, nil
}

// execute runs a command without propagating it, and returns its error, if any.
func (p *player) execute(cmd *command.Command, args [][]byte) error {
	s, ctx := p.s, &p.c.ctx
	p.ran++
	ctx.Begin(cmd, args)
	ctx.Now, ctx.Obey, ctx.Scratch = s.loop.TurnWall, true, s.scratch[:0]
	p.c.out.Buf = p.c.out.Buf[:0]
	s.replaying = true
	err := cmd.Run(ctx)
	s.replaying = false
	s.dirty += ctx.Dirty() // these changes are not in the RDB file yet
	s.reclaimScratch(ctx)
	if err == nil && len(p.c.out.Buf) > 0 && p.c.out.Buf[0] == '-' {
		err = errors.New(strings.TrimSpace(string(p.c.out.Buf)))
	}
	return err
}
