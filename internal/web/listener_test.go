package web

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// A new request succeeds even when idle or stalled connections fill the limit.
func TestIdleConnectionsAreEvicted(t *testing.T) {
	stuck := make(chan struct{})
	defer close(stuck)
	for name, first := range map[string]string{
		"silent":               "",
		"half a request":       "GET / HTTP/1.1\r\n",
		"between requests":     "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"waiting for response": "GET /slow HTTP/1.1\r\nHost: localhost\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			_, addr := open(t, nil, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					select {
					case <-stuck:
					case <-r.Context().Done():
					}
				}
				_, _ = io.WriteString(w, "page")
			})
			var held []net.Conn
			for range maxConnections {
				conn, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_, _ = io.WriteString(conn, first)
				held = append(held, conn)
			}
			var last error
			for end := time.Now().Add(hang.Timeout); time.Now().Before(end); { // active connections are evicted only after stallTimeout
				client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
				res, err := client.Get("http://" + addr)
				if last = err; err == nil {
					res.Body.Close()
					break
				}
				time.Sleep(stallTimeout / 10)
			}
			if last != nil {
				t.Fatal(last)
			}
			if first != "" {
				return // the eviction order is not deterministic in these cases
			}
			_ = held[0].SetReadDeadline(time.Now().Add(hang.Timeout))
			if _, err := io.Copy(io.Discard, held[0]); err != nil {
				t.Errorf("oldest connection was not closed: %v", err)
			}
		})
	}
}
