package web

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/proxyproto"
)

// Resource limits for clients. Slow readers and writers are disconnected.
const (
	maxConnections = 256
	maxHeaderBytes = 16 << 10
	maxBodyBytes   = 64 << 10
	readTimeout    = 10 * time.Second
	writeTimeout   = 30 * time.Second // for a whole response; a [Stream] extends it
	idleTimeout    = 2 * time.Minute
)

// HandshakeFunc performs a server-side TLS handshake and closes conn on failure.
type HandshakeFunc = func(ctx context.Context, conn net.Conn) (net.Conn, error)

// Port is an HTTP port that can be opened, moved and closed while the process runs. Its
// methods are safe for concurrent use.
type Port struct {
	// Handler creates the HTTP handler. It is called once, when the port is first opened.
	Handler func() http.Handler
	// Listen opens a port on every address that the process listens on.
	Listen func(ctx context.Context, port int) ([]net.Listener, error)
	// Admit returns an error if remote clients must be rejected (protected-mode).
	Admit func(ctx context.Context) error
	// LoadBalancers may begin a connection with a PROXY protocol header.
	LoadBalancers proxyproto.Senders
	Log           zerolog.Logger

	mu      sync.Mutex // guards what follows
	server  *http.Server
	stop    context.CancelFunc
	served  sync.WaitGroup // one Serve goroutine per listener
	handler http.Handler
	closed  bool

	running sync.RWMutex // read-locked by each request, so that close can wait for them all
}

// Open closes the current listeners and listens on port, unless it is 0. It serves HTTPS if handshake
// is not nil.
func (p *Port) Open(ctx context.Context, port int, handshake HandshakeFunc) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.close() // the old listeners may hold the same address
	if port == 0 || p.closed {
		return nil
	}
	lns, err := p.Listen(ctx, port)
	if err != nil {
		return err
	}
	if p.handler == nil {
		p.handler = p.Handler()
	}
	base, stop := context.WithCancel(context.WithoutCancel(ctx)) // the port may outlive ctx
	srv := &http.Server{
		Handler:     p.trackRequests(p.guard(p.handler)),
		ReadTimeout: readTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeaderBytes,
		BaseContext: func(net.Listener) context.Context { return base },
		ErrorLog:    debugLogger(p.Log),
	}
	limiter := new(connLimiter)
	srv.ConnState = limiter.onConnState
	scheme := "http"
	if handshake != nil {
		scheme = "https"
	}
	for _, ln := range lns {
		p.served.Go(func() { _ = srv.Serve(&limitListener{ln, base, limiter, handshake, p.LoadBalancers}) }) // returns when ln is closed
		p.Log.Info().Msgf("HTTP is served on %s://%s", scheme, ln.Addr())
	}
	p.server, p.stop = srv, stop
	return nil
}

// Close cancels all requests and waits for them to finish. The port cannot be reopened.
func (p *Port) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.close()
}

func (p *Port) close() {
	if p.server == nil {
		return
	}
	p.stop()
	_ = p.server.Close()
	p.served.Wait()
	p.running.Lock() // waits for in-flight requests
	p.server = nil
	p.running.Unlock()
}

// trackRequests wraps h so that close waits for in-flight requests.
func (p *Port) trackRequests(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.running.RLock()
		defer p.running.RUnlock()
		h.ServeHTTP(w, r)
	})
}
