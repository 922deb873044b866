package web

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// open returns a port that serves h, and the address it is at.
func open(t *testing.T, handshake HandshakeFunc, h http.HandlerFunc) (*Port, string) {
	t.Helper()
	addr := ""
	p := &Port{Handler: func() http.Handler { return h }, Log: zerolog.Nop(), Listen: func(_ context.Context, port int) ([]net.Listener, error) {
		if port == 1 {
			port = 0 // pick a free port
		}
		ln, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return nil, err
		}
		addr = ln.Addr().String()
		return []net.Listener{ln}, nil
	}}
	if err := p.Open(t.Context(), 1, handshake); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p, addr
}

func get(t *testing.T, addr, host string, header http.Header) (int, http.Header, string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, "http://"+addr+"/", strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	r.Host, r.Header = host, header
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, res.Header, string(b)
}

// Cross-site requests and DNS rebinding are rejected.
func TestCrossSiteRequestsAreRejected(t *testing.T) {
	_, addr := open(t, nil, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "done") })
	_, port, _ := net.SplitHostPort(addr)
	for _, c := range []struct {
		host, origin, site string
		want               int
	}{
		{addr, "", "", 200}, // not a browser
		{addr, "http://" + addr, "", 200},
		{"localhost:" + port, "http://localhost:" + port, "same-origin", 200},
		{addr, "http://evil.example", "", 403},
		{addr, "null", "", 403},
		{addr, "http://" + addr, "cross-site", 403},
		{"evil.example:" + port, "http://evil.example:" + port, "same-origin", 421},
		{"sentinel1:" + port, "", "", 200}, // a local host name
	} {
		h := http.Header{}
		if c.origin != "" {
			h.Set("Origin", c.origin)
		}
		if c.site != "" {
			h.Set("Sec-Fetch-Site", c.site)
		}
		status, headers, text := get(t, addr, c.host, h)
		if status != c.want {
			t.Errorf("%+v: %d %s", c, status, text)
		}
		if status == 200 && !strings.Contains(headers.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%+v: headers %v", c, headers)
		}
	}
}

// Reopening the port cancels in-flight requests. Opening a port that is in use fails, and Open is a
// no-op after Close.
func TestPortReopen(t *testing.T) {
	entered := make(chan struct{}, 1)
	p, addr := open(t, nil, func(_ http.ResponseWriter, r *http.Request) {
		entered <- struct{}{}
		<-r.Context().Done()
	})
	r, err := http.NewRequest(http.MethodGet, "http://"+addr, nil)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		if res, err := http.DefaultClient.Do(r); err == nil {
			res.Body.Close()
		}
		close(ended)
	}()
	<-entered
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	if err := p.Open(t.Context(), taken.Addr().(*net.TCPAddr).Port, nil); err == nil {
		t.Error("a port that is taken was opened")
	}
	<-ended // the request may succeed or fail
	if err := p.Open(t.Context(), 1, nil); err != nil || p.server == nil {
		t.Errorf("opened again: %v", err)
	}
	if err := p.Open(t.Context(), 0, nil); err != nil || p.server != nil {
		t.Errorf("port 0: %v", err)
	}
	p.Close()
	if err := p.Open(t.Context(), 1, nil); err != nil || p.server != nil {
		t.Errorf("after Close: %v, open: %v", err, p.server != nil)
	}
}

// With TLS, a stalled handshake does not block other clients, and a plaintext client gets only a 400
// error.
func TestPortServesTLS(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("server", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File, ClientAuth: tls.VerifyClientCertIfGiven})
	if err != nil {
		t.Fatal(err)
	}
	_, addr := open(t, id.Greet, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") })
	silent, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	res, err := client.Get("https://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, err := io.ReadAll(res.Body); err != nil || string(text) != "page" {
		t.Errorf("over TLS: %q %v", text, err)
	}
	plain, err := http.Get("http://" + addr)
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Body.Close()
	if text, _ := io.ReadAll(plain.Body); plain.StatusCode != http.StatusBadRequest || !strings.Contains(string(text), "HTTPS") {
		t.Errorf("without TLS: %s %q", plain.Status, text)
	}
}

// Admit applies to remote clients but not to loopback clients.
func TestAdmit(t *testing.T) {
	p := &Port{Admit: func(context.Context) error { return errors.New("protected") }}
	h := p.guard(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "page") }))
	for from, want := range map[string]int{"127.0.0.1:5": 200, "[::1]:5": 200, "10.0.0.1:5": 403} {
		r, w := httptest.NewRequest(http.MethodGet, "/", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		h.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: %d %s", from, w.Code, w.Body)
		}
	}
}

// Health check paths accept any HTTP method; other paths do not.
func TestHealthCheckMethods(t *testing.T) {
	mux := http.NewServeMux()
	for _, path := range []string{"/healthz", "/readyz", "/primary/{name}", "/metrics", "/"} {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { WriteText(w, http.StatusOK, r.URL.Path) })
	}
	_, addr := open(t, nil, mux.ServeHTTP)
	for _, c := range []struct {
		method, path string
		status       int
		text         string
	}{
		{"GET", "/healthz", 200, "/healthz\n"}, {"HEAD", "/healthz", 200, ""}, {"OPTIONS", "/readyz", 200, "/readyz\n"},
		{"POST", "/healthz", 200, "/healthz\n"}, {"PUT", "/primary/m", 200, "/primary/m\n"}, {"CHECK", "/readyz", 200, "/readyz\n"},
		{"OPTIONS", "/", 200, "/healthz\n"}, {"OPTIONS", "/metrics", 200, "/metrics\n"}, {"POST", "/metrics", 405, "Method Not Allowed\n"},
		{"GET", "/", 200, "/\n"}, {"DELETE", "/", 405, "Method Not Allowed\n"},
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+addr+c.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || res.StatusCode != c.status || string(b) != c.text {
			t.Errorf("%s %s: %d %q %v", c.method, c.path, res.StatusCode, b, err)
		}
	}
}

func TestOptionalProxyHeaderPrecedesTLS(t *testing.T) {
	ca := testca.New(t)
	cert, key := ca.Issue("a", time.Hour)
	id, err := tlsconfig.Open(tlsconfig.Files{Cert: cert, Key: key, CACert: ca.File})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Port{Handler: http.NotFoundHandler, Log: zerolog.Nop(), LoadBalancers: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
		Admit:  func(context.Context) error { return errors.New("not local") },
		Listen: func(context.Context, int) ([]net.Listener, error) { return []net.Listener{ln}, nil }}
	if err := p.Open(t.Context(), 1, id.Greet); err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	dial := func() net.Conn {
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		return nc
	}
	dial() // a silent connection delays neither the others nor Close
	for header, want := range map[string]string{"": "404", "PROXY UNKNOWN\r\n": "not local"} {
		nc := dial()
		_, _ = io.WriteString(nc, header)
		secured := tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
		_, _ = io.WriteString(secured, "GET / HTTP/1.0\r\n\r\n")
		if got, err := io.ReadAll(secured); !strings.Contains(string(got), want) {
			t.Errorf("%q: got %q, %v", header, got, err)
		}
	}
}
