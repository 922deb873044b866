// Package scripts runs a sentinel's notification, client reconfiguration and pre-failover scripts, and
// diagnoses scripts that cannot be executed.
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

// Script limits, as in Redis.
const (
	maxQueued   = 256 // on overflow, the oldest waiting script is dropped
	maxRunning  = 16
	maxAttempts = 10
)

// Special exit statuses and signal numbers.
const (
	signalForkFailed = 99  // pseudo-signal in -script-error when fork fails
	exitExecFailed   = 2   // reported when exec fails
	exitNotFound     = 127 // "command not found" from env or a shell
	exitRetry        = 1   // the script requests a retry
)

// status is a script's exit code or terminating signal.
type status struct{ code, signal int }

// process is a running script.
type process interface {
	pid() int
	kill()
	wait() status // blocks
}

// script is one call of a notification or reconfiguration script.
type script struct {
	argv    []string
	process process   // nil while queued
	since   time.Time // start time if running; otherwise the earliest start, zero for immediately
	retries int
	killed  bool // exceeded the maximum run time
}

// Queue runs notification and reconfiguration scripts in the background, starting them in FIFO order.
// It is safe for concurrent use.
type Queue struct {
	start    func(argv []string) (process, error)
	limits   func() (maxRuntime, retryDelay time.Duration)
	publish  func(failover.Publish)
	logError func(path, reason string)
	wake     chan struct{} // signaled when Run has work

	mu      sync.Mutex // guards what follows; never held while starting or publishing
	queue   []*script  // running and waiting scripts, oldest first
	running int
}

// NewQueue returns an empty queue. limits returns a script's maximum run time and initial retry delay.
// logError is called when a script cannot be run.
func NewQueue(limits func() (maxRuntime, retryDelay time.Duration), publish func(failover.Publish), logError func(path, reason string)) *Queue {
	return &Queue{start: startScript, limits: limits, publish: publish, logError: logError, wake: make(chan struct{}, 1)}
}

// Wake makes Run re-examine the queue. Call it after the limits change.
func (q *Queue) Wake() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Add queues a script invocation.
func (q *Queue) Add(path string, args []string) {
	q.mu.Lock()
	q.queue = append(q.queue, &script{argv: append([]string{path}, args...)})
	if len(q.queue) > maxQueued {
		i := slices.IndexFunc(q.queue, func(s *script) bool { return s.process == nil })
		q.queue = slices.Delete(q.queue, i, i+1)
	}
	q.mu.Unlock()
	q.Wake()
}

// Run starts due scripts and kills overdue ones until ctx is canceled. Scripts still running at that
// point are left to deliver their notifications.
func (q *Queue) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		q.startDue()
		q.killOverdue()
		timer.Reset(q.nextWakeup())
		select {
		case <-ctx.Done():
			return
		case <-q.wake:
		case <-timer.C:
		}
	}
}

// startDue starts due scripts in order, up to the concurrency limit.
func (q *Queue) startDue() {
	for {
		s := q.next()
		if s == nil {
			return
		}
		p, err := q.start(s.argv)
		if err != nil {
			q.startFailed(s, err)
			continue
		}
		q.mu.Lock()
		s.process = p
		q.mu.Unlock()
		q.publish(failover.Publish{Level: failover.Debug, Event: "+script-child", Payload: strconv.Itoa(p.pid())})
		go func() { // exits when the script does
			exit := p.wait()
			q.handleExit(s, p.pid(), exit)
			q.Wake()
		}()
	}
}

// starting is the placeholder for a process that is being started.
type starting struct{}

func (starting) pid() int     { return 0 }
func (starting) kill()        {}
func (starting) wait() status { return status{} }

