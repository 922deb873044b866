package frontend

import (
	"container/list"
	"time"
)

const (
	// Unauthenticated clients are limited to maxclients/unauthDivisor. Those younger than
	// authGracePeriod are exempt, to allow for the reconnection burst after a failover.
	unauthDivisor, authGracePeriod = 10, time.Second
	// MaxUnauthBuffer limits an unauthenticated client's buffered input and output, in bytes. AUTH and
	// HELLO need less.
	MaxUnauthBuffer = 64 << 10
)

// UnauthQueue tracks the sessions that still have to authenticate, oldest first. Anyone can open such
// connections, so their number, memory and lifetime are limited to keep them from locking out
// legitimate clients. Package acl throttles password guessing.
//
// S is the session type. UnauthQueue is not safe for concurrent use.
type UnauthQueue[S any] struct {
	// IsAuthorized reports whether a session has authenticated, or no longer needs to because the
	// default user has no password.
	IsAuthorized func(S) bool
	queue        list.List // elements are *unauthEntry[S]
}

// UnauthHandle is a session's position in an UnauthQueue. The zero value means not queued.
type UnauthHandle struct{ elem *list.Element }

type unauthEntry[S any] struct {
	session S
	since   time.Duration
	handle  *UnauthHandle
}

// Queued reports whether the session is in the queue. It may have become authorized since; see
// IsAuthorized.
func (p *UnauthHandle) Queued() bool { return p.elem != nil }

// Add enqueues s if it needs to authenticate, and records its position in handle. now is the time since
// process start.
func (q *UnauthQueue[S]) Add(s S, handle *UnauthHandle, now time.Duration) {
	if handle.elem == nil && !q.IsAuthorized(s) {
		handle.elem = q.queue.PushBack(&unauthEntry[S]{s, now, handle})
	}
}

// Remove dequeues a session that has authenticated or closed.
func (q *UnauthQueue[S]) Remove(handle *UnauthHandle) {
	if handle.elem != nil {
		q.queue.Remove(handle.elem)
		handle.elem = nil
	}
}

// oldest returns the oldest session that is still unauthenticated, or nil.
func (q *UnauthQueue[S]) oldest() *unauthEntry[S] {
	for q.queue.Len() > 0 {
		p := q.queue.Front().Value.(*unauthEntry[S])
		if !q.IsAuthorized(p.session) {
			return p
		}
		q.Remove(p.handle)
	}
	return nil
}

// Len returns the number of queued sessions.
func (q *UnauthQueue[S]) Len() int { return q.queue.Len() }

// Oldest returns the session that [UnauthQueue.MakeRoom] would evict next.
func (q *UnauthQueue[S]) Oldest() (s S, ok bool) {
	if p := q.oldest(); p != nil {
		return p.session, true
	}
	return s, false
}

// Trim evicts the oldest session if too many are unauthenticated. evict is as for [UnauthQueue.MakeRoom].
func (q *UnauthQueue[S]) Trim(maxClients int, now time.Duration, evict func(S)) {
	if q.queue.Len() > maxClients/unauthDivisor {
		if p := q.oldest(); p != nil && now-p.since > authGracePeriod {
			evict(p.session)
		}
	}
}

// MakeRoom reports whether another client can be accepted, evicting unauthenticated clients as needed.
// evict must close the session unless it has just authenticated, and dequeue it in either case. open
// returns the current number of sessions.
func (q *UnauthQueue[S]) MakeRoom(open func() int, maxClients int, now time.Duration, evict func(S)) bool {
	q.Trim(maxClients, now, evict)
	for open() >= maxClients {
		p := q.oldest()
		if p == nil {
			return false
		}
		evict(p.session)
	}
	return true
}

// EvictExpired evicts the sessions that have not authenticated within timeout.
func (q *UnauthQueue[S]) EvictExpired(timeout, now time.Duration, evict func(S)) {
	for p := q.oldest(); p != nil && now-p.since > timeout; p = q.oldest() {
		evict(p.session)
	}
}
