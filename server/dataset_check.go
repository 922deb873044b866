package server

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/restore"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/script"
)

// ReplayChecker tells whether DATASET COMMIT would refuse a command of a replication stream. It executes
// the command as a restore does, but on an empty dataset, so it needs no memory for the data. It cannot
// find a failure that only some data causes. It is not safe for concurrent use.
type ReplayChecker struct {
	player  *player
	filter  *restore.Player // passes on to player what a restore accepts
	checked int
}

// missingState matches the errors that only say that a key, index, library or database is absent.
var missingState = regexp.MustCompile(`(?i) failed: -?(NOGROUP |.*(no such |not exist|n't exist|key to exist|unknown index|created at the root|` +
	`objects are the same|DB index is out of range)|(ERR )?(library |function |element )?not found)`)

// NewReplayChecker returns a checker. It opens no file or port. The caller must call Close.
func NewReplayChecker() (*ReplayChecker, error) {
	cfg, err := LoadConfig("", []conf.Directive{{Name: "save", Args: []string{""}}})
	if err != nil {
		return nil, err
	}
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Virtual: true})
	if err != nil {
		return nil, err
	}
	// These can allocate far more than the size of their arguments, so only their arity is checked.
	for _, name := range []string{"setbit", "setrange", "bitfield", "bf.reserve", "bf.insert", "bf.loadchunk", "cf.reserve", "cf.insert", "cf.insertnx",
		"cf.loadchunk", "cms.initbydim", "cms.initbyprob", "topk.reserve", "tdigest.create", "module|restore"} {
		s.table.Named([]byte(name)).Run = func(*command.Ctx) error { return nil }
	}
	p := s.newPlayer(loader.Source{AppendOnly: []loader.Part{}})
	s.running = p.c // as during a load, no key expires
	return &ReplayChecker{player: p, filter: restore.NewPlayer(p, restore.Permissions{Functions: true, Modules: true})}, nil
}

// Check returns the error with which a restore would fail at the command args, or nil. The error may quote
// an argument.
func (c *ReplayChecker) Check(args [][]byte) error {
	err := c.filter.Run(args)
	if err != nil && len(args) > 2 && strings.Contains(err.Error(), "NOGROUP") {
		// These commands look for their consumer group before they parse their options.
		_ = c.filter.Run([][]byte{[]byte("XGROUP"), []byte("CREATE"), args[1], args[2], []byte("0"), []byte("MKSTREAM")})
		err = c.filter.Run(args)
	}
	c.clear(args)
	if err == nil || missingState.MatchString(err.Error()) {
		return nil
	}
	return err
}

// clear removes whatever the command args has created.
func (c *ReplayChecker) clear(args [][]byte) {
	s, db := c.player.s, c.player.Selected()
	if db.Len() > 0 && len(args) > 1 {
		db.Delete(args[1]) // the usual case
	}
	if db.Len() > 0 {
		var keys [][]byte
		db.Each(func(e keyspace.Entry) bool {
			keys = append(keys, bytes.Clone(e.Key()))
			return true
		})
		for _, key := range keys {
			db.Delete(key)
		}
	}
	switch cmd := c.player.c.ctx.Cmd; {
	case cmd == nil:
	case cmd.Parent != nil && cmd.Parent.Name == "FUNCTION":
		_ = s.code.RestoreFunctions(nil, script.Clear) // loads nothing, and so cannot fail
	case strings.HasPrefix(cmd.Name, "FT."):
		s.indexes.Clear()
	}
	c.player.c.ctx.Cmd = nil
	if c.checked++; c.checked%1024 == 0 { // in place of the server's cron
		s.space.Maintain(nil)
	}
}

// Close releases the checker's memory.
func (c *ReplayChecker) Close() {
	s := c.player.s
	s.running = nil
	s.cleanup()
	s.space.Close()
}
