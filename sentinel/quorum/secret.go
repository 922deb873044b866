package quorum

import (
	"fmt"
	"slices"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// SecretLeast is the minimum length of a cluster-secret. An attacker who records an authentication
// exchange can brute-force the secret offline.
const SecretLeast = 16

// ErrShortSecret is returned for a cluster-secret shorter than SecretLeast.
var ErrShortSecret = fmt.Errorf("cluster-secret must have %d characters or more; generate one with openssl rand -hex 32", SecretLeast)

// secrets rotates the cluster-secret. Each list of keys is durable before it takes effect.
type secrets struct {
	wakeups
	local        *raftstore.Local
	keys         *peerconn.Keyring
	peers        *peers.Table
	conns        *peerconn.Transport
	certificates bool // see Config.Certificates
	log          zerolog.Logger
}

// load determines the accepted keys at startup.
func (s *secrets) load(secret string, acquainted bool) error {
	key, err := peerconn.DeriveKey(secret, s.certificates)
	if err != nil {
		return err
	}
	meta := s.local.Meta()
	stored := meta.Keys
	if stored == nil && (key == "" || acquainted || meta.Cluster != "" || len(meta.Peers) > 0) {
		stored = []string{""} // existing peers may not have a secret yet
	}
	if stored = peerconn.WithKey(stored, key); !slices.Equal(stored, meta.Keys) {
		if err := s.local.Update(func(m *raftstore.Meta) error { m.Keys = stored; return nil }); err != nil {
			return err
		}
	}
	keys, err := peerconn.ParseKeys(stored)
	if err != nil {
		return err
	}
	s.keys.Store(&keys)
	switch {
	case !keys.RequiredToJoin():
		s.log.Warn().Msg("no cluster-secret: any client that can reach this port, or publish to a master's hello channel, " +
			"can join the sentinel cluster as a voter")
	case !keys.Required():
		s.log.Info().Msg("sentinels without the cluster-secret are accepted until every member of the cluster has it")
	}
	return nil
}

// set changes this sentinel's cluster-secret; "" removes it. The previous secret stays valid
// until every member has the new one.
func (s *secrets) set(secret string) error {
	if secret != "" && len(secret) < SecretLeast {
		return ErrShortSecret
	}
	key, err := peerconn.DeriveKey(secret, s.certificates)
	if err != nil {
		return err
	}
	if !s.local.Lock() {
		return ErrStopping
	}
	defer s.local.Unlock()
	stored := s.local.Meta().Keys
	if stored == nil {
		stored = []string{""}
	}
	return s.install(peerconn.WithKey(stored, key))
}

// dropFormer ends a secret rotation, so that only the current setting is accepted.
func (s *secrets) dropFormer() error {
	if !s.local.Lock() {
		return ErrStopping
	}
	defer s.local.Unlock()
	if stored := s.local.Meta().Keys; len(stored) > 1 {
		return s.install(peerconn.WithKey(nil, stored[0]))
	}
	return nil
}

// install persists and activates the keys, and closes connections that use retired ones. The caller
// holds the store lock.
func (s *secrets) install(stored []string) error {
	keys, err := peerconn.ParseKeys(stored)
	if err != nil {
		return err
	}
	if err := s.local.Update(func(m *raftstore.Meta) error { m.Keys = stored; return nil }); err != nil {
		return err
	}
	s.peers.InstallKeys(keys)
	s.conns.CloseRetired()
	s.peers.ScheduleHandshakes()
	signal(s.changed)
	return nil
}

// finishRotation retires the previous keys once every member has the current one. Until then it logs
// the members that lack it.
func (s *secrets) finishRotation(node *raftnode.Node) error {
	if !s.peers.MayRetireKeys(node.Voters()) {
		return nil
	}
	if err := s.dropFormer(); err != nil {
		return err
	}
	s.log.Info().Msg("all members have the same cluster-secret: it is now required of every sentinel")
	return nil
}
