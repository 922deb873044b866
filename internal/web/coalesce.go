package web

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"
)

// The cooldown between coalesced responses bounds the cost of monitoring to ten responses per second
// and about a tenth of a CPU. maxCooldown caps the wait after a very slow response.
const (
	minCooldown    = 100 * time.Millisecond
	maxCooldown    = time.Second
	cooldownFactor = 10
)

// Coalesce lets concurrent requests share one response from h, which must not depend on the request.
// Requests that arrive during rendering share the next response, so a response is never older than its
// request. It is stored gzipped, so slow readers pin little memory.
func Coalesce(h http.Handler) http.Handler { return &coalescer{h: h, sem: make(chan struct{}, 1)} }

type coalescer struct {
	h           http.Handler
	sem         chan struct{} // held by the request that renders
	cooldownEnd time.Time     // earliest start of the next render; guarded by sem

	mu   sync.Mutex      // guards next
	next *sharedResponse // the response that new requests wait for; nil if none is waiting
}

// sharedResponse records the handler's output. If canceled is set, the rendering request was canceled
// and the waiters must retry.
type sharedResponse struct {
	done       chan struct{} // closed once the other fields are final
	canceled   bool
	status     int
	header     http.Header
	compressed bytes.Buffer
	gz         *gzip.Writer
}

func (s *coalescer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for {
		s.mu.Lock()
		a, first := s.next, s.next == nil
		if first {
			a = &sharedResponse{done: make(chan struct{}), canceled: true, status: http.StatusOK, header: make(http.Header)}
			s.next = a
		}
		s.mu.Unlock()
		if first {
			s.render(a, r)
		}
		select {
		case <-a.done:
		case <-r.Context().Done():
			return
		}
		if !a.canceled {
			a.send(w, r)
			return
		}
	}
}

// render waits for the cooldown, then records the handler's response in a.
func (s *coalescer) render(a *sharedResponse, r *http.Request) {
	defer close(a.done)
	ctx := r.Context()
	acquired := s.wait(ctx)
	s.mu.Lock()
	s.next = nil // later requests get a newer response
	s.mu.Unlock()
	if !acquired {
		return
	}
	start := time.Now()
	defer func() {
		end := time.Now()
		s.cooldownEnd = end.Add(min(max(minCooldown, cooldownFactor*end.Sub(start)), maxCooldown))
		<-s.sem
	}()
	a.gz, _ = gzip.NewWriterLevel(&a.compressed, gzip.BestSpeed)
	s.h.ServeHTTP(a, r)
	_ = a.gz.Close()
	a.gz, a.canceled = nil, ctx.Err() != nil
}

// wait acquires sem and waits for the cooldown to end. It returns false if ctx is done first.
func (s *coalescer) wait(ctx context.Context) bool {
	select {
	case s.sem <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	t := time.NewTimer(time.Until(s.cooldownEnd))
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		<-s.sem
		return false
	}
}

// Header implements [http.ResponseWriter].
func (a *sharedResponse) Header() http.Header { return a.header }

func (a *sharedResponse) WriteHeader(status int) { a.status = status }

func (a *sharedResponse) Write(p []byte) (int, error) { return a.gz.Write(p) }

func (a *sharedResponse) send(w http.ResponseWriter, r *http.Request) {
	maps.Copy(w.Header(), a.header.Clone())
	w.Header().Add("Vary", "Accept-Encoding")
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		w.WriteHeader(a.status)
		_, _ = w.Write(a.compressed.Bytes())
		return
	}
	w.WriteHeader(a.status)
	if plain, err := gzip.NewReader(bytes.NewReader(a.compressed.Bytes())); err == nil {
		_, _ = io.Copy(w, plain)
	}
}
