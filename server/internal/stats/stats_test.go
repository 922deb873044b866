package stats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/keyspace"
)

func TestErrorKindsAreBounded(t *testing.T) {
	var c Counters
	for i := range 10 * maxErrorKinds {
		c.ErrorReply(fmt.Sprint("E", i%(2*maxErrorKinds)))
	}
	if text := string(c.AppendErrors(nil)); strings.Count(text, ":count=5\r\n") != maxErrorKinds || c.errors != 10*maxErrorKinds {
		t.Errorf("%d errors:\n%s", c.errors, text)
	}
}

func TestResetAlsoClearsTheTotalsOfOthers(t *testing.T) {
	c := Counters{Commands: 9}
	c.Reset(keyspace.Stats{ExpiredParts: 5}, 3)
	text := string(c.AppendInfo(nil, Totals{Data: keyspace.Stats{ExpiredParts: 7}, EvictedScripts: 4,
		Denials: func(acl.Reason) int64 { return 0 }, Subscriptions: func(frontend.Topic) int { return 0 }}))
	for _, want := range []string{"total_commands_processed:0\r", "expired_subkeys:2\r", "evicted_scripts:1\r"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
