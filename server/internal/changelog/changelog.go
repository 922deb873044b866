// Package changelog records who last changed settings and users, or removed data in bulk, for the sentinels'
// timeline and the log file. It never records a password or a key.
package changelog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Author is the client that makes a change.
type Author interface {
	// Application describes it by what its connection pool has in common, and Identity by its connection.
	Application() string
	Identity() string
}

// Log holds the latest changes. It belongs to the event loop.
type Log struct {
	cfg     *config.Config
	log     *zerolog.Logger
	loop    *loop.Loop
	recent  []info.Change // oldest first
	count   int64
	flushes flushCounts
}

// New returns an empty log.
func New(cfg *config.Config, log *zerolog.Logger, l *loop.Loop) *Log {
	return &Log{cfg: cfg, log: log, loop: l}
}

// Empty reports whether nothing has changed since the start.
func (l *Log) Empty() bool { return l.count == 0 }

// AppendInfo appends INFO changes.
func (l *Log) AppendInfo(b []byte) []byte {
	for i := range l.recent {
		b = l.recent[i].Append(b)
	}
	return b
}

// Record adds a change of a kind from package info.
func (l *Log) Record(c Author, kind, text string) {
	l.count++
	l.recent = append(l.recent[max(0, len(l.recent)+1-info.MaxChanges):],
		info.Change{Number: l.count, At: time.UnixMilli(l.loop.TurnWall), Kind: kind, Text: text, By: c.Application()})
}

// HasRemoval reports whether keys, scripts, functions or indexes have been removed in bulk.
func (l *Log) HasRemoval() bool {
	return slices.ContainsFunc(l.recent, func(c info.Change) bool { return c.Kind == info.ChangeFlush })
}

// WatchSettings returns a function that records how the named settings have changed since.
func (l *Log) WatchSettings(c Author, names []string) (record func()) {
	before := l.cfg.Get(names...)
	return func() {
		for i, p := range l.cfg.Get(names...) {
			name, old := strings.ToLower(p.Name), before[i].Value
			switch {
			case p.Value == old:
			case l.cfg.Secret(name) || !desired.MayShow(name, old) || !desired.MayShow(name, p.Value):
				l.Record(c, info.ChangeSetting, name+" changed")
			default:
				l.Record(c, info.ChangeSetting, fmt.Sprintf("%s changed from %q to %q", name, old, p.Value))
			}
		}
	}
}

// WatchUsers returns a function that records how an ACL subcommand has changed the users.
func (l *Log) WatchUsers(c Author, ctx *command.Ctx, users *acl.Users) (record func()) {
	var names func() []string
	switch ctx.Cmd.Name {
	case "ACL SETUSER":
		names = func() []string { return []string{string(ctx.Args[2])} }
	case "ACL DELUSER", "ACL LOAD":
		names = users.Names
	default:
		return func() {}
	}
	earlier, before := names(), map[string]string{}
	for _, name := range earlier {
		before[name] = users.Line(name)
	}
	return func() {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(append(names(), earlier...)))) {
			if text := describeUserChange(before[name], users.Line(name)); text != "" {
				l.Record(c, info.ChangeUser, fmt.Sprintf("user %.64s %s", name, text))
			}
		}
	}
}

// describeUserChange compares two "user" directives. It shows command rules, but no password, hash or pattern.
func describeUserChange(before, after string) string {
	switch {
	case before == after:
		return ""
	case before == "":
		return "created"
	case after == "":
		return "deleted"
	}
	var parts []string
	describe := func(from, without, prefix string) {
		others := map[string]bool{} // a user may have thousands of patterns
		for rule := range strings.FieldsSeq(without) {
			others[rule] = true
		}
		for _, rule := range strings.Fields(from)[2:] {
			if part := describeRule(rule, prefix); !others[rule] && part != "" && !slices.Contains(parts, part) {
				parts = append(parts, part)
			}
		}
	}
	describe(after, before, "")
	describe(before, after, "removed ")
	return strings.TrimSuffix("changed: "+strings.Join(parts, ", "), ": ")
}

func describeRule(rule, prefix string) string {
	switch {
	case rule == "on" || rule == "off":
		if prefix != "" {
			return "" // implied by its opposite
		}
		return rule
	case strings.ContainsAny(rule[:1], "+-") && desired.MayShow("", strings.NewReplacer("@", "", "|", "", ".", "", "_", "").Replace(rule[1:])):
		return prefix + rule
	case rule[0] == '#' || strings.Contains(rule, "pass"):
		return "passwords"
	}
	return "patterns or flags"
}

// At most MaxFlushLines flushes are logged per FlushLogPeriod.
const (
	MaxFlushLines  = 10
	FlushLogPeriod = time.Minute
)

func (l *Log) endFlushLogPeriod() {
	if f := l.flushes; f.suppressed > 0 {
		l.log.Warn().Int("commands", f.suppressed).Int("keys", f.keys).Msg("More FLUSHALL or FLUSHDB commands were executed in the last minute")
	}
	l.flushes = flushCounts{}
}

// flushCounts describes the current period.
type flushCounts struct {
	lines      int // lines logged
	suppressed int // commands not logged
	keys       int // keys that those commands removed
}

// Flushed records a FLUSHALL or FLUSHDB that removes the given number of keys.
func (l *Log) Flushed(c Author, ctx *command.Ctx, keys int) {
	f := &l.flushes
	switch f.lines {
	case MaxFlushLines:
		f.suppressed, f.keys = f.suppressed+1, f.keys+keys
		return
	case 0:
		l.loop.After(FlushLogPeriod, l.endFlushLogPeriod)
	}
	if f.lines++; keys > 0 {
		l.Record(c, info.ChangeFlush, fmt.Sprintf("%s removed %d %s", ctx.Cmd.Name, keys, plural.Form(keys, "key", "keys")))
	}
	e := l.log.Warn().Str("client", c.Identity()).Int("keys", keys)
	if ctx.Cmd.Name == "FLUSHDB" {
		e = e.Int("db", ctx.DBIndex)
	}
	e.Msg(ctx.Cmd.Name + " executed")
}
