package sentinel

import (
	"context"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// Changing a server's password does not affect authenticated connections, so a stale password would go
// unnoticed until the sentinel had to reconnect. To detect this early, it periodically authenticates on
// a new connection.

const (
	// authCheckInterval is long enough that failed checks, which servers count, do not look like a
	// brute-force attack.
	authCheckInterval = 20 * time.Second
	authCheckTimeout  = time.Second // per server
)

// authCheckLoop periodically verifies the credentials for each responsive data server, until ctx is
// canceled.
func (s *Sentinel) authCheckLoop(ctx context.Context) {
	for tick := time.Tick(authCheckInterval); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		var open []*nodeLinks
		_ = s.do(ctx, func(lp *loop) {
			for node, n := range lp.links {
				if !node.IsSentinel() && n.responsive {
					open = append(open, n)
				}
			}
		})
		for _, n := range open {
			if ctx.Err() != nil {
				return
			}
			if refusal, err := s.probeAuth(ctx, n); err == nil {
				_ = s.do(ctx, func(*loop) { n.authError = refusal })
			}
		}
	}
}

// probeAuth performs a link's handshake on a new connection. refusal is the server's authentication
// error, if any. err is a network error, which makes the check inconclusive.
func (s *Sentinel) probeAuth(ctx context.Context, n *nodeLinks) (refusal string, err error) {
	ctx, cancel := context.WithTimeout(ctx, authCheckTimeout)
	defer cancel()
	conn, err := client.Dial(ctx, "tcp", n.command.Address(), client.Options{
		Dial: s.dialNode, Limits: link.ReaderLimits(), BufferBytes: link.BufferBytes, Hurry: true,
	})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for _, first := range s.handshake(n.command, n.settings) {
		v, err := conn.Do(ctx, first.Args...)
		switch refused := v.Err(); {
		case refused == nil && err != nil:
			return "", err
		case refused == nil:
			refusal = "" // success of the last command, CLIENT, proves authentication
		case strings.HasPrefix(refused.Error(), "WRONGPASS"), strings.HasPrefix(refused.Error(), "NOAUTH") && refusal == "":
			refusal = refused.Error()
		}
	}
	return refusal, nil
}

// authError returns the error from a responsive node's last authentication check, or "".
func (lp *loop) authError(node failover.Node) string {
	if n := lp.links[node]; n != nil && n.responsive {
		return n.authError
	}
	return ""
}
