package audit

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// fallsSilent dials a server that allows everything, and gives only that many answers.
func fallsSilent(answers int, silent *atomic.Bool) client.DialFunc {
	return func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go func() {
			commands := resp.NewReader(theirs, resp.DefaultReaderLimits())
			for left := answers; ; left-- {
				if _, err := commands.Read(); err != nil {
					return
				}
				if left > 0 {
					_, _ = io.WriteString(theirs, "+QUEUED\r\n")
				} else {
					silent.Store(true)
				}
			}
		}()
		return ours, nil
	}
}

// A check that could not be finished is not passed.
func TestServerThatFallsSilent(t *testing.T) {
	replica := parsed(t, "redis.conf", "port 0\nreplicaof 127.0.0.1 6379\n")
	sentinel := file(parsed(t, "sentinel.conf", "sentinel monitor m 127.0.0.1 6379 2\n"))
	for who, check := range map[string]func(Live) []Finding{
		"replica": func(l Live) []Finding { return l.Server(context.Background(), replica) },
		"sentinel": func(l Live) []Finding {
			return l.master(context.Background(), sentinel, sentinel.sentinels("monitor")[0])
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			for answers, silent := 0, true; silent; answers++ {
				var fell atomic.Bool
				findings := check(Live{Dial: fallsSilent(answers, &fell), Patience: time.Second})
				synctest.Wait()
				silent = fell.Load()
				said := slices.ContainsFunc(findings, func(f Finding) bool {
					return f.Grade == Fault && strings.HasSuffix(f.Text, "no answer in time")
				})
				if said != silent {
					t.Errorf("%s, %d answers: %+v", who, answers, findings)
				}
			}
		})
	}
}
