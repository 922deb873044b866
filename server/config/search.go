package config

// Search holds the defaults for search queries.
type Search struct {
	Timeout       int64 // ms; 0 means no timeout
	FailLate      bool  // on timeout, return an error instead of partial results
	Dialect       int
	MinPrefix     int // minimum length of a prefix, suffix or infix pattern
	MaxExpansions int // maximum number of terms that such a pattern expands to
	MaxResults    int // largest LIMIT
	CursorMaxIdle int // ms
}

// searchDirectives returns the Redis 8 directives that affect search queries.
func (c *Config) searchDirectives() []directive {
	s := &c.Search
	return []directive{
		{name: "search-timeout", v: number(&s.Timeout, 500, 0, maxInt)},
		{name: "search-on-timeout", v: enum(&s.FailLate, false, enumName[bool]{"return", false}, enumName[bool]{"fail", true})},
		{name: "search-default-dialect", v: number(&s.Dialect, 1, 1, 4)},
		{name: "search-min-prefix", v: number(&s.MinPrefix, 2, 1, maxInt)},
		// Capped because term expansion does not yield to the event loop.
		{name: "search-max-prefix-expansions", v: number(&s.MaxExpansions, DefaultMaxExpansions, 1, 10000)},
		{name: "search-max-search-results", v: number(&s.MaxResults, 1000000, 0, 1000000)},
		{name: "search-cursor-max-idle", v: number(&s.CursorMaxIdle, 300000, 1, maxInt)},
	}
}

// DefaultMaxExpansions is the default of search-max-prefix-expansions.
const DefaultMaxExpansions = 200
