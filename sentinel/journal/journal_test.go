package journal

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Since resumes from a cursor, reports dropped events and signals new ones.
func TestEventsWithoutGaps(t *testing.T) {
	var j Journal
	now := time.UnixMilli(1_800_000_000_000)
	if events, lost, more := j.Since(0, 10); len(events) != 0 || lost || more == nil {
		t.Fatalf("empty journal: %v, lost %v", events, lost)
	}
	for i := range maxEvents + 5 {
		j.Add(now, failover.Publish{Event: "+e", Payload: strings.Repeat("x", i%3)})
	}
	events, lost, _ := j.Since(0, 2)
	if len(events) != 2 || lost || events[1].ID != events[0].ID+1 || events[0].ID != now.UnixMicro()+5 {
		t.Errorf("from the start: %v, lost %v", events, lost)
	}
	if events, lost, _ = j.Since(now.UnixMicro()+1, 1); !lost || len(events) != 1 {
		t.Errorf("cursor before dropped events: %v, lost %v", events, lost)
	}
	if events, lost, _ = j.Since(now.UnixMicro()+4, 1); lost || len(events) != 1 {
		t.Errorf("cursor at the last dropped event: %v, lost %v", events, lost)
	}
	_, _, more := j.Since(j.Newest(), 1)
	select {
	case <-more:
		t.Error("notified without a new event")
	default:
	}
	j.Add(now, failover.Publish{Event: "+last"})
	<-more
	if events, _, _ = j.Since(j.Newest()-1, 5); len(events) != 1 || events[0].Name != "+last" {
		t.Errorf("the newest: %v", events)
	}
}
