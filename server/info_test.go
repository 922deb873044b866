package server

import (
	"strconv"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// INFO counts event-loop iterations and command time, and CONFIG RESETSTAT resets them.
func TestIterationsAreCounted(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.EnableDebugCommand = config.ActionYes })
	count := func(field string) int {
		v, err := strconv.Atoi(n.info(field))
		if err != nil {
			t.Errorf("%s: %v", field, err)
		}
		return v
	}
	turns := count("eventloop_cycles")
	n.want("DEBUG SLEEP 0.2", "OK")
	if now := count("eventloop_cycles"); now <= turns {
		t.Errorf("eventloop_cycles went from %d to %d", turns, now)
	}
	if cmds, all := count("eventloop_duration_cmd_sum"), count("eventloop_duration_sum"); cmds < 200_000 || all < cmds {
		t.Errorf("commands took %d µs of %d", cmds, all)
	}
	n.want("CONFIG RESETSTAT", "OK")
	if cmds := count("eventloop_duration_cmd_sum"); cmds >= 200_000 {
		t.Errorf("commands took %d µs since CONFIG RESETSTAT", cmds)
	}
}
