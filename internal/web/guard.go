package web

import (
	"log"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/rs/zerolog"
)

// contentSecurityPolicy allows only same-origin resources and forbids inline scripts.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"manifest-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// guard is the security middleware for all requests. It blocks framing, cross-site request forgery and
// DNS rebinding, and enforces Admit and the body size limit.
func (p *Port) guard(h http.Handler) http.Handler {
	h = http.NewCrossOriginProtection().Handler(normalizeHealthChecks(h))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentSecurityPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "same-origin")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		if mayBeDNSRebinding(r) {
			http.Error(w, "Host name not allowed on the loopback interface. Use the IP address or localhost.",
				http.StatusMisdirectedRequest)
			return
		}
		if p.Admit != nil && !isLocal(r) {
			if err := p.Admit(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusForbidden)
				return
			}
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxBodyBytes)
		h.ServeHTTP(w, r)
	})
}

// normalizeHealthChecks treats health checks as GET requests regardless of method. HAProxy sends
// "OPTIONS /" by default, which is mapped to /healthz.
func normalizeHealthChecks(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead && (r.Method == http.MethodOptions || isHealthCheck(r.URL.Path)) {
			r = r.Clone(r.Context())
			r.Method = http.MethodGet
			if r.URL.Path == "/" {
				r.URL.Path = "/healthz"
			}
		}
		h.ServeHTTP(w, r)
	})
}

func isHealthCheck(path string) bool {
	return path == "/healthz" || path == "/readyz" || strings.HasPrefix(path, "/primary/") || strings.HasPrefix(path, "/replica/")
}

// isLocal reports whether r comes from a loopback address.
func isLocal(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap().IsLoopback()
}

// mayBeDNSRebinding reports whether r uses a possibly public host name but arrived over loopback, or
// through a container port that may be published on the host's loopback. A browser would treat the
// response as same-origin with that public site. Names without a dot cannot be registered, so they are
// allowed.
func mayBeDNSRebinding(r *http.Request) bool {
	host := r.Host
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	host = strings.Trim(host, "[]")
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") || strings.HasSuffix(host, ".localhost") {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if tcp, ok := local.(*net.TCPAddr); ok && tcp.IP.IsLoopback() {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap() == gateway()
}

// ClearReadDeadline removes the read deadline of a fully read request, to allow a long-running
// response. See also [ExtendWriteDeadline].
func ClearReadDeadline(w http.ResponseWriter) *http.ResponseController {
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Time{})
	return c
}

// ExtendWriteDeadline gives the client another writeTimeout to read the next part of a response.
func ExtendWriteDeadline(c *http.ResponseController) {
	_ = c.SetWriteDeadline(time.Now().Add(writeTimeout))
}

// Stream starts a server-sent events response, which lasts as long as the client keeps reading.
func Stream(w http.ResponseWriter) *http.ResponseController {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // disable proxy buffering
	return ClearReadDeadline(w)
}

// debugLogger logs http.Server errors at debug level, since clients cause them.
func debugLogger(l zerolog.Logger) *log.Logger { return log.New(debugWriter{l}, "", 0) }

type debugWriter struct{ log zerolog.Logger }

func (w debugWriter) Write(p []byte) (int, error) {
	w.log.Debug().Msg(strings.TrimSpace(string(p)))
	return len(p), nil
}

// WriteText responds with the given status and one line of plain text.
func WriteText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text + "\n"))
}
