package state

import "slices"

// Scripts holds the paths of the scripts that this sentinel runs for a master. They are local: they
// come from its sentinel.conf or, if allowed, from a client, and never from another sentinel. The
// script fields in the replicated Settings stem from older versions and are unused.
type Scripts struct{ Notification, ClientReconfig, PreFailover string }

// Scripts returns the script paths in s.
func (s *Settings) Scripts() Scripts {
	return Scripts{s.NotificationScript, s.ClientReconfigScript, s.PreFailoverScript}
}

// SetScripts replaces the script paths in s.
func (s *Settings) SetScripts(x Scripts) {
	s.NotificationScript, s.ClientReconfigScript, s.PreFailoverScript = x.Notification, x.ClientReconfig, x.PreFailover
}

// IsScript reports whether an option of a master names a script.
func IsScript(option string) bool {
	return slices.Contains([]string{"notification-script", "client-reconfig-script", "pre-failover-script"}, option)
}
