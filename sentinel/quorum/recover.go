package quorum

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// Recovery is the way back for a sentinel whose cluster has lost the majority of its
// members for good, so that nothing can be decided any more. It works on the store of a
// sentinel that does not run.
type Recovery struct {
	stores *Store
	meta   *storeMeta
	random io.Reader
	local  *failover.Agreed // what it knows without a cluster, after its departure

	MyID    string
	Cluster string             // the cluster that is lost; empty: it belongs to none
	Members []string           // myids of its members, this one included
	Agreed  *failover.Agreed   // what it knew, including what may not have been committed
	Dropped []failover.Attempt // failovers that were running and are given up
}

// OpenRecovery reads the store a sentinel has in dir for its port. The caller must
// Close it.
func OpenRecovery(dir string, port int) (*Recovery, error) {
	st, err := openIntactStore(dir, port)
	if err != nil {
		return nil, err
	}
	r, err := newRecovery(st)
	if err != nil {
		return nil, errors.Join(err, st.close())
	}
	return r, nil
}

func newRecovery(st *Store) (*Recovery, error) { return readRecovery(st, rand.Reader) }

func readRecovery(st *Store, random io.Reader) (*Recovery, error) {
	meta, err := st.readMeta()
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
	left, err := st.survive()
	if err != nil {
		return nil, err
	}
	for _, m := range left.members {
		r.Members = append(r.Members, myIDOf(m.ID))
	}
	slices.Sort(r.Members)
	r.Agreed = newestOf(left.agreed, meta)
	r.dropClaims()
	return r, nil
}

// dropClaims gives up the failovers that were running.
func (r *Recovery) dropClaims() {
	for i := range r.Agreed.Masters {
		if c := r.Agreed.Masters[i].Claim; c != nil {
			r.Dropped = append(r.Dropped, *c)
			r.Agreed.Masters[i].Claim = nil
		}
	}
}

// newestOf is the state of the log or, if that was never complete here, the copy this
// sentinel kept for a start without the others.
func newestOf(log *failover.Agreed, meta *storeMeta) *failover.Agreed {
	if log.Formed() && meta.Merged {
		return log
	}
	if a, err := failover.ReadSnapshot(meta.Local); len(meta.Local) > 0 && err == nil {
		return a
	}
	return log
}

// Close releases the store.
func (r *Recovery) Close() error { return r.stores.close() }

// Forget makes the sentinel one that belongs to no cluster but keeps what it knew:
// masters, settings, replicas and epochs. With others it will form a new cluster by the
// usual rule: as many as the quorum must meet. If alone is set it will form one by
// itself at its next start, and others join it; then do that on one sentinel
// only.
func (r *Recovery) Forget(alone bool) error {
	if r.Cluster == "" {
		return errors.New("this sentinel belongs to no cluster: there is nothing to recover from")
	}
	return r.depart(departure{alone: alone, lost: []string{r.Cluster}})
}

// departure is how a sentinel leaves its cluster.
type departure struct {
	alone bool              // it goes on as the only member of a new one
	why   membership.Reason // if it leaves by a rule
	lost  []string          // the clusters that an operator has declared lost
	peers map[string]string // addresses of those it keeps in mind
}

// epochGap is left between the epochs of a cluster and of one that stands in for it: what
// the old one may have decided without us, or decides yet, is older than what the new one
// does.
const epochGap = 1000

// lineageMax bounds the clusters a sentinel remembers to have left.
const lineageMax = 16

// depart makes the store one of a sentinel that belongs to no cluster, or to one of its own.
func (r *Recovery) depart(d departure) error {
	incarnation, err1 := randomHex(r.random, 8)
	cluster, err2 := randomHex(r.random, 20)
	key, err3 := randomHex(r.random, 32)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	// A crash half-way leaves a meta that says the rest must be forgotten.
	m := *r.meta
	m.Supersedes = lineage(m.superseded(), d.lost...)
	r.local = r.Agreed.Detach(d.why == membership.Diverged || d.why == membership.Outranked)
	if len(d.lost) > 0 || d.why == membership.Stranded && m.Merged {
		r.local.Epoch += epochGap
	}
	local, err := r.local.Snapshot()
	if err != nil {
		return fmt.Errorf("encode the state: %w", err)
	}
	m.Cluster, m.Key, m.Founder, m.Joined, m.Need, m.Ready, m.Merged = "", nil, "", false, 0, false, false
	m.Promise, m.Incarnation, m.Local, m.Peers = membership.Promise{}, "", local, d.peers
	if err := r.stores.saveMeta(&m); err != nil {
		return err
	}
	if err := r.stores.forget(); err != nil {
		return err
	}
	next := m
	if next.Incarnation = incarnation; d.alone {
		next.Cluster, next.Key, next.Founder, next.Need, next.Ready = cluster, []byte(key), m.MyID, 1, true
	}
	if err := r.stores.saveMeta(&next); err != nil {
		return err
	}
	r.meta = &next
	return nil
}

// lineage adds clusters to those superseded before.
func lineage(old []string, more ...string) []string {
	all := slices.Clone(old)
	for _, c := range more {
		if c != "" && !slices.Contains(all, c) {
			all = append(all, c)
		}
	}
	return all[max(0, len(all)-lineageMax):]
}
