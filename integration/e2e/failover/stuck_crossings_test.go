package failover

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Libraries such as rueidis and node-redis send requests on the connection of their RESP3 subscriptions.
func TestSubscribersScriptIsContained(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers, quickBusyReplies())
	proxy, first := s.AddProxy(), s.AwaitMaster(nil)
	firstRunID := runID(first)
	stop := runBystanders(t, proxy)
	harness.Eventually(t, func() error {
		c := harness.Dial(t, proxy.Process)
		c.Do("HELLO", "3")
		c.Do("SUBSCRIBE", "events")
		c.Send("EVAL", queueScript, "1", "bad-queue", "poison", "1")
		reply, err := c.Read()
		if !strings.Contains(reply.Raw, "QUARANTINED") {
			return fmt.Errorf("%q, %v", reply.Raw, err)
		}
		return nil
	})
	awaitRestart(t, first, firstRunID)
	s.AwaitSettled()
	stop()
}

// A restarted server has forgotten the quarantine, and a client reconnects sooner than the sentinels do.
func TestRetryDoesNotOvertakeTheQuarantine(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t)
	restartInScript(t, p)
	retry, sentinel := harness.Dial(t, p), harness.Dial(t, p)
	retry.Send(poison()...)
	harness.Eventually(t, func() error {
		if sentinel.Info("clients", "blocked_clients") != "1" {
			return errors.New("the retry is not waiting")
		}
		return nil
	})
	rule := quarantine.Rule{Scope: quarantine.SameJob, Job: shaOf(queueScript), User: "default", Left: time.Minute}
	list := quarantine.List{Tag: "t", Rules: []quarantine.Rule{rule}}
	harness.Equal(t, sentinel.Do("REPLICAOF", quarantine.Keyword, list.Encode()).Text, "OK")
	reply, err := retry.Read()
	if !strings.HasPrefix(reply.Raw, "-QUARANTINED") {
		t.Errorf("the retry: %q, %v", reply.Raw, err)
	}
	harness.Equal(t, retry.Do("SET", "k", "v").Text, "OK")
}

// restartInScript blocks p, and orders a restart as a sentinel does.
func restartInScript(t *testing.T, p *harness.Process) {
	t.Helper()
	oldRunID := runID(p)
	beats, named := blockServer(t, p, poison())
	_, err := beats.Conn.Write([]byte(heartbeat.RestartOrder + named.ID + "\n"))
	harness.Must(t, err)
	awaitRestart(t, p, oldRunID)
}

// Without fast detection, nothing ends a long script, so a server must not count on that.
func TestQuarantineEndsWithFastDetection(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t)
	master := harness.Dial(t, s.AwaitMaster(nil))
	for _, step := range []struct {
		setting string
		hasList bool
	}{{"yes", true}, {"no", false}, {"yes", true}} {
		harness.Equal(t, harness.Dial(t, s.Sentinels[0]).Do("SENTINEL", "SET", harness.MasterName, "fast-detection", step.setting).Text, "OK")
		harness.Eventually(t, func() error {
			if tag := master.Info("replication", info.QuarantineField); (tag != quarantine.NoList) != step.hasList {
				return fmt.Errorf("with fast-detection %s, the master has the list %s", step.setting, tag)
			}
			return nil
		})
	}
}

// blockServer sends the requests, and returns the heartbeats and the request that they then name.
func blockServer(t *testing.T, p *harness.Process, requests ...[]string) (*harness.Client, info.RunningRequest) {
	t.Helper()
	c, beats := harness.Dial(t, p), harness.Dial(t, p)
	beats.Do("PING", "__vedette__:heartbeats")
	for _, request := range requests {
		c.Send(request...)
	}
	return beats, awaitRequest(t, beats, "", func(r info.RunningRequest) bool { return r.ID != "" })
}

