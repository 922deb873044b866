package replication

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
	"github.com/vedette-ha/vedette/internal/resp"
)

// NoLoss obeys an order of a sentinel, args without the command's name:
//
//	LEAD term copy version replicas patience confirm|lease|local host:port=copy …
//	SET term version replicas patience confirm|lease|local host:port=copy …
//	FOLLOW term host port
//	OFF [term]
func (n *Node) NoLoss(args [][]byte, now time.Time) error {
	words := make([]string, len(args))
	for i, a := range args {
		words[i] = string(a)
	}
	term := uint64(0)
	if len(words) > 1 {
		var err error
		if term, err = strconv.ParseUint(words[1], 10, 63); err != nil {
			return resp.ErrNotInteger
		}
	}
	switch word := strings.ToUpper(words[0]); {
	case word == "LEAD" && len(words) >= 8:
		set, err := parseSet(words[3:])
		if err != nil {
			return err
		}
		return n.lead(term, words[2], set, now)
	case word == "SET" && len(words) >= 7:
		set, err := parseSet(words[2:])
		if err != nil {
			return err
		}
		return n.learnSet(term, set, now)
	case word == "FOLLOW" && len(words) == 4:
		port, ok := resp.ParseInt(args[3])
		if !ok || port < 1 || port > 65535 {
			return errMasterPort
		}
		return n.followIn(term, words[2], int(port), now)
	case word == "OFF" && len(words) <= 2:
		return n.endNoLoss(term, len(words) == 2)
	}
	return resp.ErrSyntax
}

// parseSet reads version, replicas, patience, reads and copies.
func parseSet(words []string) (l leading, err error) {
	version, err1 := strconv.ParseUint(words[0], 10, 63)
	least, err2 := strconv.ParseUint(words[1], 10, 8)
	patience, err3 := strconv.ParseUint(words[2], 10, 31)
	if cmp.Or(err1, err2, err3) != nil {
		return l, resp.ErrNotInteger
	}
	l = leading{version: version, least: int(least), patience: time.Duration(patience) * time.Millisecond}
	switch strings.ToLower(words[3]) {
	case "confirm":
	case "lease":
		l.leasedReads = true
	case "local":
		l.localReads = true
	default:
		return l, resp.ErrSyntax
	}
	if len(words)-4 > membersMost {
		return l, resp.ErrSyntax
	}
	for _, w := range words[4:] {
		addr, id, ok := strings.Cut(w, "=")
		if !ok || addr == "" || id == "" {
			return l, resp.ErrSyntax
		}
		l.members = append(l.members, &member{Copy: Copy{ID: id, Addr: addr}, agreed: true})
	}
	return l, nil
}

// lead makes this server the leader of a term. It disconnects all replicas, since a connection belongs to one
// term; they connect again.
func (n *Node) lead(term uint64, id string, l leading, now time.Time) error {
	k := &n.keep
	switch {
	case id != k.copy:
		return errOtherCopy
	case k.on && k.term == term:
		return nil // told twice
	case k.over(term), term == k.promised && !failpoint.Made(failpoint.ResumeTerm):
		return errTermOver
	case n.link.loading != nil:
		return resp.ErrLoading
	case now.Before(k.bound):
		n.withdraw(now)
		return errBound
	}
	if n.failover.state != NoFailover {
		n.endFailover()
	}
	if n.IsMaster() {
		if !n.stream.Active() {
			n.stream.Renew() // nothing was recorded: no replica may continue
			n.stream.Activate()
		}
		if !k.restored { // after a restart with its copy, replicas may continue the old history
			n.stream.Shift()
		}
		n.dropReplicas(now)
		n.noReplicasSince = now
	} else {
		n.promote(now)
	}
	n.confirmRole()
	k.recovery = recovery{}
	l.term, l.backoffs = term, map[string]*backoff{}
	k.on, k.promised, k.leading, k.restored = true, term, l, false
	n.watchMembers(now)
	k.notePeers()
	n.logf(Notice, "No-loss operation: leading in term %d", term)
	n.do(TermChanged{})
	return nil
}

