package probe

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// masterClient maintains a connection to the master that the sentinels report. Only switchMaster may be
// called concurrently.
type masterClient struct {
	c           *Config
	sentinels   *admin.Deployment
	conn        *client.Conn // connection to the master, or nil
	disconnects atomic.Int64 // established connections that were lost or abandoned

	mu       sync.Mutex         // guards the fields below; not held during requests
	node     string             // current master address; empty during discovery
	cancel   context.CancelFunc // cancels the request in flight, if any
	switched bool               // the master changed since the last request
}

// do sends one command to the master, or in a cluster to the slot's owner, and returns that node's
// address. After an error, the next call rediscovers the master.
func (s *masterClient) do(ctx context.Context, args ...any) (v resp.Value, node string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.c.Timeout)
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
		s.disconnect()
	}
	return v, node, err
}

// maxAttempts limits how many cluster nodes one command is sent to.
const maxAttempts = 5

// send sends a command, following MOVED redirects.
func (s *masterClient) send(ctx context.Context, args []any) (v resp.Value, err error) {
	for range maxAttempts {
		v, err = s.conn.Do(ctx, args...)
		to, word := shards.Redirection(s.node, v)
		if word != "MOVED" {
			break
		}
		s.conn.Close() // which is no disconnect: a cluster client would keep the connection
		s.conn = nil
		if failed := s.dial(ctx, to); failed != nil {
			return v, failed
		}
	}
	return v, err
}

// begin registers a request's cancel function, and drops the connection if the master has changed.
func (s *masterClient) begin(cancel context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.switched {
		s.disconnect()
	}
	s.cancel, s.switched = cancel, false
}

// disconnect closes the connection to the master. The caller holds s.mu.
func (s *masterClient) disconnect() {
	s.node = ""
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
		s.disconnects.Add(1)
	}
}

// switchMaster handles a master announcement. If s uses a different node, it cancels the request in
// flight or makes the next one reconnect.
func (s *masterClient) switchMaster(master string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.node == master:
	case s.cancel != nil:
		s.cancel()
	default:
		s.switched = true
	}
}

func (s *masterClient) connect(ctx context.Context) error {
	addr := s.c.FixedAddr
	if addr == "" {
		var err error
		if addr, err = s.sentinels.MasterAddr(ctx, s.c.Master); err != nil {
			return err
		}
	}
	return s.dial(ctx, addr)
}

// dial connects to a master.
func (s *masterClient) dial(ctx context.Context, addr string) error {
	s.mu.Lock()
	s.node = addr
	s.mu.Unlock()
	conn, err := client.Dial(ctx, "tcp", addr, s.c.Node)
	if err != nil {
		return err
	}
	if s.c.Plain {
		s.conn = conn
		return nil
	}
	v, err := conn.Do(ctx, "ROLE")
	if err == nil && (len(v.Array) == 0 || v.Array[0].Text() != "master") {
		err = fmt.Errorf("%s is not a master", addr)
	}
	if err != nil {
		conn.Close()
		return err
	}
	s.conn = conn
	return nil
}

func (s *masterClient) close() {
	if s.conn != nil {
		s.conn.Close()
	}
	s.sentinels.Close()
}
