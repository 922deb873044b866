package failover

import "time"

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
	s.SetScripts(m.scripts[w.Name])
	if s.Set(ev.Edit) != nil {
		return
	}
	m.scripts[w.Name] = s.Scripts()
	w.check = scriptCheck{} // discard the previous script's result
	m.announceSet(Set{Name: w.Name, Edits: []Edit{ev.Edit}})
	m.dirty = true
}

// Scripts returns this sentinel's scripts for a master.
func (m *Machine) Scripts(master string) Scripts { return m.scripts[master] }
