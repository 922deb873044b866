package failover

import (
	"slices"
	"time"
)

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

// SetScript changes a local script. Edit.Option must satisfy [IsScript].
type SetScript struct {
	At     time.Time
	Master string
	Edit   Edit
}

func (e SetScript) when() time.Time { return e.At }

// setScript implements SENTINEL SET for a script option.
func (m *Machine) setScript(ev SetScript) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	var s Settings
	s.SetScripts(m.scripts[w.name])
	if s.Set(ev.Edit) != nil {
		return
	}
	m.scripts[w.name] = s.Scripts()
	w.check = scriptCheck{} // discard the previous script's result
	m.announceSet(Set{Name: w.name, Edits: []Edit{ev.Edit}})
	m.dirty = true
}

// Scripts returns this sentinel's scripts for a master.
func (m *Machine) Scripts(master string) Scripts { return m.scripts[master] }
