package failover

// After a restart, a sentinel cannot tell which entries of its Raft log are committed until it reaches
// a leader. It may already have announced a master change from those entries, so it gives clients the
// new address. Hello messages and sentinel.conf keep the old address: other sentinels could adopt a
// higher config epoch from there, which would turn an uncommitted entry into a decision.

func (m *Machine) assumeSwitches(logged []Master) {
	m.stored = map[string]Master{}
	for i := range logged {
		if master := m.local.Master(logged[i].Name); master != nil {
			stored := master.Clone()
			*master = logged[i].Clone()
			master.Settings, m.stored[master.Name] = stored.Settings, stored
			if m.configuredAddrs[master.Name] == stored.Addr {
				// sentinel.conf merely predates the master change. Do not treat its address as an
				// operator's edit.
				delete(m.configuredAddrs, master.Name)
			}
		}
	}
}

// Certain returns master, or its earlier state if its address comes from a Raft entry that may be
// uncommitted.
func (m *Machine) Certain(master *Master) *Master {
	if stored, tentative := m.stored[master.Name]; tentative {
		return new(stored.Clone())
	}
	return master
}
