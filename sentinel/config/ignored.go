package config

import (
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// IdleLine is a sentinel.conf directive that is accepted but has no effect. Such directives are logged
// at startup so that operators do not rely on them.
type IdleLine struct{ Directive, Why string }

// PlainDirectives returns the redis.conf directives that a sentinel honors. Like Redis Sentinel, it
// accepts and ignores the rest. tls-cluster is also honored, but with a different meaning.
func PlainDirectives() []string {
	return strings.Fields("port tls-port bind protected-mode requirepass requirepass-file requirepass-env user aclfile " +
		"acllog-max-len acl-pubsub-default maxclients timeout unixsocket unixsocketperm rename-command dir " +
		"logfile loglevel syslog-enabled syslog-ident syslog-facility daemonize pidfile supervised " +
		"set-proc-title proc-title-template always-show-logo availability-zone proxy-protocol-from " +
		"tls-replication tls-auth-clients tls-cert-file tls-key-file tls-key-file-pass tls-client-cert-file " +
		"tls-client-key-file tls-client-key-file-pass tls-ca-cert-file tls-ca-cert-dir tls-protocols tls-ciphers " +
		"tls-auth-clients-user tls-ciphersuites tls-session-caching tls-session-cache-timeout")
}

// ignoreConditions returns a check for each "sentinel" directive whose effect depends on other
// settings. A check returns why the directive has no effect, or "". m is the master it names, if any,
// and args are its remaining arguments.
func ignoreConditions() map[string]func(c *Config, m *failover.Master, args []string) string {
	when := func(ignored func(c *Config, m *failover.Master, args []string) bool, reason string) func(*Config, *failover.Master, []string) string {
		return func(c *Config, m *failover.Master, args []string) string {
			if ignored(c, m, args) {
				return reason
			}
			return ""
		}
	}
	needsNoLoss := when(func(_ *Config, m *failover.Master, _ []string) bool { return !m.Settings.NoLoss }, "it requires no-loss yes")
	fastWait := func(wait func(*failover.Settings) time.Duration) func(*Config, *failover.Master, []string) string {
		return func(_ *Config, m *failover.Master, _ []string) string {
			switch s := &m.Settings; {
			case s.FastDetection == "":
				return "it requires fast-detection"
			case wait(s) >= s.DownAfter:
				return "it is not shorter than down-after-milliseconds"
			}
			return ""
		}
	}
	noHTTP := func(c *Config, _ *failover.Master, _ []string) bool { return c.HTTPPort == 0 }
	return map[string]func(*Config, *failover.Master, []string) string{
		"min-ack-replicas": needsNoLoss, "ack-patience-milliseconds": needsNoLoss, "no-loss-reads": needsNoLoss, "no-loss-prefer": needsNoLoss,
		"no-loss-other-zone": needsNoLoss,
		"confirm-cold-start": when(func(_ *Config, m *failover.Master, _ []string) bool { return m.Settings.DistantZones == "" }, "it requires distant-zones"),
		"sentinel-user":      when(func(c *Config, _ *failover.Master, _ []string) bool { return c.SentinelPass == "" }, "it requires sentinel-pass"),
		"auth-user": when(func(c *Config, m *failover.Master, _ []string) bool {
			return m.Settings.AuthPass == "" && c.NodePasswords[m.Name] == ""
		}, "it requires auth-pass"),
		"http-user":          when(noHTTP, "it requires http-port"),
		"http-password-file": when(noHTTP, "it requires http-port"),
		"proxy-port":         when(func(_ *Config, m *failover.Master, _ []string) bool { return m == nil }, "its master is not monitored"),
		"proxy-maxmemory":    when(func(c *Config, _ *failover.Master, _ []string) bool { return len(c.ProxyPorts) == 0 }, "it requires proxy-port"),
		"proxy-lend-certificate": when(func(c *Config, _ *failover.Master, _ []string) bool {
			return len(c.ProxyPorts) == 0 || !c.TLSLinks
		}, "it requires proxy-port and tls-replication yes"),
		"announce-hostnames": when(func(c *Config, _ *failover.Master, _ []string) bool {
			return c.AnnounceHostnames && !c.ResolveHostnames
		},
			"it requires resolve-hostnames yes"),
		"crash-down-after-milliseconds": when(func(_ *Config, m *failover.Master, _ []string) bool {
			return m.Settings.CrashDownAfter >= m.Settings.DownAfter
		}, "it is not shorter than down-after-milliseconds"),
		"fast-detection": when(func(_ *Config, m *failover.Master, _ []string) bool {
			return m.Settings.FastDetection != "" && !m.Settings.UsesHeartbeats()
		}, "auto requires no-loss yes and no-loss-prefer safety or consistency"),
		"silent-down-after-milliseconds": fastWait((*failover.Settings).SilentAfter),
		"disk-down-after-milliseconds":   fastWait((*failover.Settings).DiskAfter),
		"rename-command": when(func(_ *Config, _ *failover.Master, args []string) bool {
			return !slices.Contains(failover.CommandsSent(), strings.ToUpper(args[0]))
		}, "sentinels do not send this command"),
	}
}

// ignoredLines returns the directives in ds that have no effect.
func (c *Conf) ignoredLines(ds []conf.Directive) (lines []IdleLine) {
	inUse, when := PlainDirectives(), ignoreConditions()
	for _, d := range ds {
		if d.Name != "sentinel" {
			switch {
			case d.Name == "tls-cluster":
				if !c.Config.TLSLinks {
					lines = append(lines, IdleLine{d.Name, "it requires tls-replication yes"})
				}
			case !slices.Contains(inUse, d.Name):
				lines = append(lines, IdleLine{d.Name, "it applies only to data servers"})
			}
			continue
		}
		name, args := strings.ToLower(d.Args[0]), d.Args[1:]
		ignored := when[name]
		if ignored == nil {
			continue
		}
		var m *failover.Master
		if slices.ContainsFunc(sentinelDirectives(), func(spec sentinelDirective) bool { return spec.name == name && spec.phase == phasePerMaster }) {
			m, args = c.Config.Initial.Master(args[0]), args[1:]
		}
		if reason := ignored(&c.Config, m, args); reason != "" {
			line := "sentinel " + name
			if m != nil {
				line += " " + m.Name
			}
			lines = append(lines, IdleLine{line, reason})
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
	for _, reason := range reasons {
		log.Warn().Strs("lines", lines[reason]).Str("why", reason).Msg("sentinel.conf directives have no effect")
	}
}
