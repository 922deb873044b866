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
	get  func(c *Config) string             // nil for write-only parameters
	set  func(c *Config, value string) bool // returns false if the value is invalid
}

// settings returns the parameters in SENTINEL CONFIG GET order.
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

// configSet sets all the parameters, or none if any is invalid.
func (c *session) configSet(ctx context.Context, args [][]byte) error {
	if err := checkConfigSet(args); err != nil {
		return err
	}
	if err := c.s.settings().Elsewhere.Refusal(args); err != nil {
		return err
	}
	before, after := c.s.configure(func(config *Config) {
		for i := 0; i < len(args); i += 2 {
			findSetting(args[i]).set(config, string(args[i+1]))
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

func checkConfigSet(args [][]byte) error {
	seen := map[string]bool{}
	for i := 0; i < len(args); i += 2 {
		s := findSetting(args[i])
		if s == nil {
			return resp.Errorf("ERR Invalid argument '%s' to SENTINEL CONFIG SET", args[i])
		}
		if seen[s.name] {
			return resp.Errorf("ERR Duplicate argument '%s' to SENTINEL CONFIG SET", args[i])
		}
		seen[s.name] = true
		if i+1 == len(args) {
			return resp.Errorf("ERR Missing argument '%s' value", args[i])
		}
		if !s.set(&Config{}, string(args[i+1])) {
			if s.get == nil {
				return resp.Errorf("ERR %v", quorum.ErrShortSecret)
			}
			return resp.Errorf("ERR Invalid value '%s' to SENTINEL CONFIG SET '%s'", args[i+1], args[i])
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

// configure applies change to the live configuration and returns the old and new values.
func (s *Sentinel) configure(change func(*Config)) (before, after Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.config
	change(&s.config)
	return before, s.config
}

// reopenPeers reconnects to all peers so that the links authenticate with the new credentials.
func (lp *loop) reopenPeers() {
	for node, n := range lp.links {
		if node.IsSentinel() {
			n.command.Reset()
		}
	}
}
