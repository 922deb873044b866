package web

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// countingHandler sleeps for cost and responds with its call count.
type countingHandler struct {
	calls atomic.Int64
	cost  time.Duration
}

func (p *countingHandler) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	number := p.calls.Add(1)
	time.Sleep(p.cost)
	w.Header().Set("Content-Type", "text/plain")
	w.WriteHeader(http.StatusAccepted)
	fmt.Fprint(w, number)
}

func request(h http.Handler, ctx context.Context, encoding string) string {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	r.Header.Set("Accept-Encoding", encoding)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	body := io.Reader(w.Body)
	if w.Header().Get("Content-Encoding") == "gzip" {
		body, _ = gzip.NewReader(w.Body)
	}
	text, _ := io.ReadAll(body)
	return fmt.Sprintf("%d %s %s", w.Code, w.Header().Get("Content-Type"), text)
}

// Sequential requests each get a fresh response.
func TestCoalesceServesFreshResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := Coalesce(&countingHandler{cost: time.Millisecond})
		for i, encoding := range []string{"", "gzip", "deflate, gzip"} {
			start := time.Now()
			if got, want := request(h, t.Context(), encoding), fmt.Sprintf("202 text/plain %d", i+1); got != want {
				t.Errorf("%q: got %s, want %s", encoding, got, want)
			}
			if d := time.Since(start); d > 150*time.Millisecond {
				t.Errorf("it took %v", d)
			}
		}
	})
}

// Under constant load the render rate stays bounded, and no response is older than its request.
func TestCoalesceLimitsRenderRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &countingHandler{cost: 20 * time.Millisecond}
		h := Coalesce(p)
		end := time.Now().Add(10 * time.Second)
		for range 30 {
			go func() {
				for time.Now().Before(end) {
					before := p.calls.Load()
					var got int64
					if _, err := fmt.Sscanf(request(h, t.Context(), ""), "202 text/plain %d", &got); err != nil || got <= before {
						t.Errorf("got response %d, want one newer than %d: %v", got, before, err)
						return
					}
				}
			}()
		}
		time.Sleep(11 * time.Second)
		if calls := p.calls.Load(); calls < 40 || calls > 50 {
			t.Errorf("%d renders in ten seconds, want 40 to 50", calls)
		}
	})
}

// Canceling the request that renders a response does not fail the other waiters.
func TestCoalesceSurvivesCanceledRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := Coalesce(&countingHandler{cost: time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		go request(h, ctx, "")
		go request(h, ctx, "")
		synctest.Wait()
		got := make(chan string)
		go func() { got <- request(h, t.Context(), "") }()
		synctest.Wait()
		cancel()
		if got := <-got; got != "202 text/plain 2" {
			t.Errorf("the remaining request got %q", got)
		}
	})
}
