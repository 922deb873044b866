//go:build linux

package main

import (
	"context"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/resp"
)

// This file has the badly behaved clients of mode Accidents. The clients of mode Proxy are their bystanders.

const (
	// culpritName is the CLIENT SETNAME of every badly behaved connection.
	culpritName = "culprit"
	// retryDelay lets the bystanders finish between two pauses, so that each can be measured.
	retryDelay = time.Second

	deafSubscribers, deafMessages, messageBytes = 20, 13, 1 << 20
	hashFields, fieldBytes, pipelineLength      = 1000, 10_000, 200
)

// A culprit is an application with a bug. It has the application's password.
type culprit struct {
	w     *proxiedSet
	conns []*client.Conn
}

// haveAccident runs one badly behaved client, and judges what became of it.
func (w *proxiedSet) haveAccident(ctx context.Context, f schedule.Fault) {
	sleep(ctx, f.At)
	w.logf("%v", f)
	c := &culprit{w: w}
	defer c.closeAll()
	var a judge.Accident
	if f.Kind.BlocksServer() {
		a = c.retry(ctx, f.Kind)
	} else {
		a = c.exhaust(ctx, f)
	}
	a.Kind = string(f.Kind)
	for _, v := range a.Check() {
		w.fail(v.Name, v.Detail)
	}
}

// connect logs in to a proxy or a server from a host.
func (c *culprit) connect(ctx context.Context, from *sandbox.Host, to *node) (*client.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, proxyReplyTimeout)
	defer cancel()
	o := client.Options{Dial: from.Dial, Password: c.w.deployment.Secrets[reference.ServerDefault], Name: culpritName}
	if to.login != nil {
		o.TLS = to.login.TLS
	}
	conn, err := client.Dial(ctx, "tcp", to.addr(), o)
	if err != nil {
		return nil, err
	}
	c.conns = append(c.conns, conn)
	_, err = conn.Do(ctx, "SELECT", initialDB)
	return conn, err
}

