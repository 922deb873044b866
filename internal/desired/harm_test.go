package desired

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// Settings evict keys or stop writes only if the server is over the resulting limit, and was better off before.
func TestHarmFollowsTheResultingState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sizes, policies := rapid.Int64Range(0, 6), rapid.SampledFrom([]string{"noeviction", "allkeys-lru"})
		u := Usage{Memory: sizes.Draw(t, "used"), MaxMemory: sizes.Draw(t, "limit"), Policy: policies.Draw(t, "policy")}
		next, settings := u, map[string]string{}
		if rapid.Bool().Draw(t, "changes the limit") {
			next.MaxMemory = sizes.Draw(t, "new limit")
			settings["maxmemory"] = fmt.Sprint(next.MaxMemory)
		}
		if rapid.Bool().Draw(t, "changes the policy") {
			next.Policy = policies.Draw(t, "new policy")
			settings["maxmemory-policy"] = next.Policy
		}
		excess := func(u Usage) int64 { return max(u.Memory-u.MaxMemory, 0) * min(u.MaxMemory, 1) }
		beginsToEvict := excess(next) > 0 && u.Policy == "noeviction" && next.Policy != "noeviction"
		harms := u.Harms(settings)
		if want := excess(next) > excess(u) || beginsToEvict; (len(harms) > 0) != want || (want && (harms[0].Kind == EvictsKeys) != (next.Policy != "noeviction")) {
			t.Fatalf("%+v with %v: %v", u, settings, harms)
		}
	})
}
