package config

// Search has the defaults for queries.
type Search struct {
	Timeout       int64 // ms; 0: none
	FailLate      bool  // a query that takes longer has an error, and not what it has found
	Dialect       int
	MinPrefix     int // letters of a prefix, suffix or part of a word
	MaxExpansions int // words that one of these stands for at most
	MaxResults    int // largest LIMIT
	CursorMaxIdle int // ms
}

// searchDirectives are those of Redis 8 that change what queries do.
func (c *Config) searchDirectives() []directive {
	s := &c.Search
	return []directive{
		{name: "search-timeout", v: number(&s.Timeout, 500, 0, maxInt)},
		{name: "search-on-timeout", v: enum(&s.FailLate, false, enumName[bool]{"return", false}, enumName[bool]{"fail", true})},
		{name: "search-default-dialect", v: number(&s.Dialect, 1, 1, 4)},
		{name: "search-min-prefix", v: number(&s.MinPrefix, 2, 1, maxInt)},
		// All words are looked up without a break.
		{name: "search-max-prefix-expansions", v: number(&s.MaxExpansions, DefaultMaxExpansions, 1, 10000)},
		{name: "search-max-search-results", v: number(&s.MaxResults, 1000000, 0, 1000000)},
		{name: "search-cursor-max-idle", v: number(&s.CursorMaxIdle, 300000, 1, maxInt)},
	}
}

// DefaultMaxExpansions is the default of search-max-prefix-expansions.
const DefaultMaxExpansions = 200
