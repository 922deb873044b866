package server

import (
	"context"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/persist"
)

// nodeHost adapts the server to node.Host.
type nodeHost struct{ s *Server }

func (h nodeHost) Greet(ctx context.Context, nc net.Conn) (net.Conn, error) {
	return h.s.transport.Handshake(ctx, nc)
}

func (h nodeHost) Dialer(tls bool) tlsconfig.Dial { return h.s.transport.PeerDialer(tls) }

func (h nodeHost) Replicate() { h.s.replicator.Apply() }

func (h nodeHost) Tell(command ...[]byte) {
	h.s.Effect(0, command...)
	h.s.flushEffects()
}

func (h nodeHost) Command(name []byte) *command.Command { return h.s.table.Original(name) }

func (h nodeHost) Definitions() []persist.Aux {
	return append(h.s.code.Definitions(), h.s.indexes.Definitions()...)
}

func (h nodeHost) HearsSentinels() bool { return noLossHost(h).HasSentinelContact() }

func (h nodeHost) HasImportMarker() bool { return h.s.restores.Importing() }

func (h nodeHost) ReceiptsSurvive(at replication.Offset) bool {
	switch s := h.s; {
	case !s.proxies.InUse():
		return true
	case s.repl.Keeping():
		return s.noLoss.IsMaster() && s.noLoss.Reached().At >= at
	default:
		return s.repl.AckedBy(at) == s.repl.AckedBy(0)
	}
}

func (h nodeHost) Delete(keys [][]byte) {
	h.s.effects.enter()
	h.s.deleteKeys(0, keys)
	h.s.effects.leave()
	h.s.flushEffects()
}

func (h nodeHost) DeleteAll() { h.s.deleteAll(true) }

func (h nodeHost) Snapshot(slots []int, w io.Writer) (ended <-chan error, cancel func(), err error) {
	if h.s.snap.Active() || !h.s.allows(admission.Snapshot) {
		return nil, nil, keyspace.ErrSnapshotOpen
	}
	return h.s.snap.ExportSlots(slots, w)
}

func (h nodeHost) Paused() bool { return !h.s.allows(admission.SlotMove) }

func (h nodeHost) PauseWrites(until time.Time) {
	h.s.paused.WritesUntil(pauses.Failover, until.UnixMilli())
}

func (h nodeHost) ResumeWrites() { h.s.paused.End(pauses.Failover) }

func (h nodeHost) Released() { unblockAll(&h.s.postponed.bySlot) }

func (h nodeHost) Publish(channel, message []byte, sharded bool) {
	if sharded {
		h.s.pubsub.PublishShard(channel, message)
	} else {
		h.s.pubsub.Publish(channel, message)
	}
}

func (h nodeHost) Left(elsewhere func(name string) bool) {
	s := h.s
	s.redirectWaiting()
	s.pubsub.DropShardChannels(elsewhere)
	s.watches.Moved(elsewhere)
}

// The following methods implement node.Client.

func (c *session) InCluster() *node.ClientState { return &c.cluster }
func (c *session) Name() string                 { return c.attrs.Name }
func (c *session) InExec() bool                 { return c.inExec }
func (c *session) HangUp()                      { c.close(disconnect.PeerHangup) }
func (c *session) AwaitCopies()                 { c.accessedKeys = c.accessedKeys || c.srv.noLoss.IsMaster() }

func (c *session) CameByTLS() bool {
	tls := c.srv.cfg.TLSPort
	return c.conn != nil && tls != 0 && strings.HasSuffix(c.conn.LocalAddr(), ":"+strconv.Itoa(tls))
}

func (c *session) AwaitDisk(timeout time.Duration) error {
	s := c.srv
	if !s.aof.Complete() || !s.aof.Flushes() {
		c.out.Status("OK") // no AOF fsync to wait for
		return nil
	}
	s.aof.Hasten(c.written.At)
	s.acks.AwaitFsync(&c.ctx, timeout)
	return nil
}
