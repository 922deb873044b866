package journal

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// EVENTS goes on where a client left off, waits for what comes, and says when some are
// gone.
func TestEventsWithoutGaps(t *testing.T) {
	var j Journal
	now := time.UnixMilli(1_800_000_000_000)
	if events, lost, more := j.Since(0, 10); len(events) != 0 || lost || more == nil {
		t.Fatalf("of an empty journal: %v %v", events, lost)
	}
	for i := range kept + 5 {
		j.Add(now, failover.Publish{Event: "+e", Payload: strings.Repeat("x", i%3)})
	}
	events, lost, _ := j.Since(0, 2)
	if len(events) != 2 || lost || events[1].ID != events[0].ID+1 || events[0].ID != now.UnixMicro()+5 {
		t.Errorf("from the begin: %v, lost %v", events, lost)
	}
	if events, lost, _ = j.Since(now.UnixMicro()+1, 1); !lost || len(events) != 1 {
		t.Errorf("after what is gone: %v, lost %v", events, lost)
	}
	if events, lost, _ = j.Since(now.UnixMicro()+4, 1); lost || len(events) != 1 {
		t.Errorf("after the last that is gone: %v, lost %v", events, lost)
	}
	_, _, more := j.Since(j.Newest(), 1)
	select {
	case <-more:
		t.Error("woken by nothing")
	default:
	}
	j.Add(now, failover.Publish{Event: "+last"})
	<-more
	if events, _, _ = j.Since(j.Newest()-1, 5); len(events) != 1 || events[0].Name != "+last" {
		t.Errorf("the newest: %v", events)
	}
}
