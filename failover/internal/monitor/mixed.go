package monitor

import "github.com/vedette-ha/vedette/internal/info"

// This file counts the sentinels of a replica set that Redis Sentinels monitor too. See "Redis Sentinels" in
// failover/DESIGN.md.

// Electorate describes the sentinels that a Redis Sentinel would ask for their votes.
type Electorate struct {
	Size  int // all of them, responsive or not, including this one
	Redis int // the Redis Sentinels among them
}

// Mixed reports whether any sentinel is a Redis Sentinel.
func (e Electorate) Mixed() bool { return e.Redis > 0 }

// Blocking returns how many sentinels must support a Raft claim, so that the others are no majority.
func (e Electorate) Blocking() int { return e.Size - e.Size/2 }

// Electorate counts the sentinels. IDs that share an address, or have lost theirs to another ID, count once.
func (rs *ReplicaSet) Electorate() Electorate {
	e := Electorate{Size: 1}
	for i, s := range rs.PeerViews {
		p := s.Peer
		if p.AtOurAddr || p.Addr.IsZero() || rs.hasPeerAt(p.Addr, i) {
			continue
		}
		e.Size++
		if p.Foreign {
			e.Redis++
		}
	}
	return e
}

// hasPeerAt reports whether one of the first n peers has the address.
func (rs *ReplicaSet) hasPeerAt(addr info.Addr, n int) bool {
	for _, s := range rs.PeerViews[:n] {
		if s.Peer.Addr == addr {
			return true
		}
	}
	return false
}

// RefusesVotes reports whether no-loss mode is requested or active. A Redis Sentinel would ignore its rules.
func (rs *ReplicaSet) RefusesVotes() bool {
	return rs.Settings().NoLoss || rs.Agreed.NoLossActive() || rs.Agreed.Voting != nil || rs.Agreed.Shard != nil
}

// SharesElections reports whether Vedette sentinels may vote for a Redis Sentinel, so that a Raft claim needs
// their support.
func (rs *ReplicaSet) SharesElections() bool { return !rs.RefusesVotes() && rs.Electorate().Mixed() }

// BlocksRedisElection reports whether this sentinel and the responsive Raft voters that satisfy ok are enough to
// keep a Redis Sentinel from being elected. It is true if none can be elected anyway.
func (rs *ReplicaSet) BlocksRedisElection(ok func(*PeerView) bool) bool {
	if !rs.SharesElections() {
		return true
	}
	count := 1
	for _, s := range rs.PeerViews {
		if s.Peer.Voter && !s.SDown.Down && ok(s) {
			count++
		}
	}
	return count >= rs.Electorate().Blocking()
}

// SurvivedMaster reports whether the peer has been heard since the master went down, so that it did not fail with
// the master's host.
func (rs *ReplicaSet) SurvivedMaster(s *PeerView) bool {
	_, reportsDown := rs.ReportsDown(s, rs.Now())
	return reportsDown || (s.Peer.EverReplied && s.Peer.LastValid.After(rs.Master.SDown.Since))
}

// KnowsNoNewerMaster reports whether a recent hello message of the peer had no higher config epoch than ours.
func (rs *ReplicaSet) KnowsNoNewerMaster(s *PeerView) bool {
	recent := !s.announcedAt.IsZero() && rs.Now().Sub(s.announcedAt) < 2*rs.Timers().PublishPeriod
	return recent && s.announcedEpoch <= rs.Agreed.ConfigEpoch
}

// RecordConfigEpoch records the config epoch in a peer's hello message.
func (w *Watch) RecordConfigEpoch(id string, epoch uint64) {
	if s := w.PeerView(id); s != nil {
		s.announcedEpoch, s.announcedAt = epoch, w.Now()
	}
}