// awaitRequest acknowledges heartbeats with order, as a sentinel does, until one has a matching request.
func awaitRequest(t *testing.T, beats *harness.Client, order string, match func(info.RunningRequest) bool) info.RunningRequest {
	t.Helper()
	for began := time.Now(); time.Since(began) < hang.Timeout; {
		_, _ = beats.Conn.Write([]byte(order + "\n")) // the read reports a failure
		reply, err := beats.Read()
		harness.Must(t, err)
		beat, err := info.ParseBeat(reply.Text)
		harness.Must(t, err)
		if match(beat.Request) {
			return beat.Request
		}
	}
	t.Fatal("no heartbeat has the expected request")
	return info.RunningRequest{}
}

func poison() []string { return []string{"EVAL", queueScript, "1", "bad-queue", "poison", "1"} }

func TestSubscribersRequestIsNamed(t *testing.T) {
	harness.Parallel(t)
	_, named := blockServer(t, harness.StartVedette(t), []string{"HELLO", "3"}, []string{"SUBSCRIBE", "events"}, poison())
	harness.Equal(t, named.Job, shaOf(queueScript))
}

// A restart undoes CONFIG SET, and would then ignore the AOF.
func TestUnsavedAppendOnlyDoesNotMakeARestartSafe(t *testing.T) {
	for atStart, want := range map[string]info.RestartEffect{"yes": info.RestartKeepsData, "no": info.RestartLosesData} {
		t.Run(atStart, func(t *testing.T) {
			harness.Parallel(t)
			p := harness.StartVedette(t, "--appendonly", atStart, "--appendfsync", "always")
			c := harness.Dial(t, p)
			c.Do("CONFIG", "SET", "appendonly", "yes")
			harness.Eventually(t, func() error {
				if c.Info("persistence", "aof_rewrite_in_progress")+c.Info("persistence", "aof_rewrite_scheduled") != "00" {
					return errors.New("the AOF is incomplete")
				}
				return nil
			})
			_, named := blockServer(t, p, poison())
			harness.Equal(t, named.Restart, want)
		})
	}
}

func TestServerThatWouldNotStartDoesNotRestart(t *testing.T) {
	harness.Parallel(t)
	included := filepath.Join(t.TempDir(), "included.conf")
	harness.Must(t, os.WriteFile(included, nil, 0o600))
	p := harness.StartVedette(t, "--include", included)
	harness.Must(t, os.WriteFile(included, []byte("no-such-directive yes\n"), 0o600))
	beats, named := blockServer(t, p, poison())
	awaitRequest(t, beats, heartbeat.RestartOrder+named.ID, func(r info.RunningRequest) bool { return r.ID == named.ID && r.Restart == "" })
}

// A service manager takes the end of a daemon's process for the end of the service.
func TestDaemonKeepsItsPIDInARestart(t *testing.T) {
	harness.Parallel(t)
	port, dir := strconv.Itoa(harness.FreePort(t)), t.TempDir()
	pidFile := filepath.Join(dir, "pid")
	harness.Must(t, exec.Command(harness.Vedette, "server", "--bind", "127.0.0.1", "--port", port, "--dir", dir, "--save", "",
		"--daemonize", "yes", "--pidfile", pidFile).Run())
	t.Cleanup(func() {
		text, _ := os.ReadFile(pidFile) // it is gone if the server has exited
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	})
	p := harness.At("127.0.0.1:" + port)
	pid := harness.Dial(t, p).Info("server", "process_id")
	restartInScript(t, p)
	harness.Equal(t, harness.Dial(t, p).Info("server", "process_id"), pid)
}

// A shutdown that aborts a script discards its whole transaction.
func TestAbortedTransactionIsNotAcknowledged(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t, "--appendonly", "yes", "--appendfsync", "always", "--busy-reply-threshold", "100")
	c, beats := harness.Dial(t, p), harness.Dial(t, p)
	beats.Do("PING", "__vedette__:heartbeats")
	c.Do("MULTI")
	c.Do("SET", "k", "v")
	c.Do(poison()...)
	c.Send("EXEC")
	awaitNamedRequest(t, beats)
	harness.Dial(t, p).Send("SHUTDOWN", "NOSAVE")
	if reply, err := c.Read(); err == nil {
		t.Errorf("EXEC has the reply %q", reply.Raw)
	}
}
