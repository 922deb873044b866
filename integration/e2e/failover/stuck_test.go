package failover

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// queueScript is shared by all queues. With the argument "poison", it writes and never ends.
const queueScript = `redis.call('set', KEYS[1], ARGV[2]) while ARGV[1] == 'poison' do end return 1`

func shaOf(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }

// quickBusyReplies makes the servers reply BUSY well before the sentinels act.
func quickBusyReplies() harness.Variation { return harness.ServerLines("busy-reply-threshold 500") }

// runBystanders keeps two clients of a proxy busy until the result is called. They must never get an error, lose their
// connection, or miscount. One of them shares the culprit's script.
func runBystanders(t *testing.T, proxy harness.Proxy) (stop func()) {
	done := make(chan struct{})
	var clients sync.WaitGroup
	for _, request := range [][]string{{"INCR", "bystander"}, {"EVAL", queueScript, "1", "healthy-queue", "fine", "id"}} {
		c := harness.Dial(t, proxy.Process)
		clients.Go(func() {
			var longest time.Duration
			defer func() { t.Logf("the longest pause of %s was %v", request[0], longest) }()
			for count := 1; ; count++ {
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond): // Not a limit: it paces the client.
				}
				began, want := time.Now(), "1"
				if request[0] == "INCR" {
					want = strconv.Itoa(count)
				}
				_, _ = c.Conn.Write(harness.Encode(request)) // the read reports a failure
				if reply, err := c.Read(); err != nil || reply.Text != want {
					t.Errorf("a bystander's %s: %q, %v; want %s", request[0], reply.Raw, err, want)
					return
				}
				longest = max(longest, time.Since(began))
			}
		})
	}
	stop = sync.OnceFunc(func() { close(done); clients.Wait() })
	t.Cleanup(stop)
	return stop
}

// retryUntilRefused sends a request on new connections until it is quarantined. On a starved host, that takes two
// incidents.
func retryUntilRefused(t *testing.T, to func() *harness.Process, want string, request func(attempt int) []string) {
	t.Helper()
	attempt := 0
	harness.Eventually(t, func() error {
		attempt++
		reply, err := harness.Query(to(), request(attempt)...)
		if text := fmt.Sprint(reply.Raw, err); !strings.Contains(text, "QUARANTINED") || !strings.Contains(text, want) {
			return fmt.Errorf("attempt %d: %s", attempt, text)
		}
		return nil
	})
}

func at(p *harness.Process) func() *harness.Process { return func() *harness.Process { return p } }

func always(args ...string) func(int) []string { return func(int) []string { return args } }

func runID(p *harness.Process) string {
	reply, _ := harness.Query(p, "INFO", "server")
	return harness.InfoFields(reply.Text)["run_id"]
}

func awaitRestart(t *testing.T, p *harness.Process, oldRunID string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if id := runID(p); id == "" || id == oldRunID {
			return fmt.Errorf("%s has not restarted", p.Name)
		}
		return nil
	})
}

// An endless script is retried, first unchanged and then with new IDs. It costs bystanders only pauses, and the set heals.
func TestEndlessScriptIsContained(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers, quickBusyReplies())
	proxy := s.AddProxy()
	first := s.AwaitMaster(nil)
	firstRunID := runID(first)
	stop := runBystanders(t, proxy)
	job := func(id int) []string {
		return []string{"EVAL", queueScript, "1", "bad-queue", "poison", strconv.Itoa(id)}
	}

	retryUntilRefused(t, at(proxy.Process), "with the same arguments", always(job(0)...))
	awaitRestart(t, first, firstRunID)
	s.AwaitSettled()
	retryUntilRefused(t, at(proxy.Process), "with the same first key", job)
	s.AwaitSettled()
	stop()
	harness.Equal(t, harness.Dial(t, proxy.Process).Do("EXISTS", "bad-queue").Raw, ":0\r\n")
	for _, server := range s.Servers { // directly, and also on those that have restarted
		reply, err := harness.Query(s.AsApplication(server), job(99)...)
		if text := fmt.Sprint(reply.Raw, err); !strings.Contains(text, "QUARANTINED") {
			t.Errorf("%s: %s", server.Name, text)
		}
	}
	harness.Eventually(t, func() error {
		out, _ := s.RunTool("status")
		if text := strings.Join(strings.Fields(out), " "); !strings.Contains(text, shaOf(queueScript)+" from the user default at 127.0.0.1:") {
			return fmt.Errorf("status does not name the culprit:\n%s", out)
		}
		return nil
	})

	commands := harness.Commands(t, harness.CodeOf(t, "concepts/stuck-requests.md", "Lifting a refusal", "")[0])
	t.Log(s.MustTool([]string{shaOf(queueScript) + ": refused with the same first key"}, commands[0]...))
	s.MustTool([]string{"No request is refused anymore."}, commands[1]...)
	harness.Eventually(t, func() error {
		_, err := harness.Query(proxy.Process, "EVAL", queueScript, "1", "bad-queue", "fine", "1")
		return err
	})
}

// A script that has not written is killed, so neither the master nor a replica of the read port restarts.
func TestEndlessReadIsKilledAndContained(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers, quickBusyReplies())
	readPort := harness.FreePort(t)
	proxy := s.AddProxy("--read-port", strconv.Itoa(readPort))
	stop := runBystanders(t, proxy)
	reader := s.AsApplication(harness.At(fmt.Sprint("127.0.0.1:", readPort)))
	retryUntilRefused(t, at(proxy.Process), "with the same arguments", always("EVAL", "while true do end", "0"))
	retryUntilRefused(t, at(reader), "with the same arguments", always("EVAL_RO", "repeat until false", "0"))
	s.AwaitSettled()
	stop()
}

