package failover

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// While Redis Sentinels monitor a master too, either kind may have to fail it over. Each Vedette sentinel
// therefore has one vote, which it gives to a Redis Sentinel or to a Raft claim, and both need a majority of all
// sentinels. See "Redis Sentinels" in DESIGN.md, and the model in internal/model/mixed.

// RaftCandidate is the candidate in a vote for a Raft claim, whichever sentinel leads that failover.
const RaftCandidate = "raft"

// Vote is a sentinel's last vote in an election for one master. The caller must persist it before it replies.
type Vote struct {
	Candidate   string    `json:"candidate"` // a Redis Sentinel's ID, or RaftCandidate
	Epoch       uint64    `json:"epoch"`
	ConfigEpoch uint64    `json:"config_epoch"`          // of the master that is to be replaced
	RedisEpoch  uint64    `json:"redis_epoch,omitempty"` // of the last vote for a Redis Sentinel
	At          time.Time `json:"at"`                    // wall clock time
}

// Events and actions of elections with Redis Sentinels.
type (
	// SavedVotes restores the persisted votes, by master name, before the first [VoteRequest]. Epoch is the current
	// epoch in sentinel.conf. A Redis Sentinel that ran with that file may have voted in any epoch up to it.
	SavedVotes struct {
		At    time.Time
		Votes map[string]Vote
		Epoch uint64
	}
	// VoteRequest is SENTINEL IS-MASTER-DOWN-BY-ADDR with a candidate. [Machine.Vote] returns the result.
	VoteRequest struct {
		At        time.Time
		Addr      Addr
		Epoch     uint64
		Candidate string
	}
	// AskSupport asks the sentinel To, which may be this one, to vote for RaftCandidate. The result is a
	// SupportReply with the same Sent.
	AskSupport struct {
		To     string
		Master string
		Addr   Addr
		Epoch  uint64
		Sent   time.Time
	}
	// SupportReply is a sentinel's persisted vote. Candidate is "*" if it runs a version that never votes.
	SupportReply struct {
		At        time.Time
		Sent      time.Time
		From      string
		Master    string
		Candidate string
		Epoch     uint64
	}
)

func (e SavedVotes) when() time.Time   { return e.At }
func (e VoteRequest) when() time.Time  { return e.At }
func (e SupportReply) when() time.Time { return e.At }
func (AskSupport) isAction()           {}

// ballot is this sentinel's part in the elections for one master.
type ballot struct {
	vote       Vote
	bindsUntil time.Time // when the failover that it voted for has timed out
	usedEpoch  uint64    // see SavedVotes.Epoch
}

func (m *Machine) restoreVotes(ev SavedVotes) {
	for _, w := range m.watches {
		w.ballot.usedEpoch = ev.Epoch
		if vote, ok := ev.Votes[w.Name]; ok {
			w.recordVote(vote, max(0, m.wall(m.now()).Sub(vote.At)))
		}
	}
}

func (w *watch) recordVote(vote Vote, age time.Duration) {
	election, timeout := w.Timers().ElectionTimeout, w.Settings().FailoverTimeout
	binds := election + 2*timeout // a Redis Sentinel may need the timeout to send the promotion, and again to see it
	if vote.Candidate == RaftCandidate {
		binds = max(timeout, 2*supportLifetime) // the failover leader has to keep asking
	}
	w.ballot.vote, w.ballot.bindsUntil = vote, w.Now().Add(binds-age)
}

// Vote returns the name of the master at addr, and this sentinel's last vote in an election for it. The name is
// empty if there is no vote, or if epoch has already been superseded by that of a failover.
func (m *Machine) Vote(addr Addr, epoch uint64) (name string, vote Vote) {
	if w := m.watchAt(addr); w != nil && w.ballot.vote.Epoch > 0 && epoch > w.Agreed.ConfigEpoch {
		return w.Name, w.ballot.vote
	}
	return "", Vote{}
}

// VotedEpoch returns the highest epoch in which this sentinel has voted.
func (m *Machine) VotedEpoch() (epoch uint64) {
	for _, w := range m.watches {
		epoch = max(epoch, w.ballot.vote.Epoch)
	}
	return epoch
}

func (m *Machine) watchAt(addr Addr) *watch {
	for _, w := range m.watches {
		if m.names.SameAddr(w.Agreed.Addr, addr) {
			return w
		}
	}
	return nil
}

func (m *Machine) voteRequest(ev VoteRequest) {
	w := m.watchAt(ev.Addr)
	if w == nil || ev.Epoch <= w.Agreed.ConfigEpoch {
		return
	}
	vote := Vote{Candidate: ev.Candidate, Epoch: ev.Epoch, ConfigEpoch: w.Agreed.ConfigEpoch, RedisEpoch: w.ballot.vote.RedisEpoch, At: m.wall(m.now())}
	switch {
	case ev.Candidate == RaftCandidate && w.maySupportClaim(ev.Epoch):
		w.recordVote(vote, 0)
	case ev.Candidate != RaftCandidate && w.mayVoteFor(ev.Candidate, ev.Epoch):
		vote.RedisEpoch = ev.Epoch
		w.recordVote(vote, 0)
		w.Publish(Warning, "+vote-for-leader", ev.Candidate+" "+strconv.FormatUint(ev.Epoch, 10))
		m.dirty = true
	}
}

func (w *watch) maySupportClaim(epoch uint64) bool {
	last := &w.ballot.vote
	return epoch >= last.Epoch && epoch > last.RedisEpoch && !w.boundToRedis()
}

