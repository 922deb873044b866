package scripts

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// queueFixture runs a Queue with fake processes in virtual time.
type queueFixture struct {
	q *Queue

	mu      sync.Mutex // guards what follows
	started []*fakeScript
	events  []string
}

// fakeScript is a process that exits when it is killed or the test sends on end.
type fakeScript struct {
	id   int
	argv []string
	at   time.Time
	end  chan status
}

func (p *fakeScript) pid() int     { return p.id }
func (p *fakeScript) kill()        { p.end <- status{signal: int(syscall.SIGKILL)} }
func (p *fakeScript) wait() status { return <-p.end }

func (b *queueFixture) start(argv []string) (process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch argv[0] {
	case "/missing":
		return nil, syscall.ENOENT
	case "/crowded":
		return nil, syscall.EAGAIN
	}
	p := &fakeScript{len(b.started) + 1, argv, time.Now(), make(chan status, 1)}
	b.started = append(b.started, p)
	return p, nil
}

func (b *queueFixture) publish(p failover.Publish) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.events = append(b.events, p.Event+" "+p.Payload)
}

func (b *queueFixture) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.started)
}

func withScripts(t *testing.T, f func(b *queueFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &queueFixture{}
		b.q = &Queue{
			start: b.start, publish: b.publish, logError: func(string, string) {}, wake: make(chan struct{}, 1),
			limits: func() (time.Duration, time.Duration) { return time.Minute, 30 * time.Second },
		}
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { b.q.Run(ctx) })
		f(b)
		stop()
		wg.Wait()
	})
}

func (b *queueFixture) expectEvents(t *testing.T, events ...string) {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.events, events) {
		t.Errorf("events %q\nwant   %q", b.events, events)
	}
	b.events = nil
}

// At most 16 scripts run concurrently and the rest wait in FIFO order. Beyond 256 entries, the oldest
// waiting script is dropped.
func TestScriptsQueue(t *testing.T) {
	withScripts(t, func(b *queueFixture) {
		for i := range 16 {
			b.q.Add("/s", []string{strconv.Itoa(i)})
		}
		synctest.Wait()
		for i := 16; i < 300; i++ {
			b.q.Add("/s", []string{strconv.Itoa(i)})
		}
		synctest.Wait()
		if running, queued := b.q.Counts(); running != 16 || queued != 256 {
			t.Errorf("%d running, %d queued; want 16, 256", running, queued)
		}
		list := b.q.Pending()
		if first, next := list[0], list[16]; !first.Running || first.PID != 1 || first.Retries != 1 ||
			next.Running || next.Argv[1] != "60" {
			t.Errorf("first %+v, next %+v", first, next)
		}
		b.started[0].end <- status{}
		synctest.Wait()
		if p := b.started[16]; p.argv[1] != "60" {
			t.Errorf("next to run is %q", p.argv)
		}
		for len(b.q.Pending()) > 0 {
			for _, p := range b.started {
				select {
				case p.end <- status{}:
				default:
				}
			}
			synctest.Wait()
		}
	})
}

// Exit status 1 is retried with exponential backoff, for ten attempts in total. Exit status 2 and start
// failures are not retried.
func TestScriptsAreRetried(t *testing.T) {
	withScripts(t, func(b *queueFixture) {
		b.q.Add("/s", []string{"a", "b c"})
		var pauses []time.Duration
		last := time.Now()
		for i := range maxAttempts {
			for b.count() <= i {
				time.Sleep(200 * time.Millisecond)
				synctest.Wait()
			}
			pauses = append(pauses, b.started[i].at.Sub(last).Round(time.Second))
			last = b.started[i].at
			b.started[i].end <- status{code: 1}
			synctest.Wait()
		}
		want := []time.Duration{0}
		for d := 30 * time.Second; len(want) < maxAttempts; d *= 2 {
			want = append(want, d)
		}
		if !slices.Equal(pauses, want) {
			t.Errorf("pauses %v, want %v", pauses, want)
		}
		if got := b.events[len(b.events)-1]; got != "-script-error /s 0 1" {
			t.Errorf("last event %q", got)
		}
		b.events = nil
		b.q.Add("/s", nil)
		synctest.Wait()
		b.started[maxAttempts].end <- status{code: 2}
		b.expectEvents(t, "+script-child 11", "-script-child 11 2 0", "-script-error /s 0 2")
		b.q.Add("/missing", nil)
		b.q.Add("/crowded", nil)
		b.expectEvents(t, "-script-error /missing 0 2", "-script-error /crowded 99 0")
	})
}

