package chaos

import (
	"regexp"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Mode redis notices each broken rule of no-loss mode over Redis, in the scenario that is aimed at it. A failpoint widens
// a race or leaves a choice to chance, so each gets a few seeds.
func TestRedisModeNoticesBrokenRules(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Need(t, "redis-server")
	binary := harness.BuildWithFailpoints(t)
	const lostWrite = `FAILED in round 1\n  lost-write:`
	for _, tt := range []struct {
		name string
		bug  failpoint.Bug
		args []string
		want string
	}{
		// The replicas copy the empty master. No voter is left, so the sentinels refuse to continue.
		{"unparked start", "", []string{"-scenario=unwatched-restart", "-unparked"}, `FAILED in round 1\n  (lost-write|no-recovery):`},
		{"reply without a marker", failpoint.UnmarkedReply, []string{"-scenario=isolated-application"}, lostWrite},
		{"marker from the master", failpoint.OwnMarker, []string{"-scenario=isolated-application"}, lostWrite},
		{"no parking", failpoint.NoParking, []string{"-scenario=hidden-master"}, lostWrite},
		{"lowest offset", failpoint.LowestOffset, []string{"-scenario=lagging-replica"}, lostWrite},
		{"one voter", failpoint.OneVoter, []string{"-scenario=lone-voter"}, lostWrite},
		{"restarted voter", failpoint.RestartedVoter, []string{"-scenario=lost-voters"}, lostWrite},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("VEDETTE_MISTAKE", string(tt.bug))
			for _, seed := range []string{"-seed=2", "-seed=4", "-seed=6"} {
				out, err := tryChaos(t, binary, append([]string{"-mode=redis", seed, "-dir=" + t.TempDir()}, tt.args...)...)
				if err != nil && regexp.MustCompile(tt.want).MatchString(out) {
					return
				}
			}
			t.Errorf("no seed had the violation %q", tt.want)
		})
	}
}
