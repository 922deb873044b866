package indexes

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/search"
)

var errSearchTimeout = resp.NewError("Timeout limit was reached")

// searchSettings returns the query defaults. search-max-prefix-expansions truncates the terms that a
// pattern matches only if the reply can carry a warning or the operator has changed that limit.
func (s *Set) searchSettings(canWarn bool) *search.Settings {
	c := s.cfg.Search
	if !canWarn && c.MaxExpansions == config.DefaultMaxExpansions {
		c.MaxExpansions = search.MaxExpansions
	}
	return &search.Settings{Dialect: c.Dialect, MinPrefix: c.MinPrefix, MaxExpansions: c.MaxExpansions, MaxResults: c.MaxResults,
		MaxIdle: int64(c.CursorMaxIdle)}
}

// timeLimit converts a request's TIMEOUT in milliseconds to a duration. 0 means unlimited.
func (s *Set) timeLimit(ms int64) time.Duration {
	if ms == search.DefaultTimeout {
		ms = s.cfg.Search.Timeout
	}
	return time.Duration(cmp.Or(ms, math.MaxInt32)) * time.Millisecond
}

// searchOptions maps FT.CONFIG option names to configuration directives.
func searchOptions() [][2]string {
	return [][2]string{
		{"TIMEOUT", "search-timeout"},
		{"ON_TIMEOUT", "search-on-timeout"},
		{"DEFAULT_DIALECT", "search-default-dialect"},
		{"MINPREFIX", "search-min-prefix"},
		{"MAXEXPANSIONS", "search-max-prefix-expansions"},
		{"MAXPREFIXEXPANSIONS", "search-max-prefix-expansions"},
		{"MAXSEARCHRESULTS", "search-max-search-results"},
		{"CURSOR_MAX_IDLE", "search-cursor-max-idle"},
	}
}

// FT.CONFIG GET option | *
// FT.CONFIG SET option value
func (s *Set) cmdFTConfig(ctx *command.Ctx) error {
	name := string(ctx.Args[2])
	var found [][2]string
	for _, o := range searchOptions() {
		if name == "*" || strings.EqualFold(o[0], name) {
			found = append(found, o)
		}
	}
	switch {
	case resp.Is(ctx.Args[1], "GET"):
		s.writeSearchOptions(ctx.Out, found)
		return nil
	case !resp.Is(ctx.Args[1], "SET"):
		return resp.Errorf("Unknown subcommand")
	case len(ctx.Args) != 4:
		return resp.BadArity("ft.config|set")
	case len(found) != 1:
		return resp.Errorf("Unknown or read-only option `%.64s`", name)
	}
	if err := s.host.Configure(ctx, found[0][1], string(ctx.Args[3])); err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

func (s *Set) writeSearchOptions(o *resp.Writer, options [][2]string) {
	if o.RESP3 {
		o.Map(len(options))
	} else {
		o.Array(len(options))
	}
	for _, option := range options {
		if !o.RESP3 {
			o.Array(2)
		}
		o.BulkString(option[0])
		o.BulkString(s.cfg.Get(option[1])[0].Value)
	}
}
