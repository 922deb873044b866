// Package node makes a data server a node of a Redis Cluster. Package cluster decides; this one does
// what is decided: it has the bus, nodes.conf, the subcommands of CLUSTER, and the moves of slots. It
// knows keys and the replication stream, but no sessions: [Host] and [Client] are all that it asks of
// the server.
//
// Reading order: node.go (the actions), route.go (whether a command runs here), bus.go and link.go,
// file.go, move.go. Everything belongs to the server's loop, but for the goroutine of a move.
package node

import (
	"context"
	"io"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// Host is the server as its node sees it.
type Host interface {
	// Greet does the handshake of TLS with another node. Dialer returns what reaches one.
	Greet(ctx context.Context, nc net.Conn) (net.Conn, error)
	Dialer(tls bool) tlsconfig.Dial

	// Replicate does what the replication Node has decided.
	Replicate()
	// Tell sends a command to replicas and the append-only file.
	Tell(command ...[]byte)
	// Command returns a command by the name that replicas get, or nil.
	Command(name []byte) *command.Command
	// Definitions returns the commands that create the modules and search indexes.
	Definitions() []persist.Aux
	// HearsSentinels reports whether a sentinel has sent something lately.
	HearsSentinels() bool

	// Delete deletes keys, here and on replicas. DeleteAll deletes them all.
	Delete(keys [][]byte)
	DeleteAll()
	// Snapshot begins to write the keys of slots, as they are now, to w as commands. ended gets the
	// result. The error is keyspace.ErrSnapshotOpen while that is not possible yet.
	Snapshot(slots []int, w io.Writer) (ended <-chan error, giveUp func(), err error)

	// Paused reports whether writes are held back, for any reason.
	Paused() bool
	PauseWrites(until time.Time)
	ResumeWrites()
	// Released lets commands run again that were refused with [ErrHeld].
	Released()
	// Publish delivers a message to the subscribers of this server.
	Publish(channel, message []byte, sharded bool)
	// Left redirects blocked clients, ends subscriptions and invalidates WATCH for keys and channels
	// that are served elsewhere now.
	Left(elsewhere func(name string) bool)
}

// Client is a session of the server, which [command.Ctx].Session is.
type Client interface {
	command.Client
	InCluster() *ClientState
	Name() string
	CameByTLS() bool
	InExec() bool
	HangUp()
	// AwaitCopies holds the reply back until all copies have the data, in no-loss operation.
	AwaitCopies()
	// AwaitDisk replies like WAITAOF when the append-only file has the client's writes, or OK if there
	// is none that is flushed.
	AwaitDisk(timeout time.Duration) error
}

// ClientState is what the cluster remembers of a client.
type ClientState struct {
	Asking       bool     // the next command may touch a slot that is being imported
	ReadsReplica bool     // READONLY: it reads slots of our master here
	Receives     *Arrival // slots that come on this connection; nil: none
	changed      bool     // a command of its transaction has changed the cluster
}

func clientOf(ctx *command.Ctx) Client { return ctx.Session.(Client) }
