// Package scripts runs the programs that sentinel.conf names: those that hear of events, and the one that
// is asked before a failover. It also says why a file cannot be run.
package scripts

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Bounds of scripts, as in Redis.
const (
	mostScripts        = 256 // queued; beyond that the oldest that waits is dropped
	mostRunningScripts = 16
	mostScriptRetries  = 10
)

// Exit statuses, and the "signal" of a script without a process.
const (
	noProcess    = 99  // the "signal" of -script-error when there was no process
	notAProgram  = 2   // the exit status of a process that could not become the program
	notFound     = 127 // the exit status of env and of a shell that do not find a program
	tryAgainLate = 1   // the exit status that asks for another attempt
)

// status is how a script ended.
type status struct{ code, signal int }

// process is a script that runs.
type process interface {
	pid() int
	kill()
	wait() status // blocks
}

// script is one call of a notification or reconfiguration script.
type script struct {
	argv    []string
	process process   // nil: it waits
	since   time.Time // running: when it began; waiting: when it may begin, zero: at once
	retries int
	killed  bool // it took too long
}

// Queue runs the scripts of events one after the other, outside the loop. Safe for
// concurrent use.
type Queue struct {
	start   func(argv []string) (process, error)
	limits  func() (longest, retryDelay time.Duration)
	publish func(failover.Publish)
	explain func(path, why string)
	wake    chan struct{} // holds a token when run has something to do

	mu      sync.Mutex // guards what follows; never held while starting or publishing
	queue   []*script  // in the order they came
	running int
}

// NewQueue returns an empty one. limits are how long a script may run, and the first pause before it runs
// again. explain logs why one cannot be run.
func NewQueue(limits func() (longest, retryDelay time.Duration), publish func(failover.Publish), explain func(path, why string)) *Queue {
	return &Queue{start: startScript, limits: limits, publish: publish, explain: explain, wake: make(chan struct{}, 1)}
}

// Wake has Run look again, as it must when the limits have changed.
func (q *Queue) Wake() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Add queues a call.
func (q *Queue) Add(path string, args []string) {
	q.mu.Lock()
	q.queue = append(q.queue, &script{argv: append([]string{path}, args...)})
	if len(q.queue) > mostScripts {
		i := slices.IndexFunc(q.queue, func(s *script) bool { return s.process == nil })
		q.queue = slices.Delete(q.queue, i, i+1)
	}
	q.mu.Unlock()
	q.Wake()
}

// Run starts scripts that are due and kills those that take too long, until ctx ends. Scripts that run then
// are not killed: the events that they report have happened.
func (q *Queue) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		q.startDue()
		q.killLate()
		timer.Reset(q.pause())
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-timer.C:
		}
	}
}

// startDue starts waiting scripts in their order, as many as may run.
func (q *Queue) startDue() {
	for {
		s := q.next()
		if s == nil {
			return
		}
		p, err := q.start(s.argv)
		if err != nil {
			q.failed(s, err)
			continue
		}
		q.mu.Lock()
		s.process = p
		q.mu.Unlock()
		q.publish(failover.Publish{Level: failover.Debug, Event: "+script-child", Payload: strconv.Itoa(p.pid())})
		go func() { // ends with the process
			exit := p.wait()
			q.ended(s, p.pid(), exit)
			q.Wake()
		}()
	}
}

// starting stands for a process that is being started.
type starting struct{}

func (starting) pid() int     { return 0 }
func (starting) kill()        {}
func (starting) wait() status { return status{} }

// next takes the first script that may run now.
func (q *Queue) next() *script {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, s := range q.queue {
		if q.running >= mostRunningScripts {
			return nil
		}
		if s.process == nil && !s.since.After(now) {
			s.process, s.since, s.killed = starting{}, now, false
			s.retries++
			q.running++
			return s
		}
	}
	return nil
}

// failed gives a script up for which no process could be started.
func (q *Queue) failed(s *script, err error) {
	exit := status{code: notAProgram}
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.ENOMEM) {
		exit = status{signal: noProcess}
	}
	q.mu.Lock()
	q.running--
	q.drop(s)
	q.mu.Unlock()
	q.explain(s.argv[0], cmp.Or(Trouble(s.argv[0]), err.Error()))
	q.scriptError(s, exit)
}

// drop takes s out of the queue; the lock is held.
func (q *Queue) drop(s *script) {
	q.queue = slices.DeleteFunc(q.queue, func(x *script) bool { return x == s })
}

