package stuck

import (
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/resp"
)

// ReactionTime is how long the sentinels may need to end a request that has used up its allowance, or to send
// their list to a server that has restarted.
const ReactionTime = 10 * time.Second

// HeadStart is how long a new rule delays the requests of its next wider scope. One of them may block this server too,
// and the other clients' pauses would then merge.
const HeadStart = 750 * time.Millisecond

// ErrSuspect means that a request must wait for [Filter.EndHeadStart].
var ErrSuspect = errors.New("the request resembles one that has just blocked a server")

// Filter holds the sentinels' list, and refuses the requests that it names. It belongs to the event loop. Times
// are the server's uptime. The zero value has no list.
type Filter struct {
	list  *quarantine.List
	rules []rule // those that have not been seen to expire
	key   atomic.Pointer[string]

	awaiting bool
}

type rule struct {
	quarantine.Rule
	until time.Duration
	isNew bool // until [Filter.EndHeadStart]
}

func (x *rule) refusesSameAs(r *quarantine.Rule) bool {
	return x.Scope == r.Scope && x.Job == r.Job && x.User == r.User && x.Digest == r.Digest
}

// IsUpdate reports whether a call is REPLICAOF QUARANTINE.
func (c Call) IsUpdate() bool {
	return (c.Cmd.Name == "REPLICAOF" || c.Cmd.Name == "SLAVEOF") && len(c.Args) == 3 && resp.Is(c.Args[1], quarantine.Keyword) &&
		len(c.Args[2]) > 0 && c.Args[2][0] == '{' // otherwise it is the name of a host
}

// Update takes the list of REPLICAOF QUARANTINE, unless it has a newer one.
func (f *Filter) Update(text []byte, now time.Duration) error {
	list, err := quarantine.ParseList(text)
	if err != nil {
		return resp.Errorf("ERR %v", err)
	}
	if !list.Supersedes(f.list) {
		return nil
	}
	old := f.rules
	f.list, f.rules = list, nil
	f.key.Store(&list.Key)
	if !f.Supervised() {
		return nil
	}
	for _, r := range list.Rules {
		known := slices.ContainsFunc(old, func(x rule) bool { return x.until > now && !x.isNew && x.refusesSameAs(&r) })
		f.rules = append(f.rules, rule{Rule: r, until: now + r.Left, isNew: !known})
	}
	return nil
}

// EndHeadStart must be called [HeadStart] after each update.
func (f *Filter) EndHeadStart() {
	for i := range f.rules {
		f.rules[i].isNew = false
	}
}

// digestKey returns the key of digests. Any goroutine may call it. Without a list, the key is random, so that a digest
// never reveals a request.
func (f *Filter) digestKey() string {
	f.key.CompareAndSwap(nil, new(rand.Text()))
	return *f.key.Load()
}

// AppendInfo appends the field from which a sentinel learns whether the list is current.
func (f *Filter) AppendInfo(b []byte) []byte {
	if f.list == nil {
		return info.Append(b, info.QuarantineField, quarantine.NoList)
	}
	return info.Append(b, info.QuarantineField, f.list.Tag)
}

// Supervised reports whether sentinels end the requests that block this server.
func (f *Filter) Supervised() bool { return f.list != nil && f.list.Tag != quarantine.NoList }

// Overdue reports whether they should have ended a request of this age by now.
func (f *Filter) Overdue(age time.Duration) bool {
	return f.Supervised() && age-ReactionTime > f.list.Patience
}

// AwaitList notes that the previous process had a list, until [Filter.StopAwaiting].
func (f *Filter) AwaitList() { f.awaiting = true }

// StopAwaiting is called when the list has arrived, or is overdue.
func (f *Filter) StopAwaiting() { f.awaiting = false }

// Awaiting reports whether requests should wait for the list.
func (f *Filter) Awaiting() bool { return f.awaiting }

// Active reports whether any request may have to wait, or be refused.
func (f *Filter) Active() bool { return len(f.rules) > 0 || f.awaiting }

// Check returns an error if r is quarantined, or [ErrSuspect]. A transaction is refused if any of its commands is.
func (f *Filter) Check(r *Request, now time.Duration) error {
	f.rules = slices.DeleteFunc(f.rules, func(x rule) bool { return x.until <= now })
	if len(f.rules) == 0 {
		return nil
	}
	from := sender{key: f.list.Key, user: clip(r.User), db: r.DB}
	if !slices.ContainsFunc(f.rules, func(x rule) bool { return x.User == from.user }) {
		return nil
	}
	if r.Queued == nil {
		return f.check(from, r.Call, now)
	}
	for i := range r.Queued.Len() {
		if err := f.check(from, r.Queued.At(i), now); err != nil {
			return err
		}
	}
	return f.check(from, wholeTransaction{r.Queued}, now)
}

func (f *Filter) check(from sender, w work, now time.Duration) (err error) {
	job := w.job()
	for i := range f.rules {
		x := &f.rules[i]
		switch {
		case x.Job != job || x.User != from.user:
		case x.Scope == quarantine.SameJob,
			x.Scope == quarantine.SameKey && x.Digest == from.digestOfKey(w),
			x.Scope == quarantine.SameRequest && x.Digest == from.digestOfRequest(w):
			return resp.Errorf("%s This request was not executed, because %s has blocked a server. It is refused %s for another %s. See vedette quarantine list",
				quarantine.ErrorPrefix, resp.Printable(quarantine.DescribeJob(job)), x.Scope.Describe(), quarantine.DescribeLeft(x.until-now))
		case x.isNew && (x.Scope == quarantine.SameKey || x.KeyDigest == from.digestOfKey(w)):
			err = ErrSuspect
		}
	}
	return err
}
