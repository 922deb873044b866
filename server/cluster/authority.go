package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// authority is who decides which node leads a shard: the votes of the masters, as in Redis, or the
// log of a set of sentinels. Changes from one to the other have numbers: odd ones to a log, even
// ones to votes. A node refuses what belongs to another change than the last one it accepted, so
// orders may come late, or twice.
//
// An epoch says in which change it was given, and by whom: the log gives every 65536th, and leaves
// those in between to nodes that obey nobody. So all claims of a change win against older ones.
type authority struct {
	log    string // the id of the sentinels that this node obeys; empty: votes decide
	change uint64 // the number of the last change that it accepted; 0: there was none

	// Whom the log has named leads only while a sentinel says so: another one may have been named.
	confirmed time.Time // when the newest question was asked that a sentinel answered; zero: none
	rival     uint64    // the epoch of the newest claim of another master to our slots; 0: none
	contested wire.Slots
	doubted   time.Time // when it was heard

	// asked is the epoch in which this node asked the log to decide on a move of slots; 0: it waits for
	// no such word. After a restart it knows nothing of the move, and leads in a newer epoch only: by
	// then the log has decided.
	asked     uint64
	restarted bool // since then
}

const (
	givenEpochs  = 1 << 16 // from one epoch that the log gives to the next
	changeEpochs = 1 << 40 // from one change to the next
	maxChange    = maxEpoch/changeEpochs - 2
)

// ofLog reports whether an epoch belongs to a time in which a log decides.
func ofLog(epoch uint64) bool { return epoch/changeEpochs%2 == 1 }

// VotesDecide tells whether this node may take part in elections and give itself epochs. It may not
// while it obeys a log, nor when it has heard of an epoch that a log gave: then it is yet to be told.
func (s *State) VotesDecide() bool {
	return s.authority.log == "" && (!ofLog(s.currentEpoch) || failpoint.Made(failpoint.CountOn))
}

// Led is the error for commands that only make sense while votes decide; nil if they do.
func (s *State) Led() error {
	if s.VotesDecide() {
		return nil
	}
	return errors.New("Sentinels lead this cluster. SENTINEL FAILOVER changes a master, and SENTINEL REMOVE gives the cluster back to its nodes")
}

// Authority returns whom this node obeys, empty if nobody, and the last change that it accepted.
func (s *State) Authority() (log string, change uint64) { return s.authority.log, s.authority.change }

// named reports whether the log has given this node, or its master, its slots: it has decided.
func (s *State) named() bool {
	return s.authority.log != "" && s.self.leader().ConfigEpoch/changeEpochs == s.authority.change
}

// mayAnswer reports whether nobody else can lead our shard by the word of the log.
func (s *State) mayAnswer() bool {
	a := &s.authority
	switch {
	case a.log == "" || !s.self.IsMaster():
		return true
	case a.rival > s.self.ConfigEpoch:
		return false
	case !s.named():
		return true // as before: all masters have to promise before anybody is named
	case a.confirmed.IsZero(), s.MustRenew():
		return false
	}
	return s.since(a.confirmed) <= s.trust() || s.followed()
}

// leastTrust is longer than it takes until sentinels look at a master again, and again.
const leastTrust = 3 * time.Second

// trust is how long the word of a sentinel counts, from the question on.
func (s *State) trust() time.Duration { return max(s.conf.NodeTimeout, leastTrust) }

// Question returns what [State.LeadBy] wants back as asked. Of a master that was confirmed a moment ago
// nobody need answer it.
func (s *State) Question() (asked time.Time, wanted bool) {
	a := &s.authority
	return s.now, !s.self.IsMaster() || !s.named() || a.asked != 0 || a.rival > s.self.ConfigEpoch || s.since(a.confirmed) > s.trust()/3
}

// followed reports whether all our replicas have said lately that they are: the sentinels promote
// one of them, or nobody.
func (s *State) followed() bool {
	for _, r := range s.Replicas(s.self) {
		if s.since(r.followedAt) > s.trust() {
			return false
		}
	}
	return true
}

// doubt stops the service until a sentinel answers a question that was asked since, or the log has us follow the rival, or
// give it the slots that it claims. The keys stay.
func (s *State) doubt(rival uint64, claims *wire.Slots) {
	if rival > s.authority.rival {
		s.authority.rival, s.authority.contested, s.authority.doubted, s.standing.due = rival, *claims, s.now, true
		s.logf("Another master has a newer claim to slots of this node, which waits for the word of a sentinel")
	}
}

// text is the authority in nodes.conf, in one word: Redis reads pairs there, and skips unknown ones.
func (a *authority) text() string {
	log := a.log
	if log == "" {
		log = "-"
	}
	return log + ":" + strconv.FormatUint(a.change, 10)
}

func parseAuthority(text string) (a authority, err error) {
	log, change, _ := strings.Cut(text, ":")
	if a.change, err = strconv.ParseUint(change, 10, 64); err != nil || a.change > maxChange {
		return a, errors.New("ID:NUMBER is expected")
	}
	if a.log = log; log == "-" {
		a.log = ""
	} else if !isLog(log) {
		return a, fmt.Errorf("%q is not the id of a set of sentinels", log)
	}
	return a, nil
}

// isLog reports whether a word can be the id of a set of sentinels.
func isLog(id string) bool {
	return id != "" && len(id) <= 64 && strings.Trim(id, "0123456789abcdefghijklmnopqrstuvwxyz") == ""
}
