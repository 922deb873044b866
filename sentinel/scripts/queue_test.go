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

// scriptBench is a queue of scripts in virtual time whose processes are made up.
type scriptBench struct {
	q *Queue

	mu     sync.Mutex // guards what follows
	begun  []*fakeScript
	events []string
}

// fakeScript is a process that ends when the test says so, or is killed.
type fakeScript struct {
	id   int
	argv []string
	at   time.Time
	end  chan status
}

func (p *fakeScript) pid() int     { return p.id }
func (p *fakeScript) kill()        { p.end <- status{signal: int(syscall.SIGKILL)} }
func (p *fakeScript) wait() status { return <-p.end }

func (b *scriptBench) start(argv []string) (process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch argv[0] {
	case "/missing":
		return nil, syscall.ENOENT
	case "/crowded":
		return nil, syscall.EAGAIN
	}
	p := &fakeScript{len(b.begun) + 1, argv, time.Now(), make(chan status, 1)}
	b.begun = append(b.begun, p)
	return p, nil
}

func (b *scriptBench) publish(p failover.Publish) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.events = append(b.events, p.Event+" "+p.Payload)
}

func (b *scriptBench) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.begun)
}

func withScripts(t *testing.T, f func(b *scriptBench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &scriptBench{}
		b.q = &Queue{
			start: b.start, publish: b.publish, explain: func(string, string) {}, wake: make(chan struct{}, 1),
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

func (b *scriptBench) wants(t *testing.T, events ...string) {
	t.Helper()
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Equal(b.events, events) {
		t.Errorf("events %q\nwant   %q", b.events, events)
	}
	b.events = nil
}

// At most sixteen run at once, the others wait in their order; beyond 256 the oldest
// that waits is dropped.
func TestScriptsQueue(t *testing.T) {
	withScripts(t, func(b *scriptBench) {
		for i := range 16 {
			b.q.Add("/s", []string{strconv.Itoa(i)})
		}
		synctest.Wait()
		for i := 16; i < 300; i++ {
			b.q.Add("/s", []string{strconv.Itoa(i)})
		}
		synctest.Wait()
		if running, queued := b.q.Counts(); running != 16 || queued != 256 {
			t.Errorf("%d run of %d", running, queued)
		}
		list := b.q.Pending()
		if first, next := list[0], list[16]; !first.Running || first.PID != 1 || first.Retries != 1 ||
			next.Running || next.Argv[1] != "60" {
			t.Errorf("first %+v, next %+v", first, next)
		}
		b.begun[0].end <- status{}
		synctest.Wait()
		if p := b.begun[16]; p.argv[1] != "60" {
			t.Errorf("next to run is %q", p.argv)
		}
		for len(b.q.Pending()) > 0 {
			for _, p := range b.begun {
				select {
				case p.end <- status{}:
				default:
				}
			}
			synctest.Wait()
		}
	})
}

// Exit status 1 and the end by a signal mean another attempt, each twice as late as the
// one before, ten in all; 2 and more do not.
func TestScriptsAreRetried(t *testing.T) {
	withScripts(t, func(b *scriptBench) {
		b.q.Add("/s", []string{"a", "b c"})
		var pauses []time.Duration
		last := time.Now()
		for i := range mostScriptRetries {
			for b.count() <= i {
				time.Sleep(200 * time.Millisecond)
				synctest.Wait()
			}
			pauses = append(pauses, b.begun[i].at.Sub(last).Round(time.Second))
			last = b.begun[i].at
			b.begun[i].end <- status{code: 1}
			synctest.Wait()
		}
		want := []time.Duration{0}
		for d := 30 * time.Second; len(want) < mostScriptRetries; d *= 2 {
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
		b.begun[mostScriptRetries].end <- status{code: 2}
		b.wants(t, "+script-child 11", "-script-child 11 2 0", "-script-error /s 0 2")
		b.q.Add("/missing", nil)
		b.q.Add("/crowded", nil)
		b.wants(t, "-script-error /missing 0 2", "-script-error /crowded 99 0")
	})
}

// A script that takes longer than a minute is killed, which counts as a signal.
func TestScriptTakesTooLong(t *testing.T) {
	withScripts(t, func(b *scriptBench) {
		b.q.Add("/s", nil)
		time.Sleep(59 * time.Second)
		b.wants(t, "+script-child 1")
		time.Sleep(2 * time.Second)
		b.wants(t, "-script-timeout /s 1", "-script-child 1 0 9")
		if p := b.q.Pending(); len(p) != 1 || p[0].Running || p[0].Time > 30*time.Second || p[0].Retries != 1 {
			t.Errorf("pending %+v", p)
		}
		time.Sleep(30 * time.Second)
		b.wants(t, "+script-child 2")
		b.begun[1].end <- status{}
		b.wants(t, "-script-child 2 0 0")
	})
}

// A real process gets its arguments one by one, and its end is told apart. A name without
// a slash is a file in the working directory, not a program of PATH.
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

// The first line of a script says why the system does not run it.
func TestScriptTrouble(t *testing.T) {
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
		"#!/usr/bin/nosuchthing -x\n":          "/usr/bin/nosuchthing, which is not on this machine",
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

// The pre-failover script's answer decides; what cannot be run, or hangs, is no veto.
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
				askScript(context.Background(), c.p(), func(allowed bool, text string) {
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
