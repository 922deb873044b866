package quarantine

import (
	"encoding/json"
	"errors"
	"time"
)

const (
	// Keyword makes REPLICAOF take a [List] as JSON. That command needs no permission that sentinels may lack.
	Keyword = "QUARANTINE"
	// ErrorPrefix begins the reply to a refused request.
	ErrorPrefix = "QUARANTINED"
	// NoList is what INFO shows instead of a [List.Tag] until a server gets its first list. A list with that tag
	// withdraws the previous one.
	NoList = "none"
	// maxListBytes is far above the size of a list with maxEntries rules.
	maxListBytes = 64 << 10
)

// List is what a server needs to refuse requests. Every sentinel sends it to a server that has another Tag.
type List struct {
	Tag string `json:"tag"`
	// Cluster and Index say how much of which Raft log the sender had applied.
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Key     string `json:"key"` // of the digests
	// Patience is the longest time for which the sentinels let any request block a server.
	Patience time.Duration `json:"patience"`
	Rules    []Rule        `json:"rules,omitempty"`
}

// Rule refuses the requests of one job and user that are within a scope.
type Rule struct {
	Scope  Scope         `json:"scope"`
	Job    string        `json:"job"`
	User   string        `json:"user"`
	Digest string        `json:"digest,omitempty"` // of the request or of its first key, as the scope requires
	Left   time.Duration `json:"left"`
	// KeyDigest is set with [SameRequest], for the next wider scope.
	KeyDigest string `json:"key_digest,omitempty"`
}

// Rules returns the refusals that are in effect.
func (s *State) Rules(now time.Time) (rules []Rule) {
	for _, e := range s.orEmpty().Entries {
		rule := Rule{Scope: e.Scope, Job: e.Request.Job, User: e.Request.User, Left: e.Left(now)}
		switch e.Scope {
		case SameRequest:
			rule.Digest, rule.KeyDigest = e.Request.Digest, e.Request.KeyDigest
		case SameKey:
			rule.Digest = e.Request.KeyDigest
		}
		if rule.Left > 0 {
			rules = append(rules, rule)
		}
	}
	return rules
}

// Patience returns the longest allowance of any request.
func (s *State) Patience(downAfter time.Duration) time.Duration {
	patience := downAfter
	for _, x := range s.orEmpty().Exemptions {
		patience = max(patience, x.Allowance)
	}
	return patience
}

// Encode returns l as the argument of REPLICAOF QUARANTINE.
func (l *List) Encode() string {
	text, _ := json.Marshal(l) // strings and numbers always encode
	return string(text)
}

// ParseList is the inverse of [List.Encode].
func ParseList(text []byte) (*List, error) {
	var l List
	if len(text) > maxListBytes || json.Unmarshal(text, &l) != nil || len(l.Rules) > maxEntries || !isTag(l.Tag) {
		return nil, errors.New("invalid quarantine list")
	}
	l.Patience = max(l.Patience, 0)
	for i := range l.Rules {
		l.Rules[i].Left = min(l.Rules[i].Left, MaxRefusal)
	}
	return &l, nil
}

// isTag reports whether INFO can show s.
func isTag(s string) bool {
	const maxTagBytes = 64
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' {
			return false
		}
	}
	return s != "" && len(s) <= maxTagBytes
}

// Supersedes reports whether a server that has old should take l. A sentinel that lags must not undo a change.
func (l *List) Supersedes(old *List) bool {
	return old == nil || l.Cluster != old.Cluster || l.Index >= old.Index
}