// ended is called when the process of a script has ended. After exit status 1, or the end by a signal, the
// script is run again, each time after a longer pause.
func (q *Queue) ended(s *script, pid int, exit status) {
	q.publish(failover.Publish{Level: failover.Debug, Event: "-script-child",
		Payload: strconv.Itoa(pid) + " " + strconv.Itoa(exit.code) + " " + strconv.Itoa(exit.signal)})
	_, delay := q.limits()
	again := (exit.signal != 0 || exit.code == tryAgainLate) && s.retries != mostScriptRetries
	q.mu.Lock()
	q.running--
	if again {
		s.process, s.since = nil, time.Now().Add(delay<<(s.retries-1))
	} else {
		q.drop(s)
	}
	q.mu.Unlock()
	if why := Trouble(s.argv[0]); why != "" && exit.code == notFound {
		q.explain(s.argv[0], why)
	}
	if !again && exit != (status{}) {
		q.scriptError(s, exit)
	}
}

func (q *Queue) scriptError(s *script, exit status) {
	q.publish(failover.Publish{Level: failover.Warning, Event: "-script-error",
		Payload: s.argv[0] + " " + strconv.Itoa(exit.signal) + " " + strconv.Itoa(exit.code)})
}

// killLate ends the scripts that have run for longer than they may.
func (q *Queue) killLate() {
	longest, _ := q.limits()
	type lateScript struct {
		path    string
		process process
	}
	var late []lateScript
	q.mu.Lock()
	for _, s := range q.queue {
		if s.process != nil && !s.killed && time.Since(s.since) > longest {
			s.killed = true
			late = append(late, lateScript{s.argv[0], s.process})
		}
	}
	q.mu.Unlock()
	for _, l := range late {
		q.publish(failover.Publish{Level: failover.Warning, Event: "-script-timeout",
			Payload: l.path + " " + strconv.Itoa(l.process.pid())})
		l.process.kill()
	}
}

// pause returns how long run may wait, unless a script is queued or ends.
func (q *Queue) pause() time.Duration {
	longest, _ := q.limits()
	q.mu.Lock()
	defer q.mu.Unlock()
	pause := time.Minute
	for _, s := range q.queue {
		switch {
		case s.process == nil && q.running < mostRunningScripts:
			pause = min(pause, time.Until(s.since))
		case s.process != nil && !s.killed:
			pause = min(pause, time.Until(s.since.Add(longest+time.Millisecond)))
		}
	}
	return max(pause, 0)
}

// Counts is what INFO shows.
func (q *Queue) Counts() (running, queued int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.running, len(q.queue)
}

// Pending is what SENTINEL PENDING-SCRIPTS shows.
func (q *Queue) Pending() []Pending {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	list := make([]Pending, 0, len(q.queue))
	for _, s := range q.queue {
		p := Pending{Argv: s.argv, Retries: s.retries, Running: s.process != nil}
		if p.Running {
			p.PID, p.Time = s.process.pid(), now.Sub(s.since)
		} else if !s.since.IsZero() {
			p.Time = max(s.since.Sub(now), 0)
		}
		list = append(list, p)
	}
	return list
}

// Pending is one entry of the queue.
type Pending struct {
	Argv    []string
	Running bool
	PID     int
	Time    time.Duration // how long it has run, or still waits
	Retries int
}

// startScript runs a program with our standard output and errors. A name without a slash is a file in dir.
// exec.Command would look for it in PATH, which may have another one.
func startScript(argv []string) (process, error) {
	cmd := &exec.Cmd{Path: argv[0], Args: argv, Stdout: os.Stdout, Stderr: os.Stderr}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return runningScript{cmd}, nil
}

// checkTime is how long a pre-failover script may take. One that hangs does not stop a failover.
const checkTime = 5 * time.Second

// Ask runs a pre-failover script. Unless it cannot be started, answer is called: see askScript.
func Ask(ctx context.Context, path string, args []string, answer func(allowed bool, text string)) error {
	p, err := startScript(append([]string{path}, args...))
	if err == nil {
		askScript(ctx, p, answer)
	}
	return err
}

// askScript waits for a pre-failover script that was started, at most checkTime. It calls answer once; for a
// veto with false and the reason.
func askScript(ctx context.Context, p process, answer func(allowed bool, text string)) {
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	stop := context.AfterFunc(ctx, p.kill)
	exit := p.wait()
	switch {
	case !stop(), exit == status{}: // it took too long, or consents
		answer(true, "")
	case exit.signal != 0:
		answer(false, "ended by signal "+strconv.Itoa(exit.signal))
	default:
		answer(false, "exit status "+strconv.Itoa(exit.code))
	}
}

type runningScript struct{ cmd *exec.Cmd }

func (r runningScript) pid() int { return r.cmd.Process.Pid }

func (r runningScript) kill() { _ = r.cmd.Process.Kill() }

func (r runningScript) wait() status {
	_ = r.cmd.Wait()
	ws, ok := r.cmd.ProcessState.Sys().(syscall.WaitStatus)
	switch {
	case !ok:
		return status{code: r.cmd.ProcessState.ExitCode()}
	case ws.Signaled():
		return status{signal: int(ws.Signal())}
	}
	return status{code: ws.ExitStatus()}
}
