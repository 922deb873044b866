package topology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// Change is an entry of a [Timeline]. It never contains a secret or a key name.
type Change struct {
	// ID is derived from the change itself, so that every sentinel that notices it gives it the same one.
	ID   string    `json:"id"`
	At   time.Time `json:"at"`
	Kind string    `json:"kind"`
	Text string    `json:"text"`
	// Addrs lists the affected servers or sentinels. For a failover, they are the old and the new master.
	Addrs   []string `json:"addrs,omitempty"`
	Version string   `json:"version,omitempty"` // of a process that has started
	By      string   `json:"by,omitempty"`      // the client; only for readers who have logged in
	// Via marks a request that the sentinels carry out as this ACL user. See [Request].
	Via string `json:"via,omitempty"`
}

const requestSuffix = "was requested for all servers"

// Request returns the entry for an operator's change of a managed setting or user. The servers see only the
// sentinels' login, via, so [Timeline.Recent] shows their changes with the request's author instead.
func Request(kind, name, by, via string, at time.Time) Change {
	if kind == ChangeUser {
		name = fmt.Sprintf("user %.64s", name)
	}
	return Change{ID: fmt.Sprint("request-", at.UnixNano(), "-", name), At: at, Kind: kind, Text: name + " " + requestSuffix, By: by, Via: via}
}

// authorOf returns who asked for a server's change: the author of the request that is nearest in time, since
// clocks differ, or else the server's client.
func (t Timeline) authorOf(c *Change) string {
	author, nearest := c.By, sameChangeWithin
	for i := range t {
		r := &t[i]
		if r.Via != "" && c.At.Sub(r.At).Abs() < nearest && strings.HasPrefix(c.Text, strings.TrimSuffix(r.Text, requestSuffix)) && strings.HasSuffix(c.By, "(user "+r.Via+")") {
			author, nearest = r.By, c.At.Sub(r.At).Abs()
		}
	}
	return author
}

// Kinds of a [Change]. [Timeline.Recent] tells restarts and new versions from first starts.
const (
	ChangeSetting  = info.ChangeSetting
	ChangeUser     = info.ChangeUser
	ChangeFlush    = info.ChangeFlush
	ChangeFailover = "failover"
	ChangeRestore  = "restore"
	ChangeStart    = "start"
	ChangeRestart  = "restart"
	ChangeVersion  = "version"
)

// Describe returns the change as a phrase, with where it happened and who made it.
func (c *Change) Describe() string {
	text := c.Text
	if len(c.Addrs) > 0 && (c.Kind == ChangeSetting || c.Kind == ChangeUser || c.Kind == ChangeFlush) {
		text += " on " + human.List(c.Addrs)
	}
	if c.By != "" {
		text += ", by " + c.By
	}
	return text
}

// Timeline holds the latest changes of a replica set, oldest first. It is immutable. Merging is commutative,
// associative and idempotent, so sentinels that exchange their timelines arrive at the same one.
type Timeline []Change

const (
	// MaxChangesPerKind bounds a Timeline, in such a way that frequent changes cannot push out rare ones.
	MaxChangesPerKind = 48
	maxChangeAddrs    = 2
)

// Has reports whether t contains the change with the given ID.
func (t Timeline) Has(id string) bool {
	return slices.ContainsFunc(t, func(c Change) bool { return c.ID == id })
}

// Merge returns t with the valid changes among more, which may come from a peer or a file, and reports whether
// the result differs from t. Of two versions of a change, it keeps the earlier.
func (t Timeline) Merge(more ...Change) (merged Timeline, changed bool) {
	all := slices.Clone(t)
	for _, c := range more {
		if c.sanitize() {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, compareChanges)
	seen, perKind := map[string]bool{}, map[string]int{}
	all = slices.DeleteFunc(all, func(c Change) bool {
		duplicate := seen[c.ID]
		if seen[c.ID] = true; !duplicate {
			perKind[c.Kind]++
		}
		return duplicate
	})
	all = slices.DeleteFunc(all, func(c Change) bool {
		perKind[c.Kind]--
		return perKind[c.Kind] >= MaxChangesPerKind
	})
	return all, !slices.EqualFunc(t, all, func(a, b Change) bool { return compareChanges(a, b) == 0 })
}

func compareChanges(a, b Change) int {
	return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Text, b.Text), slices.Compare(a.Addrs, b.Addrs),
		cmp.Compare(b.Via, a.Via)) // an older sentinel passes a request on without it
}

// sanitize bounds c and makes it printable. It reports whether c is valid.
func (c *Change) sanitize() bool {
	c.At, c.Addrs = c.At.Truncate(time.Millisecond).UTC(), slices.Clone(c.Addrs[:min(len(c.Addrs), maxChangeAddrs)])
	for _, text := range []*string{&c.ID, &c.Text, &c.Version, &c.By, &c.Via} {
		*text = info.Printable(*text)
	}
	for i := range c.Addrs {
		c.Addrs[i] = info.Printable(c.Addrs[i])
	}
	kinds := []string{ChangeSetting, ChangeUser, ChangeFlush, ChangeFailover, ChangeRestore, ChangeStart}
	i := slices.Index(kinds, c.Kind)
	if i >= 0 {
		c.Kind = kinds[i] // do not retain the INFO reply
	}
	return i >= 0 && c.ID != "" && c.Text != "" && c.At.Year() >= 1970 && c.At.Year() <= 9999
}

// sameChangeWithin is how far apart equal changes on different servers count as one.
const sameChangeWithin = 15 * time.Second

// Recent returns the changes after since for display, newest first. One that was made on several servers
// appears once.
func (t Timeline) Recent(since time.Time) []Change {
	list, versions := []Change{}, map[string]string{}
	for _, c := range t {
		if c.Kind == ChangeStart && len(c.Addrs) == 1 {
			c.describeStart(versions[c.Addrs[0]])
			versions[c.Addrs[0]] = c.Version
		}
		if !c.At.After(since) || strings.HasSuffix(c.Text, requestSuffix) {
			continue
		}
		c.By = t.authorOf(&c)
		i := slices.IndexFunc(list, func(o Change) bool {
			return o.Text == c.Text && c.At.Sub(o.At) < sameChangeWithin && len(c.Addrs) == 1 && !slices.Contains(o.Addrs, c.Addrs[0])
		})
		if i < 0 {
			list = append(list, c)
		} else {
			list[i].Addrs = slices.Sorted(slices.Values(slices.Concat(list[i].Addrs, c.Addrs)))
		}
	}
	slices.Reverse(list)
	return list
}

// describeStart completes the Text of a start, which is only the process, given its previous version.
func (c *Change) describeStart(previous string) {
	switch previous {
	case "":
		c.Text = strings.TrimSuffix(c.Text+" started with "+c.Version, " with ")
	case c.Version:
		c.Kind, c.Text = ChangeRestart, c.Text+" restarted"
	default:
		c.Kind, c.Text = ChangeVersion, c.Text+" restarted with "+c.Version+" instead of "+previous
	}
}