// do sends one request through the proxy with this index, on a new connection.
func (c *culprit) do(ctx context.Context, proxy int, args ...any) (resp.Value, error) {
	n := c.w.proxies[proxy%len(c.w.proxies)]
	conn, err := c.connect(ctx, n.host, n)
	if err != nil {
		return resp.Value{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, proxyReplyTimeout)
	defer cancel()
	return conn.Do(ctx, args...)
}

func (c *culprit) closeAll() {
	for _, conn := range c.conns {
		conn.Close()
	}
}

// blockingRequest returns an attempt of an accident, and the job as vedette status names it.
func blockingRequest(kind schedule.Kind, attempt int) (args []any, job string) {
	script := "redis.call('set', KEYS[1], ARGV[1]) while true do end -- " + string(kind)
	switch kind {
	case schedule.SlowCommand:
		return []any{"KEYS", "*" + longKey()[:len(longKey())/2] + "b"}, "KEYS"
	case schedule.EndlessRead:
		script = "while true do end"
	}
	if kind != schedule.PoisonJob {
		attempt = 0
	}
	return []any{"EVAL", script, 1, "half-run", attempt}, fmt.Sprintf("%x", sha1.Sum([]byte(script)))
}

// longKey makes a pattern backtrack for hours.
func longKey() string { return strings.Repeat("a", 1_000_000) }

// retry sends a request that blocks its server, through one proxy after the other, until it is refused.
func (c *culprit) retry(ctx context.Context, kind schedule.Kind) judge.Accident {
	a := judge.Accident{MaxAdmitted: 1}
	switch kind {
	case schedule.PoisonJob:
		a.MaxAdmitted = 2 // the refusal widens once
	case schedule.SlowCommand:
		_, err := c.do(ctx, 0, "SET", longKey(), "")
		c.w.check(err)
	}
	for ; a.Admitted <= a.MaxAdmitted && ctx.Err() == nil; a.Admitted++ {
		args, job := blockingRequest(kind, a.Admitted)
		_, err := c.do(ctx, a.Admitted, args...)
		c.w.logf("  the culprit got: %v", err)
		a.Refused = err != nil && strings.HasPrefix(err.Error(), quarantine.ErrorPrefix)
		if a.Refused {
			a.Named = c.statusNames(ctx, job, culpritName)
			break
		}
		if kind == schedule.PoisonJob {
			sleep(ctx, retryDelay)
		}
	}
	if v, err := c.do(ctx, 0, "EXISTS", "half-run"); c.w.check(err) && v.Int != 0 {
		c.w.fail(judge.NotContained, "the write of a half-run script has survived")
	}
	return a
}

// exhaust uses up a limit that all clients share, for the duration of the fault.
func (c *culprit) exhaust(ctx context.Context, f schedule.Fault) judge.Accident {
	switch f.Kind {
	case schedule.DeafSubscribers:
		c.w.check(c.stopReadingMessages(ctx))
	case schedule.UnreadPipeline:
		c.w.check(c.stopReadingReplies(ctx))
	default:
		c.leakConnections(ctx)
	}
	sleep(ctx, f.For)
	return judge.Accident{Named: c.statusNames(ctx, c.ownHost().ip())}
}

// ownHost returns the sentinel whose host has no proxy, and so no bystander.
func (c *culprit) ownHost() *node { return c.w.sentinels()[schedule.Proxies] }

func (c *culprit) stopReadingMessages(ctx context.Context) error {
	for range deafSubscribers {
		conn, err := c.connect(ctx, c.ownHost().host, c.w.master)
		if err == nil {
			_, err = conn.Do(ctx, "SUBSCRIBE", culpritName)
		}
		if err != nil {
			return err
		}
	}
	for range deafMessages {
		if _, err := c.do(ctx, 0, "PUBLISH", culpritName, make([]byte, messageBytes)); err != nil {
			return err
		}
	}
	return nil
}

func (c *culprit) stopReadingReplies(ctx context.Context) error {
	conn, err := c.connect(ctx, c.ownHost().host, c.w.master)
	for field := 0; field < hashFields && err == nil; field++ {
		_, err = conn.Do(ctx, "HSET", "large-hash", field, make([]byte, fieldBytes))
	}
	for i := 0; i < pipelineLength && err == nil; i++ {
		err = conn.Send("HGETALL", "large-hash")
	}
	if err != nil {
		return err
	}
	return conn.Flush(ctx)
}

// leakConnections connects to the master until that refuses.
func (c *culprit) leakConnections(ctx context.Context) {
	for range 2 * schedule.AccidentMaxClients {
		if _, err := c.connect(ctx, c.ownHost().host, c.w.master); err != nil {
			c.w.logf("  the culprit got %d connections, and then: %v", len(c.conns), err)
			return
		}
	}
}

// statusNames waits until vedette status has all the words in one finding's text.
func (c *culprit) statusNames(ctx context.Context, words ...string) bool {
	for began := time.Now(); time.Since(began) < reportLimit && ctx.Err() == nil; sleep(ctx, time.Second) {
		for _, text := range c.w.findings(ctx) {
			if containsAll(text, words) {
				return true
			}
		}
	}
	c.w.logf("  status lacks %q:\n%s", words, c.w.status(ctx))
	return false
}

func containsAll(text string, words []string) bool {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

// findings returns the text and evidence of each finding of vedette status.
func (w *proxiedSet) findings(ctx context.Context) (texts []string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, _ := w.network.Hub.Run(ctx, "", w.options.binary, append([]string{"status", "--json"}, w.toolArgs("admin")...)...) // the exit status is the health
	var status struct{ Warnings []diagnosis.Finding }
	_ = json.Unmarshal([]byte(out), &status) // the caller tries again
	for _, f := range status.Warnings {
		texts = append(texts, f.Text+" "+strings.Join(f.Evidence, " "))
	}
	return texts
}
