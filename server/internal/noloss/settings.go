package noloss

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/config"
)

// durabilitySettings tracks whether the configuration lets no-loss mode survive a power failure. A
// server that never had such a configuration has opted out. One that had it may have lost it by mistake.
type durabilitySettings struct {
	wasDurable bool   // since no-loss mode was enabled; kept in the marker file
	logged     string // the volatile setting that was last logged
}

// wasDurableLine is the line of the marker file that records durabilitySettings.wasDurable.
const wasDurableLine = "was-durable\n"

// VolatileSetting returns the setting because of which acknowledged writes may not be on disk, or "".
func VolatileSetting(c *config.Config) string {
	switch {
	case !c.AppendOnly:
		return "appendonly no"
	case c.AppendFsync == config.FsyncNo:
		return "appendfsync no"
	case c.AppendFsync != config.FsyncAlways:
		return "appendfsync everysec"
	case c.NoAppendFsyncOnRewrite:
		return "no-appendfsync-on-rewrite yes"
	}
	return ""
}

// checkSettings warns once about each setting that ends the power-failure guarantee.
func (n *Mode) checkSettings() {
	setting := VolatileSetting(n.cfg)
	if setting != "" && setting != n.settings.logged {
		n.log.Warn().Msg("No-loss mode: with " + setting + ", a power failure of all servers can lose acknowledged writes, and recovery needs an operator")
	}
	n.settings.logged = setting
}

// AppendDurabilityInfo appends the INFO persistence fields about such a setting.
func (n *Mode) AppendDurabilityInfo(b []byte) []byte {
	setting := VolatileSetting(n.cfg)
	if setting == "" || !n.repl.Keeping() {
		return b
	}
	if !n.cfg.Persists() {
		b = info.Append(b, "noloss_no_persistence", 1)
	}
	return info.Append(b, "noloss_volatile_setting", setting, "noloss_was_durable", bit.Of(n.settings.wasDurable))
}
