package config

import (
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// IdleLine is a line of sentinel.conf that is accepted and has no effect. The log names them at the
// start, so that nobody relies on them.
type IdleLine struct{ Directive, Why string }

// PlainDirectives are the directives of redis.conf that a sentinel follows. It accepts the others,
// since Redis Sentinel does. tls-cluster is followed, too, but means something else here.
func PlainDirectives() []string {
	return strings.Fields("port tls-port bind protected-mode requirepass requirepass-file requirepass-env user aclfile " +
		"acllog-max-len acl-pubsub-default maxclients timeout unixsocket unixsocketperm rename-command dir " +
		"logfile loglevel syslog-enabled syslog-ident syslog-facility daemonize pidfile supervised " +
		"set-proc-title proc-title-template always-show-logo " +
		"tls-replication tls-auth-clients tls-cert-file tls-key-file tls-key-file-pass tls-client-cert-file " +
		"tls-client-key-file tls-client-key-file-pass tls-ca-cert-file tls-ca-cert-dir tls-protocols tls-ciphers " +
		"tls-ciphersuites tls-session-caching tls-session-cache-timeout")
}

// idleWhen returns, for each directive after the word "sentinel" that has an effect only together with
// another one, a function that says why a line has none; empty if it has. m is the master that the line
// names, nil if it names none, and args are its other words.
func idleWhen() map[string]func(c *Config, m *failover.Master, args []string) string {
	when := func(idle func(c *Config, m *failover.Master, args []string) bool, why string) func(*Config, *failover.Master, []string) string {
		return func(c *Config, m *failover.Master, args []string) string {
			if idle(c, m, args) {
				return why
			}
			return ""
		}
	}
	unprotected := when(func(_ *Config, m *failover.Master, _ []string) bool { return !m.Settings.NoLoss }, "it counts with no-loss yes only")
	noPage := func(c *Config, _ *failover.Master, _ []string) bool { return c.HTTPPort == 0 }
	return map[string]func(*Config, *failover.Master, []string) string{
		"min-ack-replicas": unprotected, "ack-patience-milliseconds": unprotected, "no-loss-reads": unprotected, "no-loss-prefer": unprotected,
		"sentinel-user": when(func(c *Config, _ *failover.Master, _ []string) bool { return c.SentinelPass == "" }, "it counts with sentinel-pass only"),
		"auth-user": when(func(c *Config, m *failover.Master, _ []string) bool {
			return m.Settings.AuthPass == "" && c.NodePasswords[m.Name] == ""
		}, "it counts with auth-pass only"),
		"http-user":          when(noPage, "there is no http-port"),
		"http-password-file": when(noPage, "there is no http-port"),
		"announce-hostnames": when(func(c *Config, _ *failover.Master, _ []string) bool {
			return c.AnnounceHostnames && !c.ResolveHostnames
		},
			"it counts with resolve-hostnames yes only"),
		"crash-down-after-milliseconds": when(func(_ *Config, m *failover.Master, _ []string) bool {
			return m.Settings.CrashDownAfter >= m.Settings.DownAfter
		}, "it is not shorter than down-after-milliseconds"),
		"rename-command": when(func(_ *Config, _ *failover.Master, args []string) bool {
			return !slices.Contains(failover.CommandsSent(), strings.ToUpper(args[0]))
		}, "sentinels do not send this command"),
	}
}

// idle lists the lines among ds that change nothing.
func (c *Conf) idle(ds []conf.Directive) (lines []IdleLine) {
	inUse, when := PlainDirectives(), idleWhen()
	for _, d := range ds {
		if d.Name != "sentinel" {
			switch {
			case d.Name == "tls-cluster":
				if !c.Config.TLSLinks {
					lines = append(lines, IdleLine{d.Name, "it counts with tls-replication yes only"})
				}
			case !slices.Contains(inUse, d.Name):
				lines = append(lines, IdleLine{d.Name, "it is for data servers"})
			}
			continue
		}
		name, args := strings.ToLower(d.Args[0]), d.Args[1:]
		idle := when[name]
		if idle == nil {
			continue
		}
		var m *failover.Master
		if slices.ContainsFunc(sentinelDirectives(), func(row sentinelDirective) bool { return row.name == name && row.queue == queueAfter }) {
			m, args = c.Config.Initial.Master(args[0]), args[1:]
		}
		if why := idle(&c.Config, m, args); why != "" {
			line := "sentinel " + name
			if m != nil {
				line += " " + m.Name
			}
			lines = append(lines, IdleLine{line, why})
		}
	}
	return lines
}

// NameIdle logs the lines that have no effect, grouped by reason.
func (c *Conf) NameIdle(log *zerolog.Logger) {
	var reasons []string
	lines := map[string][]string{}
	for _, l := range c.Idle {
		if lines[l.Why] == nil {
			reasons = append(reasons, l.Why)
		}
		if !slices.Contains(lines[l.Why], l.Directive) {
			lines[l.Why] = append(lines[l.Why], l.Directive)
		}
	}
	for _, why := range reasons {
		log.Warn().Strs("lines", lines[why]).Str("why", why).Msg("lines of sentinel.conf that change nothing")
	}
}
