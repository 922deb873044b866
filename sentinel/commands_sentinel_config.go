package sentinel

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/sentinel/config"
	"github.com/vedette-ha/vedette/sentinel/parse"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// setting is a parameter of SENTINEL CONFIG.
type setting struct {
	name string
	get  func(c *Config) string             // nil: it is never shown
	set  func(c *Config, value string) bool // false: the value is not valid
}

// settings lists them in the order SENTINEL CONFIG GET shows them.
func settings() []setting {
	onOff := func(field func(c *Config) *bool) setting {
		return setting{
			get: func(c *Config) string {
				if *field(c) {
					return "yes"
				}
				return "no"
			},
			set: func(c *Config, value string) bool {
				on, err := conf.ParseBool(value)
				*field(c) = on
				return err == nil
			},
		}
	}
	text := func(field func(c *Config) *string) setting {
		return setting{
			get: func(c *Config) string { return *field(c) },
			set: func(c *Config, value string) bool { *field(c) = value; return true },
		}
	}
	named := func(name string, s setting) setting { s.name = name; return s }
	return []setting{
		named("resolve-hostnames", onOff(func(c *Config) *bool { return &c.ResolveHostnames })),
		named("announce-hostnames", onOff(func(c *Config) *bool { return &c.AnnounceHostnames })),
		{"announce-ip", func(c *Config) string { return c.AnnounceIP },
			func(c *Config, value string) bool { c.AnnounceIP = value; return value == "" || parse.IsHost(value) }},
		{"announce-port", func(c *Config) string { return strconv.Itoa(c.AnnouncePort) },
			setPort(func(c *Config) *int { return &c.AnnouncePort })},
		named("sentinel-user", text(func(c *Config) *string { return &c.SentinelUser })),
		named("sentinel-pass", text(func(c *Config) *string { return &c.SentinelPass })),
		{"cluster-secret", nil, func(c *Config, value string) bool { c.ClusterSecret = value; return config.IsClusterSecret(value) }},
		{"http-port", func(c *Config) string { return strconv.Itoa(c.HTTPPort) }, setPort(func(c *Config) *int { return &c.HTTPPort })},
		named("http-user", text(func(c *Config) *string { return &c.HTTPUser })),
		named("http-password-file", text(func(c *Config) *string { return &c.HTTPPasswordFile })),
		{"raft-election-timeout", func(c *Config) string {
			return strconv.FormatInt(cmp.Or(c.RaftElectionTimeout, quorum.DefaultElectionTimeout).Milliseconds(), 10)
		}, func(c *Config, value string) bool { return c.SetRaftElectionTimeout(value) == nil }},
		{"loglevel", func(c *Config) string { return c.LogLevel }, setLogLevel},
	}
}

func setPort(field func(c *Config) *int) func(c *Config, value string) bool {
	return func(c *Config, value string) bool {
		n, ok := resp.ParseInt([]byte(value))
		if !ok || n < 0 || n > 65535 {
			return false
		}
		*field(c) = int(n)
		return true
	}
}

// logLevels are the values of loglevel.
var logLevels = []string{"debug", "verbose", "notice", "warning", "nothing"}

func setLogLevel(c *Config, value string) bool {
	value = strings.ToLower(value)
	c.LogLevel = value
	return slices.Contains(logLevels, value)
}

// SENTINEL CONFIG GET pattern [pattern ...] | SET parameter value [parameter value ...]
func sentinelConfig(ctx context.Context, c *session, args [][]byte) error {
	switch {
	case resp.Is(args[2], "set") && len(args) >= 5:
		return c.configSet(ctx, args[3:])
	case resp.Is(args[2], "get"):
		c.configGet(args[3:])
		return nil
	}
	return resp.NewError("ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / " +
		"SET <param> <value> [<param> <value> ...] are supported.")
}

// configGet writes the parameters that match, each once, in the order of the patterns.
func (c *session) configGet(patterns [][]byte) {
	config := c.s.settings()
	var f fields
	seen := map[string]bool{}
	for _, p := range patterns {
		for _, s := range settings() {
			if !seen[s.name] && s.get != nil && glob.MatchFold(string(p), s.name) {
				seen[s.name] = true
				f.text(s.name, s.get(&config))
			}
		}
	}
	f.write(&c.w)
}

// configSet changes all of the parameters or, if one of them is wrong, none.
func (c *session) configSet(ctx context.Context, words [][]byte) error {
	if err := checkConfigSet(words); err != nil {
		return err
	}
	if err := c.s.settings().Elsewhere.Refusal(words); err != nil {
		return err
	}
	before, after := c.s.configure(func(config *Config) {
		for i := 0; i < len(words); i += 2 {
			findSetting(words[i]).set(config, string(words[i+1]))
		}
	})
	if before.HTTPPort != after.HTTPPort {
		if err := c.s.openHTTP(ctx); err != nil {
			c.s.configure(func(config *Config) { config.HTTPPort = before.HTTPPort })
			return resp.Errorf("ERR %s", errors.Join(err, c.s.openHTTP(ctx)))
		}
	}
	if before.RaftElectionTimeout != after.RaftElectionTimeout {
		c.s.quorum.SetElectionTimeout(after.RaftElectionTimeout)
	}
	if before.LogLevel != after.LogLevel && c.s.opts.SetLogLevel != nil {
		c.s.opts.SetLogLevel(after.LogLevel)
	}
	if before.AnnounceHostnames != after.AnnounceHostnames {
		shown := failover.SetHostnames{At: time.Now(), Shown: after.AnnounceHostnames}
		if err := c.s.do(ctx, func(lp *loop) { lp.step(shown) }); err != nil {
			return err
		}
	}
	if before.ClusterSecret != after.ClusterSecret {
		if err := c.s.quorum.SetSecret(after.ClusterSecret); err != nil {
			return err
		}
	}
	if before.SentinelUser != after.SentinelUser || before.SentinelPass != after.SentinelPass {
		if err := c.s.do(ctx, (*loop).reopenPeers); err != nil {
			return err
		}
	}
	return sentinelFlushConfig(ctx, c, nil)
}

func checkConfigSet(words [][]byte) error {
	seen := map[string]bool{}
	for i := 0; i < len(words); i += 2 {
		s := findSetting(words[i])
		if s == nil {
			return resp.Errorf("ERR Invalid argument '%s' to SENTINEL CONFIG SET", words[i])
		}
		if seen[s.name] {
			return resp.Errorf("ERR Duplicate argument '%s' to SENTINEL CONFIG SET", words[i])
		}
		seen[s.name] = true
		if i+1 == len(words) {
			return resp.Errorf("ERR Missing argument '%s' value", words[i])
		}
		if !s.set(&Config{}, string(words[i+1])) {
			if s.get == nil {
				return resp.Errorf("ERR %v", quorum.ErrShortSecret)
			}
			return resp.Errorf("ERR Invalid value '%s' to SENTINEL CONFIG SET '%s'", words[i+1], words[i])
		}
	}
	return nil
}

func findSetting(name []byte) *setting {
	for _, s := range settings() {
		if resp.Is(name, s.name) {
			return &s
		}
	}
	return nil
}

// configure changes the configuration in force, and returns it as it was before and is now.
func (s *Sentinel) configure(change func(*Config)) (before, after Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.config
	change(&s.config)
	return before, s.config
}

// reopenPeers opens the links to other sentinels again, to log in with the new password.
func (lp *loop) reopenPeers() {
	for node, n := range lp.links {
		if node.IsSentinel() {
			n.command.Reset()
		}
	}
}