// A script that runs for more than a minute is killed and retried.
func TestScriptTakesTooLong(t *testing.T) {
	withScripts(t, func(b *queueFixture) {
		b.q.Add("/s", nil)
		time.Sleep(59 * time.Second)
		b.expectEvents(t, "+script-child 1")
		time.Sleep(2 * time.Second)
		b.expectEvents(t, "-script-timeout /s 1", "-script-child 1 0 9")
		if p := b.q.Pending(); len(p) != 1 || p[0].Running || p[0].Time > 30*time.Second || p[0].Retries != 1 {
			t.Errorf("pending %+v", p)
		}
		time.Sleep(30 * time.Second)
		b.expectEvents(t, "+script-child 2")
		b.started[1].end <- status{}
		b.expectEvents(t, "-script-child 2 0 0")
	})
}

// A real script receives its arguments unsplit, and exit codes are distinguished from signals. A bare
// name is resolved in the working directory, not in PATH.
func TestRealScript(t *testing.T) {
	dir := t.TempDir()
	path, out := filepath.Join(dir, "script"), filepath.Join(dir, "out")
	text := "#!/bin/sh\nfor a; do echo \"[$a]\" >> " + out + "; done\n[ \"$1\" = kill ] && kill -9 $$\nexit 3\n"
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	for _, c := range []struct {
		path, first string
		want        status
	}{
		{path, "+sdown", status{code: 3}},
		{path, "kill", status{signal: 9}},
		{"script", "+odown", status{code: 3}},
	} {
		p, err := startScript([]string{c.path, c.first, "master m 1.2.3.4 5"})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.wait(); got != c.want {
			t.Errorf("%s %s ended with %+v, want %+v", c.path, c.first, got, c.want)
		}
	}
	b, err := os.ReadFile(out)
	if err != nil || strings.Count(string(b), "[master m 1.2.3.4 5]\n") != 3 {
		t.Errorf("arguments %q, %v", b, err)
	}
}

// Trouble diagnoses missing and broken shebang lines.
func TestShebangDiagnosis(t *testing.T) {
	for text, want := range map[string]string{
		"#!/bin/sh\nexit 0\n":                  "",
		"#! /usr/bin/env sh\n":                 "",
		"#!/usr/bin/env -S sh -e\n":            "",
		"\x7fELF\x02":                          "",
		"echo hello\n":                         "begin with a line such as #!/bin/sh",
		"":                                     "begin with a line such as #!/bin/sh",
		"\ufeff#!/bin/sh\n":                    "byte order mark",
		"#!/bin/sh\r\nexit 0\r\n":              "CRLF",
		"#!/usr/bin/env sh\r\n":                "CRLF",
		"#!\n":                                 "names no interpreter",
		"#!/usr/bin/nosuchthing -x\n":          "/usr/bin/nosuchthing, which does not exist",
		"#!/usr/bin/env nosuchthing\nexit 0\n": "nosuchthing, which is not in the PATH",
	} {
		path := filepath.Join(t.TempDir(), "script")
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := Trouble(path); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

// A pre-failover script vetoes by a non-zero exit status or a signal. A timeout is not a veto.
func TestPreFailoverScript(t *testing.T) {
	for _, c := range []struct {
		name string
		p    func() process
		want failover.CheckDone
	}{
		{"consents", func() process { return endedScript{} }, failover.CheckDone{Allowed: true}},
		{"refuses", func() process { return endedScript{status{code: 3}} }, failover.CheckDone{Text: "exit status 3"}},
		{"is killed", func() process { return endedScript{status{signal: 9}} }, failover.CheckDone{Text: "ended by signal 9"}},
		{"hangs", func() process { return &hangingScript{stop: make(chan struct{})} }, failover.CheckDone{Allowed: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				got := make(chan failover.CheckDone, 1)
				awaitPreFailover(context.Background(), c.p(), func(allowed bool, text string) {
					got <- failover.CheckDone{Allowed: allowed, Text: text}
				})
				if answer := <-got; answer != c.want {
					t.Errorf("%+v, want %+v", answer, c.want)
				}
			})
		})
	}
}

type endedScript struct{ exit status }

func (endedScript) pid() int       { return 1 }
func (endedScript) kill()          {}
func (s endedScript) wait() status { return s.exit }

type hangingScript struct{ stop chan struct{} }

func (*hangingScript) pid() int { return 1 }

func (s *hangingScript) kill() { close(s.stop) }

func (s *hangingScript) wait() status {
	<-s.stop
	return status{signal: 9}
}
