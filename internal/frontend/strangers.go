package frontend

import (
	"container/list"
	"time"
)

const (
	// strangerShare of maxclients may be strangers who have had strangerGrace to log in. A
	// crowd that comes back after a failover is larger for a moment.
	strangerShare, strangerGrace = 10, time.Second
	// StrangerMost is what a stranger may have sent without making a command of it, or not
	// read, in bytes. AUTH and HELLO need less.
	StrangerMost = 64 << 10
)

// Strangers are the sessions that have not logged in where that is needed, the oldest first.
// Anybody can open as many as he likes, so they are few, small and short-lived: otherwise they would
// keep out those who have a password. (Package acl knows who guesses passwords.)
//
// S is the role's own type of a session. Not safe for concurrent use.
type Strangers[S any] struct {
	// MayAct tells that a session need not log in: it has, or the default user needs no password
	// any more.
	MayAct func(S) bool
	queue  list.List // of *place[S]
}

// Stranger is a session's place among them. The zero value is that of one who is known.
type Stranger struct{ at *list.Element }

type place[S any] struct {
	session S
	since   time.Duration
	is      *Stranger
}

// Is reports whether the session is among the strangers. It may act nevertheless: see MayAct.
func (p *Stranger) Is() bool { return p.at != nil }

// Enter makes a session a stranger, if it must log in. is is its place, now the time since the start.
func (q *Strangers[S]) Enter(s S, is *Stranger, now time.Duration) {
	if is.at == nil && !q.MayAct(s) {
		is.at = q.queue.PushBack(&place[S]{s, now, is})
	}
}

// Leave is for one that has logged in, or has ended.
func (q *Strangers[S]) Leave(is *Stranger) {
	if is.at != nil {
		q.queue.Remove(is.at)
		is.at = nil
	}
}

// oldest is the one that has been silent longest, nil if there is none.
func (q *Strangers[S]) oldest() *place[S] {
	for q.queue.Len() > 0 {
		p := q.queue.Front().Value.(*place[S])
		if !q.MayAct(p.session) {
			return p
		}
		q.Leave(p.is)
	}
	return nil
}

// MakeRoom reports whether one more client may come. Strangers give way to him: dismiss ends one, or
// finds that it has logged in, and takes it out either way. open returns the number of sessions, and
// most is maxclients.
func (q *Strangers[S]) MakeRoom(open func() int, most int, now time.Duration, dismiss func(S)) bool {
	if q.queue.Len() > most/strangerShare {
		if p := q.oldest(); p != nil && now-p.since > strangerGrace {
			dismiss(p.session)
		}
	}
	for open() >= most {
		p := q.oldest()
		if p == nil {
			return false
		}
		dismiss(p.session)
	}
	return true
}

// Late dismisses those who have had longer than limit to log in.
func (q *Strangers[S]) Late(limit, now time.Duration, dismiss func(S)) {
	for p := q.oldest(); p != nil && now-p.since > limit; p = q.oldest() {
		dismiss(p.session)
	}
}
