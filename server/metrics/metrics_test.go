package metrics

import (
	"context"
	"fmt"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/vedette-ha/vedette/internal/web"
)

func TestReplicaLagNeedsAnAcknowledgment(t *testing.T) {
	sample := regexp.MustCompile(`(?m)^vedette_server_replica_lag_bytes{.*} (.*)$`)
	for _, c := range []struct {
		master, acked int
		want          string // empty for no sample
	}{{900, 0, ""}, {900, 800, "100"}, {900, 900, "0"}, {0, 0, "0"}} {
		text := fmt.Sprintf("slave0:ip=10.0.0.2,port=6379,state=online,offset=%d,lag=0\r\nmaster_repl_offset:%d\r\n", c.acked, c.master)
		w := httptest.NewRecorder()
		web.Metrics(func(_ context.Context, s *web.Samples) error {
			New().Put(s, text, nil, nil)
			return nil
		}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		got := ""
		if m := sample.FindStringSubmatch(w.Body.String()); m != nil {
			got = m[1]
		}
		if got != c.want {
			t.Errorf("with the offsets %d and %d, the lag is %q, want %q", c.master, c.acked, got, c.want)
		}
	}
}
