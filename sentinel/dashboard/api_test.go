package dashboard

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/sentinel/overview"
)

// fiveEvents is a Source with events 1 to 5.
type fiveEvents struct{ Source }

func (fiveEvents) Events(_ string, after int64, count int) (events []overview.Event, _ <-chan struct{}) {
	for id := after + 1; id <= 5; id++ {
		events = append(events, overview.Event{ID: id})
	}
	return events[max(0, len(events)-count):], nil
}

func TestEventPaging(t *testing.T) {
	var d dashboard
	d.Source = fiveEvents{}
	for after, want := range map[string][]int64{"": {4, 5}, "0": {1, 2}, "2": {3, 4}, "4": {5}, "5": nil} {
		w := httptest.NewRecorder()
		d.apiEvents(w, httptest.NewRequest(http.MethodGet, "/api/v1/events?count=2&after="+after, nil))
		var got []overview.Event
		err := json.Unmarshal(w.Body.Bytes(), &got)
		if err != nil || !slices.EqualFunc(got, want, func(e overview.Event, id int64) bool { return e.ID == id }) {
			t.Errorf("after=%s: got %v, %v; want IDs %v", after, got, err, want)
		}
	}
}
