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

// A replica is refused while the data set holds values that it cannot hold. Vedette and Valkey replicas
// announce enough to decide that. Redis does not, so it is probed, at the address that it connects from
// and the port where it listens, for a command that came with those values. The probe needs no password:
// an unknown command is refused before a login is demanded.

const (
	// formatProbeTimeout is how long a replica has for its reply.
	formatProbeTimeout = 2 * time.Second
	// probeLifetime is how long a result is valid: the replica may be upgraded.
	probeLifetime = 30 * time.Second
	// exampleSearch is how many keys are inspected to name one in a refusal, about a millisecond.
	exampleSearch = 20_000
)

// probeKey is a replica's address, and the RDB version that it is probed for.
type probeKey struct {
	addr    string
	version int
}

// probeCommand returns a command that came with an RDB version.
func probeCommand(version int) string {
	switch version {
	case rdb.VersionFieldTTL:
		return "HPEXPIREAT"
	case rdb.VersionIdempotence:
		return "XIDMPRECORD"
	}
	return "XNACK"
}

// newerWrites records where the replication stream has needed more than the base RDB version. The values may be
// gone by now, but an older replica would still skip the commands that wrote them.
type newerWrites struct {
	inTurn  int                                       // the highest version that the dataset has needed during this turn
	checked replication.Offset                        // the end of the last turn that wrote
	until   [rdb.VersionArrays + 1]replication.Offset // by version
}

// neededFrom returns the RDB version that the stream needs from an offset on.
func (w *newerWrites) neededFrom(offset int64) int {
	for version := rdb.VersionArrays; version > rdb.Version; version-- {
		if until := int64(w.until[version]); until > 0 && until >= offset {
			return version
		}
	}
	return rdb.Version
}

// syncRequest returns the arguments of a replica's PSYNC, changed to a full synchronization if it cannot execute
// the backlog, or why it may not become a replica now.
func (s *Server) syncRequest(c *session, args [][]byte) ([][]byte, error) {
	if err := s.refusalOfFormat(c, s.space.RDBVersion()); err != nil {
		return nil, err
	}
	q, err := replication.ParseRequest(args)
	if err != nil || q.Failover || s.repl.Stream().Decide(q) != replication.Continues {
		return args, nil
	}
	switch err := s.refusalOfFormat(c, s.newer.neededFrom(q.Offset)); err {
	case nil, errProbing:
		return args, err
	}
	return [][]byte{args[0], []byte("?"), []byte("-1")}, nil
}

var errProbing = resp.Errorf("NOMASTERLINK Checking whether this replica supports the data set")

// refusalOfFormat returns why a session cannot receive data of an RDB version now. NOMASTERLINK makes a replica wait
// and try again; after another error it would send SYNC immediately.
func (s *Server) refusalOfFormat(c *session, version int) error {
	key := probeKey{c.listeningAddr(), version}
	if c.peer.RDBVersion() >= key.version {
		return nil
	}
	if _, there := s.formatProbes[key]; !there {
		s.probeFormat(key, &c.peer)
	}
	err := s.formatProbes[key]
	if err == nil {
		c.peer.MaxRDB = key.version
	}
	return err
}

// dropOutdatedReplicas disconnects the replicas that may be unable to hold what this turn has written, before
// they get it. Those that can pass the probe and continue.
func (s *Server) dropOutdatedReplicas() {
	w, offset := &s.newer, s.repl.Stream().Offset()
	if offset == w.checked {
		return
	}
	version := max(s.space.RDBVersion(), w.inTurn)
	if w.checked, w.inTurn = offset, 0; version > rdb.Version {
		w.until[version] = offset
		s.repl.DropBelow(version, s.loop.Now())
	}
}

// listeningAddr returns where a replica can be asked.
func (c *session) listeningAddr() string {
	own := c.peer
	own.IP = "" // or a client could choose with REPLCONF ip-address whom we connect to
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
		reply, err := s.askCommand(key.addr, probeCommand(key.version))
		if err != nil {
			reply = err.Error()
		}
		s.loop.Post(func() { s.probed(key, strings.Contains(reply, "wrong number of arguments"), reply) })
	})
}

func (s *Server) probed(key probeKey, supported bool, why string) {
	var refusal error
	if !supported {
		refusal = resp.Errorf("NOMASTERLINK This replica does not support the data set: %s %s", s.exampleOf(key.version), rdb.Requirement(key.version))
	}
	if !supported && s.space.RDBVersion() >= key.version {
		s.log.Warn().Str("replica", key.addr).Str("answer", why).Err(s.forLog(refusal)).Msg("Replica refused")
	}
	s.formatProbes[key] = refusal
	s.loop.After(probeLifetime, func() { delete(s.formatProbes, key) })
}

// exampleOf begins a sentence about a key that needs an RDB version. It names one if it finds one quickly.
func (s *Server) exampleOf(version int) string {
	text, left := "it holds", exampleSearch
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

// askCommand sends a command without arguments and returns the error it gets.
func (s *Server) askCommand(addr, name string) (string, error) {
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