// next marks the first due script as running and returns it, or returns nil if none may start.
func (q *Queue) next() *script {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, s := range q.queue {
		if q.running >= maxRunning {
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

// startFailed drops and reports a script whose process could not be started.
func (q *Queue) startFailed(s *script, err error) {
	exit := status{code: exitExecFailed}
	if errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.ENOMEM) {
		exit = status{signal: signalForkFailed}
	}
	q.mu.Lock()
	q.running--
	q.drop(s)
	q.mu.Unlock()
	q.logError(s.argv[0], cmp.Or(Trouble(s.argv[0]), err.Error()))
	q.scriptError(s, exit)
}

// drop removes s from the queue. q.mu must be held.
func (q *Queue) drop(s *script) {
	q.queue = slices.DeleteFunc(q.queue, func(x *script) bool { return x == s })
}

// handleExit handles a script's termination. Exit status 1 or a signal causes a retry with exponential
// backoff.
func (q *Queue) handleExit(s *script, pid int, exit status) {
	q.publish(failover.Publish{Level: failover.Debug, Event: "-script-child",
		Payload: strconv.Itoa(pid) + " " + strconv.Itoa(exit.code) + " " + strconv.Itoa(exit.signal)})
	_, delay := q.limits()
	retry := (exit.signal != 0 || exit.code == exitRetry) && s.retries != maxAttempts
	q.mu.Lock()
	q.running--
	if retry {
		s.process, s.since = nil, time.Now().Add(delay<<(s.retries-1))
	} else {
		q.drop(s)
	}
	q.mu.Unlock()
	if reason := Trouble(s.argv[0]); reason != "" && exit.code == exitNotFound {
		q.logError(s.argv[0], reason)
	}
	if !retry && exit != (status{}) {
		q.scriptError(s, exit)
	}
}

func (q *Queue) scriptError(s *script, exit status) {
	q.publish(failover.Publish{Level: failover.Warning, Event: "-script-error",
		Payload: s.argv[0] + " " + strconv.Itoa(exit.signal) + " " + strconv.Itoa(exit.code)})
}

// killOverdue kills scripts that have exceeded the maximum run time.
func (q *Queue) killOverdue() {
	maxRuntime, _ := q.limits()
	type lateScript struct {
		path    string
		process process
	}
	var late []lateScript
	q.mu.Lock()
	for _, s := range q.queue {
		if s.process != nil && !s.killed && time.Since(s.since) > maxRuntime {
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

// nextWakeup returns the time until the next retry or timeout, at most a minute.
func (q *Queue) nextWakeup() time.Duration {
	maxRuntime, _ := q.limits()
	q.mu.Lock()
	defer q.mu.Unlock()
	pause := time.Minute
	for _, s := range q.queue {
		switch {
		case s.process == nil && q.running < maxRunning:
			pause = min(pause, time.Until(s.since))
		case s.process != nil && !s.killed:
			pause = min(pause, time.Until(s.since.Add(maxRuntime+time.Millisecond)))
		}
	}
	return max(pause, 0)
}

// Counts returns the number of running scripts and the total queue length, for INFO.
func (q *Queue) Counts() (running, queued int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.running, len(q.queue)
}

// Pending returns the queue's entries, for SENTINEL PENDING-SCRIPTS.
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
	Time    time.Duration // elapsed time if running, otherwise the remaining delay
	Retries int
}

// startScript starts a program that inherits stdout and stderr. A bare name refers to the working
// directory, so this avoids exec.Command, which would search PATH.
func startScript(argv []string) (process, error) {
	cmd := &exec.Cmd{Path: argv[0], Args: argv, Stdout: os.Stdout, Stderr: os.Stderr}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return runningScript{cmd}, nil
}

// preFailoverTimeout bounds a pre-failover script. On timeout, the failover proceeds.
const preFailoverTimeout = 5 * time.Second

// Ask runs a pre-failover script and passes its decision to done. If the script cannot be started, Ask
// returns an error instead.
func Ask(ctx context.Context, path string, args []string, done func(allowed bool, text string)) error {
	p, err := startScript(append([]string{path}, args...))
	if err == nil {
		awaitPreFailover(ctx, p, done)
	}
	return err
}

// awaitPreFailover waits up to preFailoverTimeout for a started script and calls done once. A veto
// passes false and the reason.
func awaitPreFailover(ctx context.Context, p process, done func(allowed bool, text string)) {
	ctx, cancel := context.WithTimeout(ctx, preFailoverTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, p.kill)
	exit := p.wait()
	switch {
	case !stop(), exit == status{}: // timeout or exit status 0
		done(true, "")
	case exit.signal != 0:
		done(false, "ended by signal "+strconv.Itoa(exit.signal))
	default:
		done(false, "exit status "+strconv.Itoa(exit.code))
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