// learnSet takes in a new version of the set.
func (n *Node) learnSet(term uint64, l leading, now time.Time) error {
	k := &n.keep
	switch {
	case k.term == 0 || term != k.term:
		return errNoLossOff
	case l.version <= k.version:
		return nil // late
	}
	l.lease = k.lease
	for _, m := range l.members {
		if old := k.member(m.ID); old != nil {
			m.seen, m.owes, m.since = old.seen, old.owes, old.since
		} else {
			l.lease = lease{} // the new member has not promised anything
		}
	}
	for _, m := range k.members {
		if !m.agreed && !m.wished && l.member(m.ID) == nil {
			l.members = append(l.members, m)
		}
	}
	k.version, k.least, k.patience, k.members = l.version, l.least, l.patience, l.members
	k.localReads, k.leasedReads, k.lease = l.localReads, l.leasedReads, l.lease
	n.watchMembers(now)
	k.notePeers()
	return nil
}

// followIn makes this server a replica of the leader of a term.
func (n *Node) followIn(term uint64, host string, port int, now time.Time) error {
	k := &n.keep
	switch {
	case k.over(term):
		return errTermOver
	case k.term != 0 && k.term == term:
		return errLeadsItself
	case k.recovery.fenced:
		k.recovery.fenced = false
	case k.on && k.promised == term && !n.IsMaster() && strings.EqualFold(host, n.link.host) && port == n.link.port &&
		(n.link.state != LinkConnected || n.link.term == term):
		return nil // it does already, or tries to
	}
	if n.failover.state != NoFailover {
		n.endFailover()
	}
	n.stepDown(term)
	k.on, k.promised, k.restored = true, term, false
	n.setMaster(host, port, now)
	n.logf(Notice, "No-loss operation: following %s:%d in term %d", host, port, term)
	n.do(TermChanged{})
	return nil
}

// over reports whether a later term than this one has begun, as far as this server knows. If no-loss operation
// is off here, only terms of the same reign count: the server may have moved to another set, whose terms are
// lower.
func (k *keeping) over(term uint64) bool {
	return term < k.promised && (k.on || generation.Of(term) == generation.Of(k.promised))
}

// stepDown stops leading since a later term has begun elsewhere. Answers that are held back are never sent.
func (n *Node) stepDown(term uint64) {
	k := &n.keep
	k.promised = max(k.promised, term)
	if k.term != 0 {
		n.logf(Notice, "No-loss operation: term %d is over", k.term)
		k.leading = leading{}
		n.do(Deposed{})
	}
}

// endNoLoss switches no-loss operation off. A sentinel names the newest term that it knows, an operator none.
func (n *Node) endNoLoss(term uint64, named bool) error {
	k := &n.keep
	if named && term < k.promised {
		return errTermOver
	}
	if k.on {
		n.logf(Notice, "No-loss operation is switched off")
	}
	k.on, k.promised, k.leading = false, max(k.promised, term), leading{}
	k.recovery = recovery{}
	n.do(TermChanged{})
	return nil
}

// LeaveSet ends no-loss operation on a server that leaves; a replica gives up its data. It forgets its terms, too: they would
// depose the master of the next set that it joins.
func (n *Node) LeaveSet() {
	_ = n.endNoLoss(0, false) // refused only with a term
	n.keep.promised = 0
	if !n.IsMaster() {
		n.newCopy()
	}
}

// Spoiled tells that a command of our master's stream failed here, so our data differ from the master's. In
// no-loss operation they become another copy, and a full synchronization follows.
func (n *Node) Spoiled(now time.Time) {
	if !n.keep.on || n.IsMaster() {
		return
	}
	n.newCopy()
	if n.link.state == LinkConnected {
		n.do(CloseMaster{})
	}
	n.cancelAttempt()
	n.link.cached, n.link.downSince = false, now
	n.link.state, n.link.nextTry = LinkConnect, now.Add(spoiledPause)
}
