package server

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

const slowCommand = "DEBUG SLEEP 0.1\r\n"

func withSlowPool(t *testing.T, fair bool, test func(v *virtualServer, pool []*wireClient)) {
	configure := func(c *config.Config) { c.FairClientLimits, c.EnableDebugCommand = fair, config.ActionYes }
	withVirtualServer(t, configure, func(t *testing.T, v *virtualServer) {
		test(v, v.connectMany(v.network.Host("10.0.1.1"), 20, "CLIENT SETNAME pool"))
	})
}

func TestPoolOfSlowCommandsDelaysOthersByOne(t *testing.T) {
	for _, fair := range []bool{false, true} {
		withSlowPool(t, fair, func(v *virtualServer, pool []*wireClient) {
			bystander := v.newClient()
			for _, w := range pool {
				w.send(slowCommand)
			}
			var longest time.Duration
			for range 30 {
				time.Sleep(30 * time.Millisecond)
				began := time.Now()
				bystander.do("INCR n")
				longest = max(longest, time.Since(began))
			}
			if protected := longest <= 200*time.Millisecond; protected != fair {
				t.Errorf("with fair-client-limits %v, the bystander waited up to %v", fair, longest)
			}
			for _, w := range pool {
				w.expect("+OK\r\n")
			}
		})
	}
}

func TestPatternsOfAConnectionAreLimited(t *testing.T) {
	withVirtualServer(t, hundredClients(true), func(t *testing.T, v *virtualServer) {
		w, patterns := v.newClient(), []string{"PSUBSCRIBE"}
		for i := range maxPatterns + 1 {
			patterns = append(patterns, strconv.Itoa(i))
		}
		if reply := w.call(patterns...); !strings.Contains(reply, "at most 10000 patterns") {
			t.Errorf("got %q", reply)
		}
		if reply := w.call("PSUBSCRIBE", "one"); reply != "*3" {
			t.Errorf("got %q", reply)
		}
	})
}
