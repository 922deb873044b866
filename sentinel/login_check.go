package sentinel

import (
	"context"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// A password that is changed on a server keeps nobody out who is in. So all looks well until connections
// break, and then the sentinels cannot get in again. They try now and then with a connection of its own.

const (
	// loginPeriod is how often that is tried. Servers count refused logins: at this rate nobody takes
	// them for an attack.
	loginPeriod = 20 * time.Second
	loginWait   = time.Second // for one server
)

// checkLogins tries to log in to all data servers that answer, one after the other, until ctx ends.
func (s *Sentinel) checkLogins(ctx context.Context) {
	for tick := time.Tick(loginPeriod); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		var open []*nodeLinks
		_ = s.do(ctx, func(lp *loop) {
			for node, n := range lp.links {
				if !node.IsSentinel() && n.answers {
					open = append(open, n)
				}
			}
		})
		for _, n := range open {
			if ctx.Err() != nil {
				return
			}
			if refusal, err := s.tryLogin(ctx, n); err == nil {
				_ = s.do(ctx, func(*loop) { n.lockedOut = refusal })
			}
		}
	}
}

// tryLogin makes a connection as a link would, and returns the error if the server does not let it in. err is
// that of the network, which says nothing about passwords.
func (s *Sentinel) tryLogin(ctx context.Context, n *nodeLinks) (refusal string, err error) {
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	conn, err := client.Dial(ctx, "tcp", n.command.Address(), client.Options{
		Dial: s.dialNode, Limits: link.ReaderLimits(), BufferBytes: link.BufferBytes, Hurry: true,
	})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	for _, first := range s.greeting(n.command, n.set) {
		v, err := conn.Do(ctx, first.Args...)
		switch refused := v.Err(); {
		case refused == nil && err != nil:
			return "", err
		case refused == nil:
			refusal = "" // CLIENT is the last one: who may send it is in
		case strings.HasPrefix(refused.Error(), "WRONGPASS"), strings.HasPrefix(refused.Error(), "NOAUTH") && refusal == "":
			refusal = refused.Error()
		}
	}
	return refusal, nil
}

// lockedOut is the error with which a node would refuse a new connection of ours; empty: none.
func (lp *loop) lockedOut(node failover.Node) string {
	if n := lp.links[node]; n != nil && n.answers {
		return n.lockedOut
	}
	return ""
}
