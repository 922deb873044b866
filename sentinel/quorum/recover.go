package quorum

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Recovery restores a sentinel whose cluster has permanently lost its majority and cannot commit. It
// operates on the Raft store of a stopped sentinel.
type Recovery struct {
	stores *raftstore.Store
	meta   *raftstore.Meta
	random io.Reader
	local  *failover.Agreed // local state after leaving the cluster

	MyID    string
	Cluster string             // ID of the lost cluster; "" if the sentinel is in none
	Members []string           // myids of the cluster's members, including this sentinel
	Agreed  *failover.Agreed   // last known state, including possibly uncommitted entries
	Dropped []failover.Attempt // in-progress failovers that are abandoned
}

// OpenRecovery opens the Raft store of the sentinel with the given dir and port. The caller must Close
// it.
func OpenRecovery(dir string, port int) (*Recovery, error) {
	st, err := raftstore.OpenIntact(dir, port)
	if err != nil {
		return nil, err
	}
	r, err := newRecovery(st)
	if err != nil {
		return nil, errors.Join(err, st.Close())
	}
	return r, nil
}

func newRecovery(st *raftstore.Store) (*Recovery, error) { return readRecovery(st, rand.Reader) }

func readRecovery(st *raftstore.Store, random io.Reader) (*Recovery, error) {
	meta, err := st.ReadMeta()
	if err != nil {
		return nil, err
	}
	if meta == nil {
		return nil, errors.New("the store is empty: no sentinel has run with this dir and port")
	}
	r := &Recovery{stores: st, meta: meta, random: random, MyID: meta.MyID, Cluster: meta.Cluster}
	if meta.Cluster == "" {
		return r, nil
	}
	replayed, err := st.ReplayLog()
	if err != nil {
		return nil, err
	}
	for _, m := range replayed.Servers {
		r.Members = append(r.Members, peers.MyIDOf(string(m.ID)))
	}
	slices.Sort(r.Members)
	r.Agreed = latestState(replayed.Agreed, meta)
	r.dropClaims()
	return r, nil
}

// dropClaims abandons the failovers that were in progress.
func (r *Recovery) dropClaims() {
	for i := range r.Agreed.Masters {
		if c := r.Agreed.Masters[i].Claim; c != nil {
			r.Dropped = append(r.Dropped, *c)
			r.Agreed.Masters[i].Claim = nil
		}
	}
}

// latestState returns the state replayed from the Raft log or, if this sentinel never finished joining,
// its saved local state.
func latestState(log *failover.Agreed, meta *raftstore.Meta) *failover.Agreed {
	if log.Formed() && meta.Merged {
		return log
	}
	if a, err := failover.ReadSnapshot(meta.Local); len(meta.Local) > 0 && err == nil {
		return a
	}
	return log
}

// Close releases the store.
func (r *Recovery) Close() error { return r.stores.Close() }

// Forget removes the sentinel from its cluster but keeps its masters, settings, replicas and epochs. It
// then bootstraps a new cluster as usual, once a quorum of sentinels is available. If alone is set, it
// starts as a single-member cluster that others join; use that on only one sentinel.
func (r *Recovery) Forget(alone bool) error {
	if r.Cluster == "" {
		return errors.New("this sentinel belongs to no cluster: there is nothing to recover from")
	}
	return r.depart(departure{alone: alone, lost: []string{r.Cluster}})
}

// departure holds the options for leaving a cluster.
type departure struct {
	alone  bool              // continue as the only member of a new cluster
	reason membership.Reason // set if package membership decided to leave
	lost   []string          // the clusters that an operator has declared lost
	peers  map[string]string // peer addresses to retain
}

// epochGap is added to the epoch when a new cluster replaces a lost one. The new cluster's failovers
// then outrank any that the old one committed, or may still commit, without this sentinel.
const epochGap = 1000

// depart resets the store, either to no cluster or to a new single-member cluster.
func (r *Recovery) depart(d departure) error {
	incarnation, err1 := randomHex(r.random, 8)
	cluster, err2 := randomHex(r.random, 20)
	key, err3 := randomHex(r.random, 32)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	// Save the metadata first, so that the next start finishes the cleanup after a crash.
	m := *r.meta
	m.Supersedes = raftstore.AppendSuperseded(m.Superseded(), d.lost...)
	r.local = r.Agreed.Detach(d.reason == membership.Diverged || d.reason == membership.Outranked)
	if len(d.lost) > 0 || d.reason == membership.Stranded && m.Merged {
		r.local.Epoch += epochGap
	}
	local, err := r.local.Snapshot()
	if err != nil {
		return fmt.Errorf("encode the state: %w", err)
	}
	m.Cluster, m.Key, m.Founder, m.Joined, m.Need, m.Ready, m.Merged = "", nil, "", false, 0, false, false
	m.Promise, m.Incarnation, m.Local, m.Peers = membership.Promise{}, "", local, d.peers
	if err := r.stores.SaveMeta(&m); err != nil {
		return err
	}
	if err := r.stores.ClearRaftState(); err != nil {
		return err
	}
	next := m
	if next.Incarnation = incarnation; d.alone {
		next.Cluster, next.Key, next.Founder, next.Need, next.Ready = cluster, []byte(key), m.MyID, 1, true
	}
	if err := r.stores.SaveMeta(&next); err != nil {
		return err
	}
	r.meta = &next
	return nil
}
