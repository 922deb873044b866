package server

import (
	"errors"
	"fmt"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/pubsub"
	"github.com/vedette-ha/vedette/server/internal/replicator"
	"github.com/vedette-ha/vedette/server/keyspace"
)

func (s *Server) keyspaceOptions() keyspace.Options {
	return keyspace.Options{
		Databases: s.cfg.Databases, CountSlots: s.cfg.ClusterEnabled,
		Policy: func() keyspace.ExpirePolicy {
			switch {
			case s.running != nil && s.running.replaysWrites(), s.loads.InPlace():
				return keyspace.ExpireKeep // the key was live when the write first ran
			case s.allows(admission.Expiry):
				return keyspace.ExpireDelete
			}
			return keyspace.ExpireHide
		},
		OnExpire: s.onExpire,
		OnPerishable: func() {
			// Replicas without field TTL support would diverge from this master.
			s.repl.DropWithoutFieldTTL(s.loop.Now())
		},
		Background: func(work func()) {
			s.loop.Go(work)
		},
	}
}

// applyConfig recomputes all state derived from the configuration. It must be cheap, because every
// CONFIG SET calls it.
func (s *Server) applyConfig() {
	c := s.cfg
	s.limits = newProtocolLimits(c)
	s.configureBudget()
	s.opt = commandOptions(c)
	s.opt.SkipChecksums, s.opt.ListLarge = s.debug.skipChecksums, s.debug.listLarge
	if c.MaxMemory > 0 {
		s.opt.ValueLimit, s.opt.AdmitGrowth = s.valueLimit, s.admitGrowth
	}
	s.space.SetAccess(keyspace.Access{Frequency: c.MaxMemoryPolicy.LFU(),
		LogFactor: c.LFULogFactor, DecayMinutes: c.LFUDecayTime})
	s.transport.Reconfigure()
	s.repl.Configure(replicator.Config(s.cfg))
	s.snap.UpdateWriteErr()
	if s.cluster != nil {
		s.cluster.Reconfigure()
	}
}

// registerHooks registers callbacks for the directives that need action on CONFIG SET.
func (s *Server) registerHooks() {
	s.space.OnLarge(func(n int) {
		s.announceAllocation(n)
		s.collector.MakeRoom(n, s.space)
	})
	s.cfg.OnChange(s.relisten("Unable to listen on this port. Check server logs.", false), "port")
	s.cfg.OnChange(s.relisten("Failed to bind to specified addresses.", true), "bind")
	s.cfg.OnChange(func() error {
		if n := frontend.MaxClientsForFileLimit(); s.cfg.MaxClients > n {
			return fmt.Errorf("The operating system is not able to handle the specified number of clients, try with %d", n)
		}
		return nil
	}, "maxclients")
	s.cfg.OnChange(s.transport.Reload, "tls-cert-file", "tls-key-file", "tls-key-file-pass", "tls-client-cert-file",
		"tls-client-key-file", "tls-client-key-file-pass", "tls-ca-cert-file", "tls-ca-cert-dir", "tls-protocols",
		"tls-ciphers", "tls-auth-clients", "tls-session-caching",
		"tls-session-cache-timeout", "tls-replication", "tls-cluster")
	s.cfg.OnChange(s.relistenTLS, "tls-port")
	s.cfg.OnChange(s.openHTTP, "http-port")
	s.cfg.OnChange(s.maxMemoryChanged, "maxmemory")
	s.cfg.OnChange(s.appendOnlyChanged, "appendonly")
	s.cfg.OnChange(func() error {
		s.log.Info().Msg("The no-loss directive takes effect at the next start. To change the mode now, use SENTINEL SET")
		return nil
	}, "no-loss")
	s.cfg.OnChange(s.applyOOMScore, "oom-score-adj", "oom-score-adj-values")
}

// valueLimits returns the size limits for compact encodings such as listpack and intset.
func valueLimits(c *config.Config) codec.Limits {
	return codec.Limits{
		HashMaxEntries:     int(c.HashMaxListpackEntries),
		HashMaxValue:       int(c.HashMaxListpackValue),
		ListMaxSize:        c.ListMaxListpackSize,
		ListCompressDepth:  c.ListCompressDepth,
		SetMaxIntset:       int(c.SetMaxIntsetEntries),
		SetMaxEntries:      int(c.SetMaxListpackEntries),
		SetMaxValue:        int(c.SetMaxListpackValue),
		ZSetMaxEntries:     int(c.ZSetMaxListpackEntries),
		ZSetMaxValue:       int(c.ZSetMaxListpackValue),
		StreamNodeMaxBytes: int(c.StreamNodeMaxBytes),
		StreamNodeEntries:  int(c.StreamNodeMaxEntries),
	}
}

var errOOMScore = errors.New("Failed to set current oom_score_adj. Check server logs.") //nolint:staticcheck // Redis's text

// applyOOMScore sets oom_score_adj for the server's current role.
func (s *Server) applyOOMScore() error {
	if err := s.oom.Set(s.cfg.OOMScoreAdj, s.cfg.OOMScoreAdjValues[bit.Of(s.isReplica())]); err != nil {
		s.log.Warn().Msg(err.Error())
		return errOOMScore
	}
	return nil
}

// commandOptions extracts the settings that commands read.
func commandOptions(c *config.Config) command.Options {
	return command.Options{
		ProtoMaxBulkLen:   c.ProtoMaxBulkLen,
		LazyUserDel:       c.LazyFreeUserDel,
		LazyUserFlush:     c.LazyFreeUserFlush,
		LazyServerDel:     c.LazyFreeServerDel,
		LazyExpire:        c.LazyFreeExpire,
		LFU:               c.MaxMemoryPolicy.LFU(),
		LRM:               c.MaxMemoryPolicy.LRM(),
		SharedIntegers:    c.MaxMemory == 0 || !c.MaxMemoryPolicy.LFU() && !c.MaxMemoryPolicy.LRU(),
		Cluster:           c.ClusterEnabled,
		NotifyOverwrites:  c.NotifyKeyspaceEvents&(command.Overwritten|command.TypeChanged) != 0,
		NotifyFields:      c.NotifyKeyspaceEvents&pubsub.FieldClasses != 0,
		StreamIdmpSeconds: c.StreamIdmpDuration,
		StreamIdmpMaxSize: c.StreamIdmpMaxSize,
		NotifyNew:         c.NotifyKeyspaceEvents&command.NewKey != 0,
		RDBCompression:    c.RDBCompression,
		ValkeyFieldTTLs:   c.ValkeyFieldTTLs,
		HLLSparseMaxBytes: int(c.HLLSparseMaxBytes),
		ReplyVersion:      c.ReplyVersion,
		Defaults:          c.Defaults,
		Limits:            valueLimits(c),
	}
}

// protocolLimits holds the limits of the parser for each kind of sender.
type protocolLimits struct {
	client, unauthenticated resp.Limits
	stream                  resp.Limits // for the master link and RDB aux fields, where receipts may exceed a client's limits
}

func newProtocolLimits(c *config.Config) (l protocolLimits) {
	l.client = resp.DefaultLimits()
	l.client.BulkMax = c.ProtoMaxBulkLen
	l.stream, l.unauthenticated = l.client, l.client
	l.stream.BulkMax, l.unauthenticated.Unauthenticated = max(c.ProtoMaxBulkLen, resp.DefaultBulkMax), true
	return l
}
