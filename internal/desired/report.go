package desired

import "slices"

// The types in this file are exchanged as JSON between versions, so their field names must not change.
// None of them contains a password or a password hash.

// Progress says how far the Raft leader has brought one server to the desired state.
type Progress struct {
	Addr     string `json:"addr"`
	Revision uint64 `json:"revision"` // the revision of the state that this refers to
	// Unreachable is set if the server is down or is not part of the replica set. It is updated when it
	// returns.
	Unreachable bool   `json:"unreachable,omitempty"`
	Error       string `json:"error,omitempty"`   // why the server does not have the desired state
	Unsaved     string `json:"unsaved,omitempty"` // why it has that state only until it restarts
}

// Report holds what is known about the settings and users of one replica set.
type Report struct {
	Differences []Difference `json:"differences,omitempty"`
	// Compared is set if a replica's settings and users were compared with the master's.
	Compared bool `json:"compared,omitempty"`
	// Unread is set if the servers could not be compared, and names a server and its error reply.
	Unread   string     `json:"unread,omitempty"`
	Managed  []Item     `json:"managed,omitempty"`
	Ignored  []Item     `json:"ignored,omitempty"`
	Rotating string     `json:"rotating,omitempty"` // the user whose password is being rotated
	Progress []Progress `json:"progress,omitempty"`
	Roster   Roster     `json:"roster,omitzero"`
}

// CompareAll compares each replica with the master, which is first in servers. The Report has only
// Differences, Compared and Unread.
func CompareAll(servers []*Server, more ...string) (r Report) {
	for _, s := range servers {
		if s != servers[0] {
			r.Differences = append(r.Differences, Compare(servers[0], s, more...)...)
		}
		if r.Unread == "" && s.Refusal != "" && len(servers) > 1 {
			r.Unread = s.Addr + " replied " + s.Refusal
		}
	}
	r.Compared = len(servers) > 1 && r.Unread == ""
	return r
}

// WithState returns r with the fields that come from s, which may be nil.
func (r Report) WithState(s *State) Report {
	if s == nil {
		return r
	}
	if r.Managed, r.Ignored, r.Roster = s.Items(), s.Ignored, s.Roster; s.Rotation != nil {
		r.Rotating = s.Rotation.Name()
	}
	return r
}

// Drift returns the differences that are not ignored.
func (r *Report) Drift() []Difference {
	return slices.DeleteFunc(slices.Clone(r.Differences), func(d Difference) bool { return slices.Contains(r.Ignored, d.Item) })
}

// Summary is the reply to SENTINEL DESIRED GET.
type Summary struct {
	Name     string            `json:"name"` // the master or Redis Cluster to which the state belongs
	Revision uint64            `json:"revision"`
	Settings map[string]string `json:"settings"`
	Users    []string          `json:"users"`
	Deleted  []string          `json:"deleted_users"`
	Ignored  []Item            `json:"ignored"`
	Rotating string            `json:"rotating,omitempty"`
	// OldLogin is set if the replying sentinel still logs in with a password that the rotation replaces.
	OldLogin bool `json:"old_login,omitempty"`
	// Progress has an entry for each server, unless no Raft leader replied.
	Progress []Progress `json:"progress"`
	// MasterOptions holds the options of SENTINEL SET for a replica set, except the credentials. Older
	// sentinels omit it.
	MasterOptions map[string]Option `json:"master_options,omitempty"`
	Roster        *Roster           `json:"roster,omitempty"` // older sentinels omit it
}

// Option is the current value of a directive, and the value that it has if nothing sets it.
type Option struct {
	Value   string `json:"value"`
	Default string `json:"default"`
}

// Summarize describes s, which may be nil. The caller adds OldLogin, Progress and MasterOptions.
func (s *State) Summarize(name string) Summary {
	sum := Summary{Name: name, Settings: map[string]string{}, Users: []string{}, Deleted: []string{}, Ignored: []Item{}, Progress: []Progress{}, Roster: &Roster{}}
	if s == nil {
		return sum
	}
	*sum.Roster, sum.Revision, sum.Ignored = s.Roster, s.Revision, append(sum.Ignored, s.Ignored...)
	sum.Rotating = Report{}.WithState(s).Rotating
	for _, item := range s.Items() {
		switch {
		case item.Kind == KindSetting:
			sum.Settings[item.Name] = Shown(item.Name, s.Settings[item.Name])
		case s.Users[item.Name] == nil:
			sum.Deleted = append(sum.Deleted, item.Name)
		default:
			sum.Users = append(sum.Users, item.Name)
		}
	}
	return sum
}
