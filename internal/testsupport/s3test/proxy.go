package s3test

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// Fault is a behavior of a [Proxy].
type Fault int

const (
	Healthy    Fault = iota // forwards requests
	Down                    // closes all connections and refuses new ones
	Slow                    // delays each request by SlowDelay
	Stalled                 // holds requests until the fault changes
	Throttling              // responds with 503 SlowDown
	Full                    // responds to uploads with 507 InsufficientStorage; reads and deletes work
	Locked                  // refuses deletions and overwrites, like a bucket with a retention lock
)

// SlowDelay is the latency that the fault [Slow] adds.
const SlowDelay = 500 * time.Millisecond

// Proxy is an HTTP proxy on loopback that injects faults. It is safe for concurrent use.
type Proxy struct {
	Endpoint

	t       testing.TB
	addr    string
	forward http.Handler

	mu       sync.Mutex // guards the fields below
	fault    Fault
	changed  chan struct{} // closed and replaced by Set
	shutdown func()        // nil while the fault is Down
	requests int
	written  map[string]bool // paths of the objects that were uploaded in one request
}

// Proxy starts a healthy proxy in front of e. It stops when the test ends.
func (e Endpoint) Proxy(t testing.TB) *Proxy {
	t.Helper()
	target, err := url.Parse(string(e))
	if err != nil {
		t.Fatal(err)
	}
	upstream := &http.Transport{MaxIdleConnsPerHost: 32, DisableCompression: true}
	p := &Proxy{t: t, addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(redistest.FreePort(t))), changed: make(chan struct{}),
		written: map[string]bool{}}
	p.Endpoint = Endpoint("http://" + p.addr)
	p.forward = &httputil.ReverseProxy{
		// The Host header and the path stay unchanged, because the signature covers them.
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host },
		Transport: upstream,
		ErrorLog:  log.New(io.Discard, "", 0),
	}
	p.Set(Healthy)
	t.Cleanup(func() {
		p.Set(Down)
		upstream.CloseIdleConnections()
	})
	return p
}

// Set replaces the current fault.
func (p *Proxy) Set(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.changed)
	p.fault, p.changed = f, make(chan struct{})
	switch {
	case f == Down && p.shutdown != nil:
		p.shutdown()
		p.shutdown = nil
	case f != Down && p.shutdown == nil:
		l, err := net.Listen("tcp", p.addr)
		if err != nil {
			p.t.Errorf("S3 proxy: %v", err)
			return
		}
		server := &http.Server{Handler: http.HandlerFunc(p.serve)}
		go server.Serve(l)
		p.shutdown = func() {
			server.Close()
			l.Close() // Serve may not have started yet
		}
	}
}

// Requests returns the number of requests received so far.
func (p *Proxy) Requests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.requests++
	for p.fault == Stalled {
		changed := p.changed
		p.mu.Unlock()
		<-changed
		p.mu.Lock()
	}
	fault, exists := p.fault, p.written[r.URL.Path]
	if r.Method == http.MethodPut && r.URL.RawQuery == "" {
		p.written[r.URL.Path] = true
	}
	p.mu.Unlock()
	switch {
	case fault == Down:
		panic(http.ErrAbortHandler)
	case fault == Throttling:
		WriteError(w, r, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
	case fault == Full && (r.Method == http.MethodPut || r.Method == http.MethodPost):
		WriteError(w, r, http.StatusInsufficientStorage, "InsufficientStorage", "No space left on device.")
	case fault == Locked && (r.Method == http.MethodDelete && r.URL.RawQuery == "" || r.Method == http.MethodPut && exists):
		WriteError(w, r, http.StatusForbidden, "RetentionPolicyNotMet", "The object is subject to the bucket's retention policy.")
	case fault == Slow:
		time.Sleep(SlowDelay)
		fallthrough
	default:
		p.forward.ServeHTTP(w, r)
	}
}

// WriteError responds to r with an S3 error document.
func WriteError(w http.ResponseWriter, r *http.Request, status int, code, message string) {
	if r.Header.Get("Expect") == "" {
		_, _ = io.Copy(io.Discard, r.Body) // closing with unread input would reset the connection
	}
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}
