package raftstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// storeKey is where the stable store keeps the [Meta].
const storeKey = "vedette-meta"

// Meta is a sentinel's local, unreplicated metadata, stored next to the Raft term and vote. Every
// change is persisted atomically before it takes effect.
type Meta struct {
	Version     int    `json:"version"`
	MyID        string `json:"myid"`
	Incarnation string `json:"incarnation"` // random; generated when the store is created
	Cluster     string `json:"cluster,omitempty"`
	Key         []byte `json:"key,omitempty"` // cluster key, which authenticates members of Cluster
	// Keys lists the accepted cluster-secret keys, the configured one first. It is nil without a
	// secret.
	Keys    []string `json:"keys,omitempty"`
	Founder string   `json:"founder,omitempty"` // myid of the sentinel that bootstrapped Cluster
	// Joined is true if this sentinel entered Cluster through a peer's JOIN request, rather than by
	// bootstrapping it.
	Joined bool `json:"joined,omitempty"`
	Need   int  `json:"need,omitempty"`  // voters required to complete the bootstrap
	Ready  bool `json:"ready,omitempty"` // Cluster has reached Need voters at least once
	// Merged is true once the state that this sentinel kept before it joined Cluster has been merged
	// into the Raft log.
	Merged bool `json:"merged,omitempty"`
	// Supersedes lists the clusters that an operator has declared lost, newest last.
	Supersedes []string `json:"supersedes,omitempty"`

	Promise membership.Promise `json:"promise,omitzero"`
	// Round counts how many times this sentinel has been a candidate to bootstrap a cluster.
	Round uint64 `json:"round,omitempty"`

	// Local is a member's saved copy of the replicated state, or the local state of a sentinel that is
	// in no cluster yet.
	Local json.RawMessage `json:"local,omitempty"`
	// LastRead holds the sentinel.conf directives as last read or written. While a rewrite is pending
	// or has failed, ReadBefore holds the file's previous directives.
	LastRead   [][]string `json:"lastRead,omitempty"`
	ReadBefore [][]string `json:"readBefore,omitempty"`
	// Template holds the directives of the last operator-supplied sentinel.conf, as it was before any
	// sentinel rewrote it.
	Template [][]string `json:"template,omitempty"`
	// Peers maps myid to the last known address, so that peers can be found even if all data nodes are
	// down and sentinel.conf lists none.
	Peers map[string]string `json:"peers,omitempty"`
	// RedisSentinels is like Peers for Redis and Valkey Sentinels.
	RedisSentinels map[string]string `json:"redisSentinels,omitempty"`
	// Votes holds the last vote in an election with Redis Sentinels, by master name.
	Votes map[string]failover.Vote `json:"votes,omitempty"`
}

// ServerID returns the Raft server ID. A sentinel that loses its store gets a new ID, so it can never
// vote twice in a term.
func (m *Meta) ServerID() string { return m.MyID + "-" + m.Incarnation }

// Superseded returns the IDs of the clusters that an operator has declared lost. It omits the current
// cluster, which older versions may have stored in that list.
func (m *Meta) Superseded() []string {
	return slices.DeleteFunc(slices.Clone(m.Supersedes), func(id string) bool { return id == m.Cluster })
}

// BootstrappedHere reports whether Cluster was bootstrapped from this store. Founder alone is not
// enough: a founder that lost its store rejoins with the same myid and must not bootstrap again.
func (m *Meta) BootstrappedHere() bool { return m.Founder == m.MyID && !m.Joined }

// MaxSuperseded limits the number of superseded cluster IDs that a sentinel remembers.
const MaxSuperseded = 16

// AppendSuperseded appends cluster IDs without duplicates and keeps the newest MaxSuperseded.
func AppendSuperseded(old []string, more ...string) []string {
	all := slices.Clone(old)
	for _, c := range more {
		if c != "" && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all[max(0, len(all)-MaxSuperseded):]
}

// ReadMeta returns what SaveMeta last stored, or nil for a new store.
func (s *Store) ReadMeta() (*Meta, error) { return readStoreMeta(s.Stable) }

func readStoreMeta(stable raft.StableStore) (*Meta, error) {
	b, err := stable.Get([]byte(storeKey))
	if err != nil && err.Error() != raftboltdb.ErrKeyNotFound.Error() { // an InmemStore's error has the same text
		return nil, fmt.Errorf("read the sentinel's store: %w", err)
	}
	return decodeStoreMeta(b)
}

// decodeStoreMeta returns nil if b is empty.
func decodeStoreMeta(b []byte) (*Meta, error) {
	if len(b) == 0 {
		return nil, nil
	}
	var m Meta
	err := json.Unmarshal(b, &m)
	switch {
	case !validMetaChecksum(b):
		return nil, fmt.Errorf("%w: %s has a wrong checksum", ErrCorrupt, storeKey)
	case m.Version > Version: // checked before err: a newer version may change field types
		return nil, fmt.Errorf("the sentinel's store has version %d, this binary supports %d", m.Version, Version)
	case err != nil || m.Version != Version:
		return nil, fmt.Errorf("%w: %s is invalid", ErrCorrupt, storeKey)
	}
	return &m, nil
}

// Version is incremented when older binaries can no longer read the store.
const Version = 1

// SaveMeta returns once m is durable.
func (s *Store) SaveMeta(m *Meta) error {
	b, err := json.Marshal(m)
	if err != nil {
		panic("raftstore: cannot encode the Raft store metadata: " + err.Error())
	}
	if err := s.Writes.writeOnce(func() error { return s.Stable.Set([]byte(storeKey), addMetaChecksum(b)) }); err != nil {
		return fmt.Errorf("%w: %w", ErrUnwritable, err)
	}
	return nil
}

// ErrUnwritable means that a metadata write failed and had no effect.
var ErrUnwritable = errors.New("write the sentinel's store")
