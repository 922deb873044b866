package acl

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// groupingWindow is the period within which identical denials share one ACL LOG entry.
const groupingWindow = time.Minute

// Entry is an entry of ACL LOG.
type Entry struct {
	Reason  Reason
	Context string // toplevel, multi or lua
	Object  string // what was denied; for DeniedAuth the command
	User    string // the client's user, or the name it tried to authenticate as
	Client  string // the connection, as in CLIENT LIST

	Count            int64
	ID               int64
	Created, Updated time.Time
}

// accessLog holds the ACL LOG entries, newest first.
type accessLog struct {
	entries []*Entry
	maxLen  int
	nextID  int64
}

// maxFieldBytes truncates logged keys and names. They can be huge, and even an unprivileged client can
// fill the log.
const maxFieldBytes = 1024

// Deny records a denial in the ACL log. It fills in the count, ID and timestamps.
func (us *Users) Deny(e Entry, now time.Time) {
	e.Object, e.User = resp.Shorten(e.Object, maxFieldBytes), resp.Shorten(e.User, maxFieldBytes)
	us.mu.Lock()
	defer us.mu.Unlock()
	us.denied[e.Reason]++
	us.log.add(e, now)
}

// Denials returns the number of denials with reason r.
func (us *Users) Denials(r Reason) int64 {
	us.mu.RLock()
	defer us.mu.RUnlock()
	return us.denied[r]
}

// groupingScanLimit is how many recent entries are searched for an identical denial.
const groupingScanLimit = 10

func (l *accessLog) add(e Entry, now time.Time) {
	if l.maxLen == 0 {
		return
	}
	for i, old := range l.entries[:min(groupingScanLimit, len(l.entries))] {
		if !old.same(&e, now) {
			continue
		}
		updated := *old
		updated.Count++
		updated.Updated, updated.Client = now, e.Client
		l.entries = slices.Insert(slices.Delete(l.entries, i, i+1), 0, &updated)
		return
	}
	e.Count, e.ID, e.Created, e.Updated = 1, l.nextID, now, now
	l.nextID++
	l.entries = slices.Insert(l.entries, 0, &e)
	l.limit(l.maxLen)
}

func (e *Entry) same(o *Entry, now time.Time) bool {
	return e.Reason == o.Reason && e.Context == o.Context && e.Object == o.Object && e.User == o.User &&
		now.Sub(e.Updated) <= groupingWindow
}

func (l *accessLog) limit(maxLen int) {
	l.maxLen = maxLen
	if len(l.entries) > maxLen {
		l.entries = slices.Clip(l.entries[:maxLen:maxLen])
	}
}

// Log returns up to n entries, the latest first.
func (us *Users) Log(n int) []Entry {
	us.mu.RLock()
	defer us.mu.RUnlock()
	n = max(min(n, len(us.log.entries)), 0)
	list := make([]Entry, n)
	for i := range list {
		list[i] = *us.log.entries[i]
	}
	return list
}

// ClearLog removes all entries.
func (us *Users) ClearLog() {
	us.mu.Lock()
	defer us.mu.Unlock()
	us.log.entries = nil
}