// With one replica left, a failover would stop writes. KEYS cannot be interrupted.
func TestStuckMasterRestartsInPlace(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers)
	proxy, master := s.AddProxy(), s.AwaitMaster(nil)
	masterRunID, app := runID(master), harness.Dial(t, proxy.Process)
	fillForSlowCommand(app)
	s.Servers[2].Kill()
	s.AwaitNoLossState("degraded")
	stop := runBystanders(t, proxy)
	retryUntilRefused(t, at(proxy.Process), "the command KEYS", always(slowCommand()...))
	awaitRestart(t, master, masterRunID)
	harness.Equal(t, app.Do("INCR", "afterwards").Raw, ":1\r\n")
	stop()
	s.MustTool([]string{"restarts in place"}, "history")
}

// slowCommand runs for hours after fillForSlowCommand, in the handler of a single command.
func slowCommand() []string { return []string{"KEYS", "*" + strings.Repeat("a", 500_000) + "b"} }

func fillForSlowCommand(c *harness.Client) { c.Do("SET", strings.Repeat("a", 1_000_000), "v") }

// Without persistence, the deposed master restarts only because its successor has all its writes.
func TestDeposedMasterWithoutFilesRestarts(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers, harness.NoSnapshots, harness.Without(reference.AOF|reference.NoLoss|reference.TLS),
		harness.SentinelLines("sentinel fast-detection mymaster yes"))
	master := s.AwaitMaster(nil)
	masterRunID := runID(master)
	s.WriteKeys(master, "before")
	harness.Dial(t, master).Send("EVAL", queueScript, "1", "bad-queue", "poison", "1")
	awaitRestart(t, master, masterRunID)
	s.AwaitMaster(master)
	s.CheckKeys(master, "before")
}

// TIME advances during a script, and the time by which keys expire does not.
func TestTimeAdvancesInAScript(t *testing.T) {
	harness.Parallel(t)
	const worksFor50ms = `
		local function now() local time = redis.call('time') return time[1] * 1000 + time[2] / 1000 end
		redis.call('set', KEYS[1], 'alive', 'px', 10)
		local began = now()
		while now() - began < 50 do end
		return redis.call('get', KEYS[1])`
	for _, p := range []*harness.Process{harness.StartRedis(t), harness.StartVedette(t)} {
		harness.Equal(t, harness.Dial(t, p).Do("EVAL", worksFor50ms, "1", "k").Text, "alive")
	}
}

// A job that works for longer than down-after, by the clock, succeeds once it is exempt.
func TestExemptJobCompletes(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	const report = `local began = redis.call('time')[1] redis.call('incr', KEYS[1]) while redis.call('time')[1] - began < 6 do end return 'done'`
	s := harness.StartSet(t, harness.ShortTimers, quickBusyReplies())
	proxy := s.AddProxy()
	block := harness.CodeOf(t, "concepts/stuck-requests.md", "Exempting a slow job", "")[0]
	commands := harness.Commands(t, block, "zunionstore", shaOf(report))
	s.MustTool([]string{"may block a server for up to 30 s"}, commands[0]...)
	stop := runBystanders(t, proxy)
	harness.Equal(t, harness.Dial(t, proxy.Process).Do("EVAL", report, "1", "reports").Text, "done")
	stop()
	s.MustTool([]string{"No request is refused."}, "quarantine", "list")
	s.MustTool([]string{"is no longer exempt"}, commands[1]...)
	s.RefusedTool("has no exemption", commands[1]...)
}

// SIGTERM ends a blocked server, whose files then have the earlier writes and nothing of the request.
func TestSIGTERMEndsAStuckServer(t *testing.T) {
	tier.Need(t, tier.CI)
	for name, request := range map[string][]string{"script": {"EVAL", queueScript, "1", "half-run", "poison", "1"}, "command": slowCommand()} {
		t.Run(name, func(t *testing.T) {
			harness.Parallel(t)
			p := harness.StartVedette(t, "--appendonly", "yes", "--appendfsync", "always", "--save", "3600 1")
			c := harness.Dial(t, p)
			fillForSlowCommand(c)
			beats := harness.Dial(t, p)
			beats.Do("PING", "__vedette__:heartbeats")
			c.Send(request...)
			awaitNamedRequest(t, beats)
			p.Signal(syscall.SIGTERM)
			harness.Eventually(t, func() error {
				if !p.HasExited() {
					return errors.New("the server is running")
				}
				return nil
			})
			if _, err := os.Stat(filepath.Join(p.Dir, "dump.rdb")); err == nil {
				t.Error("the server has saved its data")
			}
			p.Start()
			p.WaitReady()
			harness.Equal(t, harness.Dial(t, p).Do("DBSIZE").Raw, ":1\r\n")
		})
	}
}

func awaitNamedRequest(t *testing.T, beats *harness.Client) {
	t.Helper()
	for {
		beat, err := beats.Read()
		harness.Must(t, err)
		if strings.Contains(beat.Text, ",request=") {
			return
		}
		_, _ = beats.Conn.Write([]byte("\n")) // the next read reports a failure
	}
}

// The second script blocks the next master immediately, while the other sessions are still moving there.
func TestBystandersGetNoBusyFromTheNextMaster(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ShortTimers, quickBusyReplies())
	proxy := s.AddProxy()
	s.AwaitMaster(nil)
	stop := runBystanders(t, proxy)
	var culprits []*harness.Client
	for range 2 {
		c := harness.Dial(t, proxy.Process)
		c.Do("PING")
		culprits = append(culprits, c)
	}
	for i, c := range culprits {
		c.Send("EVAL", fmt.Sprint(queueScript, " --", i), "1", "bad-queue", "poison", "id")
	}
	for _, c := range culprits {
		harness.ReadOrEOF(c)
	}
	s.AwaitSettled()
	stop()
}
