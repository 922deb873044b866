package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// seeker has a connection to the server that the sentinels call master. Its methods are for one
// goroutine, except for turn.
type seeker struct {
	c      *Config
	guards []string     // the sentinels; the one that answered last is the first
	guard  *client.Conn // to guards[0], or nil
	conn   *client.Conn // to the master, or nil

	mu     sync.Mutex         // guards the rest; not held while talking
	node   string             // host:port of the master that is talked to, "" while it is sought
	cancel context.CancelFunc // ends the attempt under way; nil if there is none
	turned bool               // another master was named since the last attempt
}

// errUnknown says that a sentinel does not know the master.
var errUnknown = errors.New("the sentinel knows no such master")

// do sends one command to the master, and returns the master's address: in a cluster that of who
// has the slot. After a failure the sentinels are asked again.
func (s *seeker) do(ctx context.Context, args ...any) (v resp.Value, node string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.c.Patience)
	defer cancel()
	s.begin(cancel)
	if s.conn == nil {
		err = s.connect(ctx)
	}
	if err == nil {
		v, err = s.send(ctx, args)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel = nil
	node = s.node
	if err != nil {
		s.hangUp()
	}
	return v, node, err
}

// hopsMost is how often one command may be sent to another node of a cluster.
const hopsMost = 5

// send follows a slot to the node that has it.
func (s *seeker) send(ctx context.Context, args []any) (v resp.Value, err error) {
	for range hopsMost {
		v, err = s.conn.Do(ctx, args...)
		to, word := shards.Redirection(s.node, v)
		if word != "MOVED" {
			break
		}
		s.mu.Lock()
		s.hangUp()
		s.mu.Unlock()
		if failed := s.dial(ctx, to); failed != nil {
			return v, failed
		}
	}
	return v, err
}

// begin notes an attempt. One after a turn begins with a new connection.
func (s *seeker) begin(cancel context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.turned {
		s.hangUp()
	}
	s.cancel, s.turned = cancel, false
}

// hangUp leaves the master. s.mu is held.
func (s *seeker) hangUp() {
	s.node = ""
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// turn is told that the sentinels name a master. Whoever talks to another one stops.
func (s *seeker) turn(master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.node == master:
	case s.cancel != nil:
		s.cancel()
	default:
		s.turned = true
	}
}

func (s *seeker) connect(ctx context.Context) error {
	addr := s.c.Only
	if addr == "" {
		var err error
		if addr, err = s.ask(ctx); err != nil {
			return err
		}
	}
	return s.dial(ctx, addr)
}

// dial connects to a master.
func (s *seeker) dial(ctx context.Context, addr string) error {
	s.mu.Lock()
	s.node = addr
	s.mu.Unlock()
	conn, err := client.Dial(ctx, "tcp", addr, s.c.Node)
	if err != nil {
		return err
	}
	v, err := conn.Do(ctx, "ROLE")
	if err == nil && (len(v.Array) == 0 || v.Array[0].Text() != "master") {
		err = fmt.Errorf("%s is no master", addr)
	}
	if err != nil {
		conn.Close()
		return err
	}
	s.conn = conn
	return nil
}

// ask asks the sentinels in turn where the master is.
func (s *seeker) ask(ctx context.Context) (addr string, err error) {
	for range s.guards {
		if addr, err = s.askFirst(ctx); err == nil || ctx.Err() != nil {
			return addr, err
		}
		if s.guard != nil {
			s.guard.Close()
			s.guard = nil
		}
		s.guards = append(s.guards[1:], s.guards[0])
	}
	return "", err
}

func (s *seeker) askFirst(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.c.Patience/time.Duration(len(s.guards)+1))
	defer cancel()
	if s.guard == nil {
		conn, err := client.Dial(ctx, "tcp", s.guards[0], s.c.Sentinel)
		if err != nil {
			return "", err
		}
		s.guard = conn
	}
	v, err := s.guard.Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.c.Master)
	if err != nil {
		return "", err
	}
	if len(v.Array) != 2 {
		return "", errUnknown
	}
	return net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), nil
}

func (s *seeker) close() {
	if s.conn != nil {
		s.conn.Close()
	}
	if s.guard != nil {
		s.guard.Close()
	}
}
