package state

import "testing"

func TestColdStartDefault(t *testing.T) {
	distant, no := Edit{"distant-zones", []string{"west"}}, Edit{ColdStartOption, []string{"no"}}
	for name, tt := range map[string]struct {
		old   Settings
		edits []Edit
		want  bool
	}{
		"a new standby":       {Settings{}, []Edit{distant}, true},
		"declined with it":    {Settings{}, []Edit{no, distant}, false},
		"declined before":     {Settings{ConfirmColdStart: "no"}, []Edit{distant}, false},
		"an existing standby": {Settings{DistantZones: "east"}, []Edit{distant}, false},
		"no standby":          {Settings{}, []Edit{{"quorum", []string{"2"}}}, false},
	} {
		if got := tt.old.ColdStartDefault(tt.edits); (got != nil) != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// The rollback to an older version only clears distant-zones.
func TestColdStartStateEndsWithTheStandby(t *testing.T) {
	a := &Agreed{Masters: []Master{{Name: "m", Settings: Settings{DistantZones: "west", ConfirmColdStart: "yes"},
		Roster: &Roster{}, SiteConfirmed: []string{"r"}}}}
	Set{Name: "m", Edits: []Edit{{"distant-zones", []string{""}}}}.apply(a, Command{})
	if m := a.Master("m"); m.Settings.ConfirmColdStart != "" || m.Roster != nil || m.SiteConfirmed != nil {
		t.Errorf("%+v", m)
	}
}