func (w *watch) mayVoteFor(candidate string, epoch uint64) bool {
	s, last := w.PeerView(candidate), &w.ballot.vote
	if s == nil || !s.Peer.Foreign || w.RefusesVotes() || w.ObserveOnly() {
		return false
	}
	if reason, _ := w.m.suppression(w); reason != "" || w.raftFailsOver() || w.boundToRaft() {
		return false
	}
	// An aborted claim leaves its epoch unused.
	unused := epoch > last.Epoch || (epoch == last.Epoch && w.supportedClaimEnded())
	return unused && epoch > w.ballot.usedEpoch
}

// raftFailsOver reports whether the Vedette sentinels could fail over by themselves. They take precedence,
// because they apply more checks.
func (w *watch) raftFailsOver() bool {
	return w.m.state.Formed() && !w.m.quorumLost(w.Now()) && w.OutnumbersForeign()
}

// bound reports whether the failover that this sentinel last voted for has neither replaced the master nor timed out.
func (w *watch) bound() bool {
	b := &w.ballot
	if w.Agreed.ConfigEpoch > b.vote.ConfigEpoch || !w.Now().Before(b.bindsUntil) {
		return false
	}
	w.WakeAt(b.bindsUntil)
	return true
}

func (w *watch) boundToRedis() bool { return w.ballot.vote.Candidate != RaftCandidate && w.bound() }

func (w *watch) boundToRaft() bool {
	return w.ballot.vote.Candidate == RaftCandidate && w.bound() && !w.supportedClaimEnded()
}

// supportedClaimEnded reports whether the last vote was for a Raft claim that the Raft log shows to be over.
func (w *watch) supportedClaimEnded() bool {
	log, vote := w.m.log, &w.ballot.vote
	master := log.Master(w.Name)
	if vote.Candidate != RaftCandidate || master == nil || log.Epoch < vote.Epoch {
		return false
	}
	return master.Claim == nil || master.Claim.Epoch > vote.Epoch
}

// helpedElect reports whether a Redis Sentinel may have needed this sentinel's vote for the failover with the given
// config epoch. Its result is then adopted even if the Vedette sentinels have regained their majority.
func (w *watch) helpedElect(configEpoch uint64) bool {
	return configEpoch <= w.ballot.vote.RedisEpoch && !w.RefusesVotes()
}

// mayClaim reports whether a Raft claim can expect enough support. One that fails would keep its supporters from
// voting in the election that the Redis Sentinels hold at the same time.
func (w *watch) mayClaim() bool {
	if w.boundToRedis() {
		return false
	}
	if !w.BlocksRedisElection(w.SurvivedMaster) {
		w.WakeAt(w.Now().Add(supportRetry))
		return false
	}
	return true
}

// mayRepair reports whether no Redis Sentinel can have replaced the master without this sentinel's knowledge.
func (w *watch) mayRepair() bool {
	return !w.boundToRedis() && w.BlocksRedisElection(w.KnowsNoNewerMaster)
}

const (
	supportLifetime = 3 * time.Second        // how long a vote for a Raft claim counts, from when it was requested
	supportRetry    = 250 * time.Millisecond // interval of the requests while support is missing
	supportTimeout  = 3 * time.Second        // how long a claim may lack support before it is aborted
)

// support holds the votes for the Raft claim that this sentinel leads.
type support struct {
	epoch        uint64
	expires      map[string]time.Time // by sentinel ID
	askedAt      time.Time
	missingSince time.Time // zero while there is enough
}

// Supported reports whether enough sentinels have recently voted for the running claim, and asks them again when
// that is due. If not, giveUp is when to abort the claim.
func (w *watch) Supported() (ok bool, giveUp time.Time) {
	if !w.SharesElections() {
		return true, time.Time{}
	}
	s, epoch := &w.support, w.Claim().Epoch
	if s.epoch != epoch {
		*s = support{epoch: epoch, expires: map[string]time.Time{}}
	}
	count := 0
	for _, expires := range s.expires {
		if w.Now().Before(expires) {
			count++
		}
	}
	if count >= w.Electorate().Blocking() {
		s.missingSince = time.Time{}
		w.askForSupport(supportLifetime / 3)
		return true, time.Time{}
	}
	if s.missingSince.IsZero() {
		s.missingSince = w.Now()
	}
	w.askForSupport(supportRetry)
	return false, s.missingSince.Add(supportTimeout + w.m.quorum.Slack)
}

func (w *watch) askForSupport(interval time.Duration) {
	s := &w.support
	if !w.Now().Before(s.askedAt.Add(interval)) {
		s.askedAt = w.Now()
		ask := AskSupport{To: w.m.id, Master: w.Name, Addr: w.Agreed.Addr, Epoch: s.epoch, Sent: w.Now()}
		w.m.emit(ask)
		for _, view := range w.PeerViews {
			if p := view.Peer; p.Voter && p.Up {
				ask.To = p.ID
				w.m.emit(ask)
			}
		}
	}
	w.WakeAt(s.askedAt.Add(interval))
}

func (m *Machine) supportReply(ev SupportReply) {
	w := m.watch(ev.Master)
	if w == nil || w.support.expires == nil {
		return
	}
	granted := ev.Candidate == RaftCandidate && ev.Epoch == w.support.epoch
	neverVotes := ev.Candidate == "*" && m.quorum.Mixed
	s := &w.support
	switch {
	case granted || neverVotes:
		s.expires[ev.From] = clock.Later(s.expires[ev.From], ev.Sent.Add(supportLifetime+m.quorum.Slack))
		m.reconcile(w)
	case ev.Epoch > max(m.state.Epoch, m.epochProposed): // the next claim needs a higher epoch
		m.epochProposed = ev.Epoch
		m.emit(Propose{Command: m.command(NewEpoch{Epoch: ev.Epoch})})
	}
}
