package server

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/rdb"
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

// refusalOfFormat returns why a session may not become a replica now. NOMASTERLINK makes a replica wait and
// try again; after another error it would send SYNC immediately.
func (s *Server) refusalOfFormat(c *session) error {
	key := probeKey{c.listeningAddr(), s.space.RDBVersion()}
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
	if offset := s.repl.Stream().Offset(); offset != s.formatChecked && s.repl.AnyBelow(rdb.VersionArrays) {
		s.formatChecked = offset
		s.repl.DropBelow(s.space.RDBVersion(), s.loop.Now())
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
	s.formatProbes[key] = resp.Errorf("NOMASTERLINK Checking whether this replica supports the data set: it holds %s",
		rdb.Requirement(key.version))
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
