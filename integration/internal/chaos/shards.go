//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	entryPort, firstShardPort = 6400, 6401
	// maxProxiedRedirects allows for a slot that migrates again while the request is held.
	maxProxiedRedirects = 5
)

// A proxiedCluster is the topology of a supervised cluster whose clients connect through proxies. One proxy is
// outside all partitions, and one shares those of a sentinel.
type proxiedCluster struct{ cluster }

func (w *proxiedCluster) deploy(ctx context.Context) {
	w.cluster.deploy(ctx)
	for _, host := range []*sandbox.Host{w.network.Hub, w.sentinels()[0].host} {
		w.startProxy(host, entryPort, "--shard-ports", fmt.Sprint(firstShardPort, "-", firstShardPort+schedule.Shards-1))
	}
}

func (w *proxiedCluster) serverDirectives() []string { return nil }

func (w *proxiedCluster) violations(ctx context.Context) []judge.Violation {
	for _, n := range w.proxies {
		w.detectCrash(n)
	}
	return w.cluster.violations(ctx)
}

// A shardClient follows MOVED, but never retries or reconnects.
type shardClient struct {
	w     *proxiedCluster
	proxy *node
	conns map[int]*client.Conn // by port
}

// writeLoop sends each write to the port that took the previous one.
func (w *proxiedCluster) writeLoop(running context.Context, from *sandbox.Host) {
	c := shardClient{w, w.proxies[(slices.Index(w.network.Hosts, from)+1)%len(w.proxies)], map[int]*client.Conn{}}
	for port := entryPort; sleep(running, writeInterval/4); {
		key, attempt := int(w.lastKey.Add(1)), judge.Attempt{Sent: time.Now()}
		err := c.write(context.WithoutCancel(running), key, &port)
		if err == nil { // the shard's first server stands for it
			attempt.Acked, attempt.Server = time.Now(), w.nodes[port-firstShardPort].name
			w.acknowledged(judge.Write{Key: key, Sent: attempt.Sent, Server: attempt.Server})
		}
		if w.locked(func() { w.clients.Attempts[key] = attempt }); err != nil {
			text := fmt.Sprintf("%v, port %d, key %d, sent at %s: %v", c.proxy, port, key, attempt.Sent.Format(judge.TimeFormat), err)
			if w.logf("%s", text); !strings.HasPrefix(err.Error(), judge.RefusalPrefix) || w.outagesSince(attempt.Sent) < 2 {
				w.fail(judge.ClientError, text)
			}
			break
		}
	}
	for _, conn := range c.conns {
		conn.Close()
	}
}

// outagesSince counts the outages that had not ended at t.
func (w *proxiedCluster) outagesSince(t time.Time) (n int) {
	w.locked(func() {
		for _, o := range w.round.Outages {
			if o.To.After(t) {
				n++
			}
		}
	})
	return n
}

// write creates a key with APPEND, alone, in a transaction or in a script. The length shows that it ran once.
func (c *shardClient) write(ctx context.Context, key int, port *int) error {
	value, parts := judge.Value(key), judge.ValueParts(key)
	commands := [][][]any{
		{{"EXISTS", key}, {"APPEND", key, value}},
		{{"MULTI"}, {"APPEND", key, parts[0]}, {"APPEND", key, parts[1]}, {"EXEC"}},
		{{"EVAL", "return redis.call('APPEND', KEYS[1], ARGV[1])", 1, key, value}},
	}[key%3]
	for range maxProxiedRedirects + 1 {
		last, movedTo, err := c.exchange(ctx, *port, commands)
		if len(last.Array) == len(parts) {
			last = last.Array[len(parts)-1]
		}
		switch {
		case err != nil, last.Int == int64(len(value)):
			return err
		case last.Err() == nil || movedTo == 0:
			return fmt.Errorf("%v replied %s", commands, render(last, nil))
		}
		*port = movedTo
	}
	return fmt.Errorf("more than %d redirections", maxProxiedRedirects)
}

// exchange sends a pipeline, and returns its last reply and the port of any redirection.
func (c *shardClient) exchange(ctx context.Context, port int, commands [][]any) (v resp.Value, movedTo int, err error) {
	ctx, cancel := context.WithTimeout(ctx, proxyReplyTimeout)
	defer cancel()
	conn := c.conns[port]
	if conn == nil {
		o := client.Options{Dial: c.proxy.host.Dial, Password: c.w.deployment.Secrets[reference.ServerDefault]}
		if conn, err = client.Dial(ctx, "tcp", net.JoinHostPort(child.Host, strconv.Itoa(port)), o); err != nil {
			return v, 0, err
		}
		c.conns[port] = conn
	}
	for _, args := range commands {
		_ = conn.Send(args...) // Flush reports a failure
	}
	err = conn.Flush(ctx)
	for i := 0; err == nil && i < len(commands); i++ {
		v, err = conn.Receive(ctx)
		if _, other := fmt.Sscanf(v.Text(), "MOVED %d "+child.Host+":%d", new(int), &movedTo); other == nil || strings.HasPrefix(v.Text(), "EXECABORT") {
			err = nil
		}
	}
	return v, movedTo, err
}
