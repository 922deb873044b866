package migrate_test

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// election imitates a Raft election: it replies to changes of the migration's record with NOQUORUM.
type election struct {
	commits bool         // the sentinel receives the change nevertheless
	allowed atomic.Int64 // changes that succeed first
	refused atomic.Int64 // changes that fail after those
}

// startElection puts an election between the scene's commands and the target's first sentinel.
func startElection(s *scene, commits bool) *election {
	e := &election{commits: commits}
	refusal := []byte("-" + failover.NotAgreed + "\r\n")
	addr := intercept(s.t, s.target.Sentinels[0].Addr(), func(near, far io.Writer) (request, reply func([]byte)) {
		var replace atomic.Bool
		request = func(b []byte) {
			fails := bytes.Contains(b, []byte(`"phase":`)) && e.allowed.Add(-1) < 0 && e.refused.Add(-1) >= 0
			if fails && !e.commits {
				_, _ = near.Write(refusal)
				return
			}
			replace.Store(fails)
			_, _ = far.Write(b)
		}
		return request, func(b []byte) {
			if replace.Swap(false) {
				b = refusal
			}
			_, _ = near.Write(b)
		}
	})
	s.target.Env = append(s.target.Env, "VEDETTE_SENTINELS="+addr)
	return e
}

func (e *election) refuse(after, changes int64) { e.allowed.Store(after); e.refused.Store(changes) }

// intercept accepts connections for a sentinel. The functions that connect returns forward the bytes of each direction.
func intercept(t *testing.T, sentinel string, connect func(near, far io.Writer) (request, reply func([]byte))) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	forward := func(to, from net.Conn, send func([]byte)) {
		defer to.Close()
		_, _ = io.Copy(observer(send), from)
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			far, err := net.Dial("tcp", sentinel)
			if err != nil {
				near.Close()
				continue
			}
			request, reply := connect(near, far)
			go forward(far, near, request)
			go forward(near, far, reply)
		}
	}()
	return l.Addr().String()
}

// eachElection runs a test with changes that are lost, and with changes that are committed despite NOQUORUM.
func eachElection(t *testing.T, test func(*scene, *election)) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	for name, commits := range map[string]bool{"lost": false, "committed": true} {
		t.Run(name, func(t *testing.T) {
			s := nightlyScene(t, "server")
			test(s, startElection(s, commits))
		})
	}
}

func TestLongEachCommandOutlastsElection(t *testing.T) {
	eachElection(t, func(s *scene, e *election) {
		verify := slices.Concat(s.run, []string{"--until", "verified"})
		for _, command := range [][]string{
			verify, verify, slices.Concat(verify, []string{"--import-settings"}), {"migrate", "abort"},
			slices.Concat(verify, []string{"--replace"}), {"migrate", "cutover"}, {"migrate", "rollback"}, {"migrate", "finish"},
		} {
			e.refuse(0, 2)
			s.target.MustTool(nil, command...)
			harness.Equal(s.t, e.refused.Load() < 0, true)
		}
	})
}

// A command that fails without a majority cannot withdraw its request, which the next driver then executes.
func TestLongFailedCommandReportsPendingRequest(t *testing.T) {
	eachElection(t, func(s *scene, e *election) {
		const pending = "may still be requested"
		s.target.MustTool(nil, append(s.run, "--until", "verified")...)
		s.permit("-config|set")
		if out, status := s.target.RunTool("migrate", "cutover"); status != 2 || strings.Contains(out, pending) {
			s.t.Errorf("a cutover that was withdrawn: exit status %d:\n%s", status, out)
		}
		s.permit("+@all")
		for allowed := range int64(2) { // the request itself fails, or the step after it
			e.refuse(allowed, 1<<30)
			s.target.RefusedTool(pending, "migrate", "cutover", "--deadline", "2s")
		}
		e.refuse(0, 0)
		s.target.StartTool(s.run...)
		want(s.t, masterOf(s.target), "SET a 1", "OK")
	})
}
