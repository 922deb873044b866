package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

func TestWhyReportsLosses(t *testing.T) {
	record := func(outcome string, target Addr, loss int64, age time.Duration) Record {
		at := baseTime.Add(-age)
		return Record{Name: "m", Outcome: outcome, Ended: at, Attempt: Attempt{Old: addr1, Target: target, Switched: at, Loss: loss}}
	}
	lossy, restart := record("done", addr2, 500, time.Minute), record("restarted", addr1, -1, 0)
	aborted := Record{Name: "m", Outcome: "aborted: timeout", Ended: baseTime, Attempt: Attempt{Old: addr1, Target: addr2}}
	measuredLate := record("done", addr2, 500, 2*time.Hour)
	measuredLate.Moments = []Moment{{At: baseTime, What: "old master back"}}
	otherSet := lossy
	otherSet.Name = "other"
	const lost, unknown = "Writes were lost", "Writes may have been lost"
	for name, c := range map[string]struct {
		history   []Record
		running   *Attempt
		want, not string
	}{
		"lossless":             {history: []Record{record("done", addr2, 0, 0)}, want: "nothing lost", not: "Writes "},
		"before later records": {history: []Record{lossy, record("done", addr3, 0, 0), aborted}, want: "at least 500 B", not: unknown},
		"unknown":              {history: []Record{record("done", addr2, -1, 0)}, want: unknown, not: lost},
		"expired":              {history: []Record{record("done", addr2, 500, 2*time.Hour)}, want: "at least 500 B lost", not: lost},
		"measured late":        {history: []Record{measuredLate}, want: lost, not: unknown},
		"still repointing":     {running: &lossy.Attempt, want: lost, not: unknown},
		"another set":          {history: []Record{otherSet}, want: "No failover has been recorded", not: lost},
		"aborted":              {history: []Record{aborted}, want: "Last attempt", not: "nothing lost"},
		"adopted":              {history: []Record{record("adopted: foreign", addr2, 0, 0)}, want: unknown, not: "nothing lost"},
		"adopted and measured": {history: []Record{record("adopted: foreign", addr2, 7, 0)}, want: "at least 7 B", not: unknown},
		"redirect":             {history: []Record{record("adopted: redirect", addr2, 0, 0)}, want: "nothing lost", not: "Writes "},
		"restarts":             {history: []Record{restart, restart, restart, restart}, want: "and 1 more", not: "failed over"},
		"restored":             {history: []Record{record("restored", addr1, 9, 0)}, want: "an operator restored", not: "Last failover"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, nil).commit(formCommand("m", addr1, addr2, addr3))
			b.m.state.History, b.m.watch("m").Agreed.Claim = c.history, c.running
			got := strings.Join(diagnosis.Lines(b.m.Facts(b.now, "m")), "\n")
			if !strings.Contains(got, c.want) || strings.Contains(got, c.not) {
				t.Errorf("want %q and not %q in\n%s", c.want, c.not, got)
			}
		})
	}
}
