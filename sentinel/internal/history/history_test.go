package history

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

func change(id string) topology.Change {
	return topology.Change{ID: id, At: time.Now(), Kind: topology.ChangeSetting, Text: id}
}

func TestTimelineIsSentOncePerChangeAndConnection(t *testing.T) {
	var s Store
	linkedAt := time.Now()
	expect := func(when string, want bool) {
		t.Helper()
		if got := s.Of("m").TakeUnsent("peer", linkedAt, linkedAt.Add(time.Second)); got != want {
			t.Errorf("%s: unsent = %v", when, got)
		}
	}
	expect("empty", false)
	first := change("a")
	s.Record("m", first)
	expect("the first change", true)
	s.Record("m", first)
	expect("a known change", false)
	s.Record("m", change("b"))
	expect("another change", true)
	linkedAt = linkedAt.Add(time.Minute)
	expect("a new connection", true)
}

func TestChangesAreSavedSoonerThanCharts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Store
		var mu sync.Mutex // guards s
		file := NewFile(filepath.Join(t.TempDir(), "history"), durable.NewSet(new(zerolog.Nop())))
		s.Record("m", change("a"))
		go file.Run(t.Context(), func(_ context.Context, always bool) []SavedSet {
			mu.Lock()
			defer mu.Unlock()
			return s.Snapshot([]string{"m"}, always)
		})
		expectAfter := func(d time.Duration, points int) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			var saved Store
			err := file.Load(&saved)
			if got := saved.Of("m").Charts.Points(time.Now()); err != nil || !saved.Has("m", "a") || len(got) != points {
				t.Errorf("loaded %v and %v, %v", saved.Of("m").Timeline(), got, err)
			}
		}
		expectAfter(timelineSaveInterval, 0)
		mu.Lock()
		s.Of("m").Charts.Add(time.Now(), overview.Latency, 1)
		mu.Unlock()
		expectAfter(timelineSaveInterval, 0)
		expectAfter(chartSaveInterval, 1)
	})
}
