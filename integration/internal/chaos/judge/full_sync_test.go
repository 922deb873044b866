package judge

import "testing"

func TestFullSyncsNeedACause(t *testing.T) {
	type servers = []RecoveringServer
	for name, tc := range map[string]struct {
		Recovery
		violations int
	}{
		"partial resync":                     {Recovery{Servers: servers{{Restarted: true}}}, 0},
		"restarted replica":                  {Recovery{Servers: servers{{Restarted: true, FullSyncs: 1}, {LackedBacklog: true}}}, 1},
		"restarted master":                   {Recovery{Servers: servers{{FullSyncs: 1}, {Restarted: true, LackedBacklog: true}}}, 0},
		"master that has just synced":        {Recovery{Servers: servers{{FullSyncs: 1}, {FullSyncs: 1, HadOwnWrites: true, LackedBacklog: true, SyncedBefore: true}}}, 0},
		"master that synced later":           {Recovery{Servers: servers{{FullSyncs: 1}, {FullSyncs: 1, HadOwnWrites: true, LackedBacklog: true}}}, 1},
		"wiped disk":                         {Recovery{Servers: servers{{FullSyncs: 1}}, Damaged: true}, 0},
		"only the deposed master is excused": {Recovery{Servers: servers{{FullSyncs: 1, HadOwnWrites: true}, {FullSyncs: 1}}}, 1},
		"a planned failover leaves no write": {Recovery{Servers: servers{{FullSyncs: 1, HadOwnWrites: true}}, Orderly: true}, 1},
	} {
		if got := tc.Check(); len(got) != tc.violations {
			t.Errorf("%s: %v", name, got)
		}
	}
}
