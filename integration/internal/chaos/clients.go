//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	writeInterval = 200 * time.Millisecond
	dialTimeout   = 400 * time.Millisecond
	replyTimeout  = 2 * time.Second
)

// A session is a connection that is dialed on demand, and again after an error.
type session struct {
	from    *sandbox.Host
	ip      string
	port    int
	login   client.Options
	timeout time.Duration // replaces dialTimeout and replyTimeout, unless it is 0
	conn    *client.Conn
	dialed  time.Time // identifies conn
}

func (s *session) do(ctx context.Context, args ...any) (v resp.Value, err error) {
	if s.conn == nil {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.timeout, dialTimeout))
		defer cancel()
		o := s.login
		o.Dial, o.Hurry, o.BufferBytes = s.from.Dial, true, 4096
		s.conn, err = client.Dial(ctx, "tcp", net.JoinHostPort(s.ip, strconv.Itoa(s.port)), o)
		if err != nil {
			return v, err
		}
		s.dialed = time.Now()
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(s.timeout, replyTimeout))
	defer cancel()
	if v, err = s.conn.Do(ctx, args...); err != nil {
		s.close()
	}
	return v, err
}

func (s *session) close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// discover returns the master's address according to the first sentinel that replies.
func (w *world) discover(ctx context.Context, from *sandbox.Host, first int) (ip string, err error) {
	for i := range schedule.Sentinels {
		s := session{from: from, ip: w.sentinels()[(first+i)%schedule.Sentinels].ip(), port: sentinelPort, login: w.logins.sentinel}
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		v, err := s.do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName)
		cancel()
		s.close()
		if err == nil && len(v.Array) == 2 {
			return v.Array[0].Text(), nil
		}
	}
	return "", errors.New("no sentinel reports a master")
}

func (w *world) serverAt(ip string) (*node, error) {
	for _, n := range w.servers() {
		if n.ip() == ip {
			return n, nil
		}
	}
	return nil, fmt.Errorf("no server has the address %q", ip)
}

// A writer is a Sentinel-aware client. It stays with its master until a command fails.
type writer struct {
	session
	server *node
	runID  string
}

func (w *world) connect(ctx context.Context, c *writer, firstSentinel int) (err error) {
	c.port, c.login = serverPort, w.logins.server
	if c.ip, err = w.discover(ctx, c.from, firstSentinel); err != nil {
		return err
	}
	v, err := c.do(ctx, "INFO", "server", "replication")
	if err != nil {
		return err
	}
	fields := info.Map(v.Text())
	if fields["role"] != "master" {
		return fmt.Errorf("the sentinels report %s as master, but it is a replica", c.ip)
	}
	c.runID = fields["run_id"]
	c.server, err = w.serverAt(c.ip)
	return err
}

// write sets a new key, and records it if the server acknowledges it.
func (w *world) write(ctx context.Context, c *writer) error {
	key := int(w.lastKey.Add(1))
	if c.conn == nil {
		if err := w.connect(ctx, c, key); err != nil {
			c.close()
			return err
		}
	}
	sent := time.Now()
	if _, err := w.store(ctx, &c.session, c.server, key); err != nil {
		return err
	}
	w.acknowledged(judge.Write{Key: key, Sent: sent, Server: c.server.name, RunID: c.runID})
	return nil
}

// store writes key to the server that s connects to, and records the attempt.
func (w *world) store(ctx context.Context, s *session, server *node, key int) (resp.Value, error) {
	attempt := judge.Attempt{Sent: time.Now(), Server: server.name}
	v, err := s.write(ctx, key)
	if err == nil {
		attempt.Acked, attempt.Connection = time.Now(), s.dialed.UnixNano()
	}
	w.locked(func() { w.clients.Attempts[key] = attempt })
	return v, err
}

// write writes an even key with SET, and an odd one with a transaction that is not idempotent.
func (s *session) write(ctx context.Context, key int) (v resp.Value, err error) {
	if key%2 == 0 {
		return s.do(ctx, "SET", key, judge.Value(key))
	}
	parts := judge.ValueParts(key)
	for _, args := range [][]any{{"MULTI"}, {"APPEND", key, parts[0]}, {"APPEND", key, parts[1]}, {"EXEC"}} {
		if v, err = s.do(ctx, args...); err != nil {
			return v, err
		}
	}
	if len(v.Array) != len(parts) || v.Array[0].Int == 0 || v.Array[1].Int == 0 {
		s.close()
		return v, fmt.Errorf("EXEC replied %s", render(v, nil))
	}
	return v, nil
}

func (w *world) acknowledged(write judge.Write) {
	w.locked(func() {
		w.round.Writes = append(w.round.Writes, write)
		w.result.writes++
	})
}

func (w *replicaSet) writeLoop(ctx context.Context, from *sandbox.Host) {
	c := writer{session: session{from: from}}
	defer c.close()
	for sleep(ctx, writeInterval) {
		_ = w.write(ctx, &c) // an unacknowledged write may or may not survive
	}
}
