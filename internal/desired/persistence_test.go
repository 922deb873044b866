package desired

import (
	"strings"
	"testing"
)

func TestEndingPersistenceNeedsConsent(t *testing.T) {
	type settings = map[string]string
	aof, rdb := settings{"appendonly": "yes", "save": ""}, settings{"appendonly": "no", "save": "60 1"}
	both, none := settings{"appendonly": "yes", "save": "60 1"}, settings{"appendonly": "no", "save": ""}
	for _, c := range []struct {
		name                     string
		master, replica, managed settings
		change                   settings
		refusedFor               string
	}{
		{"the reference", aof, aof, nil, settings{"appendonly": "no"}, "m"},
		{"other spelling", aof, aof, nil, settings{"AppendOnly": "NO"}, "m"},
		{"with a second harm", aof, aof, nil, settings{"appendonly": "no", "maxmemory": "1"}, "m"},
		{"the last save points", rdb, rdb, nil, settings{"save": ""}, "m"},
		{"both together", both, both, nil, none, "m"},
		{"only a replica persists", none, aof, nil, settings{"appendonly": "no"}, "r1"},
		{"only the master has save points", both, aof, nil, settings{"appendonly": "no"}, "r1"},
		{"the first half is not applied yet", both, both, settings{"save": ""}, settings{"appendonly": "no"}, "m"},
		{"save points remain", both, both, nil, settings{"appendonly": "no"}, ""},
		{"the AOF remains", both, both, nil, settings{"save": ""}, ""},
		{"from the AOF to save points", aof, aof, nil, rdb, ""},
		{"from save points to the AOF", rdb, rdb, nil, aof, ""},
		{"a cache", none, none, nil, none, ""},
		{"a retry after consent", aof, aof, none, none, ""},
	} {
		d := newDeployment()
		d.Servers = d.Servers[:2]
		for name := range none {
			d.Servers[0].Settings[name] = c.master[name]
			d.Servers[1].Settings[name] = c.replica[name]
		}
		state := &State{Settings: c.managed}
		change := Change{Op: SetSettings, Settings: c.change, Admin: Login{User: "admin"}}
		_, err := state.Next(change, d)
		switch {
		case c.refusedFor == "" && err != nil:
			t.Errorf("%s: %v", c.name, err)
		case c.refusedFor != "" && (err == nil || !strings.Contains(err.Error(), "end all persistence on "+c.refusedFor+":")):
			t.Errorf("%s: error %v, want a refusal for %s", c.name, err, c.refusedFor)
		}
		change.Force = true
		if _, err := state.Next(change, d); err != nil {
			t.Errorf("%s, with consent: %v", c.name, err)
		}
	}
}
