// Package compat decides whether a Redis or Valkey replica can apply this master's data. It rejects
// replicas that lack a data format (formats.go), and distrusts the ACKs of those that may lack a replicated
// command (commands.go).
package compat

import (
	"context"
	"net"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Checker] needs from the server.
type Host interface {
	// StateOf returns what [Checker.Register] returned for a connected replica, or nil.
	StateOf(r *replication.Replica) *Replica
	// Proven is called when a probe succeeds, after which more ACKs may count.
	Proven()
	// Dial connects to a replica. It is called on other goroutines.
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	// ForLog hides user data in an error, if the configuration says so.
	ForLog(err error) error
}

// Checker probes replicas, and remembers what the replication stream requires of them. It is owned by the
// event loop.
type Checker struct {
	host  Host
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space
	repl  *replication.Node

	formatProbes map[probeKey]error // cached RDB version probes; nil accepts the replica
	newer        newerWrites

	byAddr map[string]*Replica // includes disconnected replicas, which may resync partially
	// writes counts the writes by module commands, and lastWrite has the count at each command's latest
	// write. A replica keeps them too, because it may be promoted.
	writes    uint64
	lastWrite map[string]uint64
}

// New returns a checker that knows no replica.
func New(host Host, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space, repl *replication.Node) *Checker {
	return &Checker{host: host, log: log, loop: l, space: space, repl: repl, formatProbes: map[probeKey]error{}}
}

// sendProbe sends a command without arguments and returns the text of the error reply.
func (k *Checker) sendProbe(addr, name string) (string, error) {
	ctx, stop := context.WithTimeout(k.loop.Context(), formatProbeTimeout)
	defer stop()
	conn, err := client.Dial(ctx, "tcp", addr, client.Options{Dial: k.host.Dial})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Do(ctx, name)
	if refused := v.Err(); refused != nil {
		return refused.Error(), nil
	}
	return "", err
}
