// Package slowlane shares the event loop's time. A client that sends a slow command on each connection of a pool
// would otherwise make all others wait for as many commands. Its connections take turns instead, one at a time, and
// the other clients run in between. It performs no I/O.
package slowlane

import (
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
)

const (
	// Threshold is the duration from which a command is slow.
	Threshold = 10 * time.Millisecond
	// memory is how long a command counts as slow, unless it runs quickly meanwhile.
	memory = 10 * time.Second
	// A slow command is followed by a rest, in which other clients' writes reach the disk and the replicas.
	restDivisor, maxRest = 8, 100 * time.Millisecond
	// After a long command, any other traffic extends the rest to the same duration.
	longCommand = 500 * time.Millisecond
)

// Sender is a client, and the script that it runs, if any.
type Sender struct {
	fairshare.Client
	Script string
}

// A line holds the connections of one client that wait to run one command.
type line[C any] struct {
	waiting []C
	slowAt  time.Duration
}

// Lane decides when slow commands run. J identifies a command, and C a connection. Times are uptimes. The zero value
// knows no slow command.
type Lane[J, C comparable] struct {
	lines    map[J]map[Sender]*line[C]
	rotation []*line[C] // those with waiting connections, in the order of their turns

	admitted      C // the connection whose turn it is
	last          C // the one that ran the last slow command
	ended, lasted time.Duration
	hasTraffic    bool // since then
	sweptAt       time.Duration
}

// Active reports whether any command is known to be slow.
func (l *Lane[J, C]) Active() bool { return len(l.lines) > 0 }

// Knows reports whether job is slow for any client.
func (l *Lane[J, C]) Knows(job J) bool { return l.lines[job] != nil }

// Join reports whether c must wait before it runs job, and then queues it until [Lane.Next] returns it.
func (l *Lane[J, C]) Join(job J, client Sender, c C) bool {
	var none C
	if c == l.admitted {
		l.admitted = none
		return false
	}
	q := l.lines[job][client]
	if q == nil || (c == l.last && len(l.rotation) == 0) {
		return false
	}
	if len(q.waiting) == 0 {
		l.rotation = append(l.rotation, q)
	}
	q.waiting = append(q.waiting, c)
	return true
}

// Ran records a command that has just ended. It may be omitted for a quick one that the lane does not know.
func (l *Lane[J, C]) Ran(job J, client Sender, c C, took, now time.Duration) {
	q := l.lines[job][client]
	if took < Threshold {
		if q != nil && len(q.waiting) == 0 {
			l.forget(job, client)
		}
		return
	}
	if q == nil {
		q = l.add(job, client)
	}
	q.slowAt = now
	l.last = c
	l.hasTraffic = false
	l.ended, l.lasted = now, took
}

func (l *Lane[J, C]) add(job J, client Sender) *line[C] {
	if l.lines == nil {
		l.lines = map[J]map[Sender]*line[C]{}
	}
	if l.lines[job] == nil {
		l.lines[job] = map[Sender]*line[C]{}
	}
	q := new(line[C])
	l.lines[job][client] = q
	return q
}

func (l *Lane[J, C]) forget(job J, client Sender) {
	delete(l.lines[job], client)
	if len(l.lines[job]) == 0 {
		delete(l.lines, job)
	}
	if len(l.lines) == 0 {
		*l = Lane[J, C]{} // it must not keep closed connections in memory
	}
}

// Wait returns the time until the next turn, or -1 if no connection waits. contended means that other clients have
// commands to run now; they then get as much time as the last slow command.
func (l *Lane[J, C]) Wait(now time.Duration, contended bool) time.Duration {
	if len(l.rotation) == 0 {
		return -1
	}
	rest := min(l.lasted/restDivisor, maxRest)
	if contended || (l.hasTraffic && l.lasted >= longCommand) {
		rest = l.lasted
	}
	return max(l.ended+rest-now, 0)
}

// Next returns the connection whose turn it is. It must be called only if [Lane.Wait] returns 0.
func (l *Lane[J, C]) Next() C {
	q := l.rotation[0]
	l.rotation = slices.Delete(l.rotation, 0, 1)
	l.admitted = q.waiting[0]
	q.waiting = slices.Delete(q.waiting, 0, 1)
	if len(q.waiting) > 0 {
		l.rotation = append(l.rotation, q)
	}
	return l.admitted
}

// NoteTraffic records that a client has run a quick command.
func (l *Lane[J, C]) NoteTraffic() { l.hasTraffic = true }

// Sweep forgets the commands that have not been slow for a while.
func (l *Lane[J, C]) Sweep(now time.Duration) {
	if now-l.sweptAt < time.Second {
		return
	}
	l.sweptAt = now
	for job, lines := range maps.Clone(l.lines) {
		for client, q := range lines {
			if len(q.waiting) == 0 && now-q.slowAt > memory {
				l.forget(job, client)
			}
		}
	}
}
