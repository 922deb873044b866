package desired

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// DefaultUser is the user that AUTH with only a password logs in as.
const DefaultUser = "default"

// User is an ACL user. The zero value is a new user: disabled, and without any permission. Methods never
// modify their receiver's slices, so copies are independent.
type User struct {
	Enabled bool     `json:"enabled,omitempty"`
	NoPass  bool     `json:"nopass,omitempty"`
	Hashes  []string `json:"hashes,omitempty"` // SHA-256 of each password, sorted
	// External is set if the user has a passfile= or passenv= rule whose password is not in Hashes.
	External bool     `json:"-"`
	Keys     []string `json:"keys,omitempty"`
	Channels []string `json:"channels,omitempty"`
	Commands []string `json:"commands,omitempty"` // order matters; -@all is implied at the start
	Other    []string `json:"other,omitempty"`    // selectors, database rules and unknown words
}

// Hash returns the form in which ACL LIST shows a password.
func Hash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// With returns u after applying rules as ACL SETUSER does. It validates nothing: an invalid rule is
// kept, so that the server can reject it. Applying the same rules again changes nothing.
func (u User) With(rules ...string) User {
	edited, _ := u.edit(rules)
	return edited
}

// Rules returns the arguments of ACL SETUSER that replace any user with u.
func (u User) Rules() []string {
	rules := []string{"reset", "off"}
	if u.Enabled {
		rules[1] = "on"
	}
	if u.NoPass {
		rules = append(rules, "nopass")
	}
	for _, hash := range u.Hashes {
		rules = append(rules, "#"+hash)
	}
	// After reset, the channels depend on acl-pubsub-default.
	return slices.Concat(rules, []string{"resetchannels"}, u.Permissions())
}

// Permissions returns the rules that say what u may do. They contain no password.
func (u User) Permissions() []string { return slices.Concat(u.Keys, u.Channels, u.Commands, u.Other) }

// Accepts reports whether password logs in as u. It assumes that an external password matches.
func (u User) Accepts(password string) bool {
	return u.Enabled && (u.NoPass || u.External || slices.Contains(u.Hashes, Hash(password)))
}

func (u User) canLogIn() bool { return u.Enabled && (u.NoPass || u.External || len(u.Hashes) > 0) }

func (u User) equal(v User) bool { return u.External == v.External && u.difference(v, true) == "" }

// difference returns what differs between u and v, or "". Products and versions print the same command
// rules and selectors differently, so those are compared only if exact is set.
func (u User) difference(v User, exact bool) string {
	switch {
	case u.Enabled != v.Enabled:
		return "a different state (on or off)"
	case u.NoPass != v.NoPass, !u.External && !v.External && !slices.Equal(u.Hashes, v.Hashes):
		return "different passwords"
	case !slices.Equal(u.Keys, v.Keys) && (exact || !hasKeyModes(u) && !hasKeyModes(v)):
		return "different key patterns"
	case !slices.Equal(u.Channels, v.Channels):
		return "different channel patterns"
	case exact && (!slices.Equal(sortRuns(u.Commands), sortRuns(v.Commands)) || !slices.Equal(u.Other, v.Other)):
		return "different permissions"
	}
	return ""
}

// hasKeyModes reports whether u has a pattern such as %R~key, which servers merge and respell.
func hasKeyModes(u User) bool {
	return slices.ContainsFunc(u.Keys, func(k string) bool { return k[0] == '%' })
}

// sortRuns sorts each run of command rules that have the same sign, within which order has no effect.
func sortRuns(rules []string) []string {
	rules = slices.Clone(rules)
	for start, end := 0, 1; end <= len(rules); end++ {
		if end == len(rules) || rules[end][0] != rules[start][0] {
			slices.Sort(rules[start:end])
			start = end
		}
	}
	return rules
}
