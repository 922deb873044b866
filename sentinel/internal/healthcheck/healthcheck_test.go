package healthcheck

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// scripted returns a target whose dial fails with err, or else reaches a server that sends replies.
func scripted(replies string, err error) *Target {
	return &Target{
		Addr: "10.0.0.1:6379", InfoCommand: "INFO", LastIP: func(host string) string { return host },
		Login: func() ([]link.Opening, []any) { return nil, []any{"CLIENT", "SETNAME", "check"} },
		Dial: func(context.Context, string, string) (net.Conn, error) {
			if err != nil {
				return nil, err
			}
			near, far := net.Pipe()
			go io.Copy(io.Discard, far)
			go io.WriteString(far, replies)
			return near, nil
		},
	}
}

func TestVerdicts(t *testing.T) {
	identifiesAs := func(runID string) *Target {
		return scripted("+OK\r\n+run_id:"+strings.Repeat(runID, 40)+"\r\n+\r\n", nil)
	}
	abnormal, unanswered := Verdict{Conclusive: true, Suspect: true}, Verdict{failover.CheckUnanswered, true, true}
	for name, tc := range map[string]struct {
		target  *Target
		stalled bool
		want    Verdict
	}{
		"served":          {identifiesAs("a"), false, Verdict{Result: failover.CheckServed, Conclusive: true}},
		"another process": {identifiesAs("b"), false, abnormal},
		"maxclients":      {scripted("-ERR max number of clients reached\r\n", nil), false, abnormal},
		"local fault":     {scripted("", syscall.EMFILE), false, abnormal},
		"refused":         {scripted("", syscall.ECONNREFUSED), false, unanswered},
		"silent":          {scripted("", nil), false, unanswered},
		"local stall":     {scripted("", nil), true, Verdict{Suspect: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var v Node
			c := v.Begin(time.Now())
			tc.target.Run(t.Context(), c)
			if got := v.Finish(c, time.Now(), LinkState{Responsive: true, RunID: strings.Repeat("a", 40), Stalled: tc.stalled}); got != tc.want {
				t.Errorf("%s: %+v (%v), want %+v", name, got, c.Err, tc.want)
			}
		})
	}
}

func TestFailedLoginDelaysTheNextCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v Node
		now := time.Now()
		c := v.Begin(now)
		scripted(strings.Repeat("-NOAUTH Authentication required.\r\n", 3), nil).Run(t.Context(), c)
		v.Finish(c, now, LinkState{Responsive: true})
		if v.LockedOut() == "" || v.Begin(now.Add(MinInterval)) != nil || v.Begin(now.Add(authRetryInterval)) == nil {
			t.Errorf("locked out: %q; next check after %v", v.LockedOut(), v.notBefore.Sub(now))
		}
	})
}
