package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// A replica is rejected while the dataset contains values that it does not support. Vedette and Valkey
// replicas announce enough to decide this. Redis does not, so the master connects to the replica's
// source IP and listening port and probes for a command introduced with those values. The probe needs
// no password, because Redis reports unknown commands before it checks authentication.

const (
	// formatProbeTimeout is how long to wait for a probe reply.
	formatProbeTimeout = 2 * time.Second
	// probeLifetime is how long a result is cached. It expires because the replica may be upgraded.
	probeLifetime = 30 * time.Second
	// exampleScanLimit is the number of keys scanned (about 1 ms) to find an example for the error
	// message.
	exampleScanLimit = 20_000
)

// probeKey is a replica's address, and the RDB version that it is probed for.
type probeKey struct {
	addr    string
	version int
}

// probeCommand returns a command introduced together with the given RDB version.
func probeCommand(version int) string {
	switch version {
	case rdb.VersionFieldTTL:
		return "HPEXPIREAT"
	case rdb.VersionIdempotence:
		return "XIDMPRECORD"
	}
	return "XNACK"
}

// newerWrites records which parts of the replication stream need more than the base RDB version. Even
// if the values have since been deleted, an older replica would skip the commands that wrote them.
type newerWrites struct {
	inIteration int                                       // highest RDB version that this iteration's writes need
	checked     replication.Offset                        // offset at the last check
	until       [rdb.VersionArrays + 1]replication.Offset // last offset that needs each RDB version
}

// neededFrom returns the RDB version required to apply the stream starting at offset.
func (w *newerWrites) neededFrom(offset int64) int {
	for version := rdb.VersionArrays; version > rdb.Version; version-- {
		if until := int64(w.until[version]); until > 0 && until >= offset {
			return version
		}
	}
	return rdb.Version
}

// syncRequest returns the PSYNC arguments to use, forcing a full sync if the replica cannot apply the
// backlog. It returns an error if the replica must be rejected for now.
func (s *Server) syncRequest(c *session, args [][]byte) ([][]byte, error) {
	if err := s.checkRDBVersion(c, s.space.RDBVersion()); err != nil {
		return nil, err
	}
	q, err := replication.ParseRequest(args)
	if err != nil || q.Failover || s.repl.Stream().Decide(q) != replication.Continues {
		return args, nil
	}
	switch err := s.checkRDBVersion(c, s.newer.neededFrom(q.Offset)); err {
	case nil, errProbing:
		return args, err
	}
	return [][]byte{args[0], []byte("?"), []byte("-1")}, nil
}

var errProbing = resp.Errorf("NOMASTERLINK Checking whether this replica supports the data set")

// checkRDBVersion returns an error unless the replica is known to support the RDB version. The
// NOMASTERLINK prefix makes the replica retry later; any other error would make it fall back to SYNC
// immediately.
func (s *Server) checkRDBVersion(c *session, version int) error {
	key := probeKey{c.listeningAddr(), version}
	if c.peer.RDBVersion() >= key.version {
		return nil
	}
	if _, ok := s.formatProbes[key]; !ok {
		s.probeFormat(key, &c.peer)
	}
	err := s.formatProbes[key]
	if err == nil {
		c.peer.MaxRDB = key.version
	}
	return err
}

// dropOutdatedReplicas disconnects replicas that may not support this iteration's writes, before the
// writes are sent. Compatible replicas reconnect, pass the probe and resync partially.
func (s *Server) dropOutdatedReplicas() {
	w, offset := &s.newer, s.repl.Stream().Offset()
	if offset == w.checked {
		return
	}
	version := max(s.space.RDBVersion(), w.inIteration)
	if w.checked, w.inIteration = offset, 0; version > rdb.Version {
		w.until[version] = offset
		s.repl.DropBelow(version, s.loop.Now())
	}
}

// listeningAddr returns the address at which to probe a replica.
func (c *session) listeningAddr() string {
	own := c.peer
	// Ignore REPLCONF ip-address, which would let a client make this server connect to any host.
	own.IP = ""
	return own.Addr(c.addr())
}

// probeFormat finds out whether a replica supports an RDB version.
func (s *Server) probeFormat(key probeKey, peer *replication.Peer) {
	if s.formatProbes == nil {
		s.formatProbes = make(map[probeKey]error)
	}
	if peer.IsValkey() {
		s.probed(key, false, "it is Valkey "+peer.Version)
		return
	}
	s.formatProbes[key] = errProbing
	s.loop.Go(func() {
		reply, err := s.sendProbe(key.addr, probeCommand(key.version))
		if err != nil {
			reply = err.Error()
		}
		s.loop.Post(func() { s.probed(key, strings.Contains(reply, "wrong number of arguments"), reply) })
	})
}

func (s *Server) probed(key probeKey, supported bool, reason string) {
	var refusal error
	if !supported {
		refusal = resp.Errorf("NOMASTERLINK This replica does not support the data set: %s %s", s.exampleOf(key.version), rdb.Requirement(key.version))
	}
	if !supported && s.space.RDBVersion() >= key.version {
		s.log.Warn().Str("replica", key.addr).Str("answer", reason).Err(s.forLog(refusal)).Msg("Replica refused")
	}
	s.formatProbes[key] = refusal
	s.loop.After(probeLifetime, func() { delete(s.formatProbes, key) })
}

// exampleOf returns the start of an error message about data that needs an RDB version. It names a key
// if a short scan finds one.
func (s *Server) exampleOf(version int) string {
	text, left := "it holds", exampleScanLimit
	for i := 0; i < s.space.Databases() && left > 0; i++ {
		s.space.DB(i).Each(func(e keyspace.Entry) bool {
			if left--; (keyspace.Value{Object: e.Object()}).RDBVersion() == version {
				text, left = fmt.Sprintf("key %.64q in database %d is", e.Key(), i), 0
			}
			return left > 0
		})
	}
	return text
}

// sendProbe sends a command without arguments and returns the text of the error reply.
func (s *Server) sendProbe(addr, name string) (string, error) {
	ctx, stop := context.WithTimeout(s.loop.Context(), formatProbeTimeout)
	defer stop()
	conn, err := client.Dial(ctx, "tcp", addr, client.Options{Dial: s.dialMaster})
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
