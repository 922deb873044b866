package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// User is an ACL user. It is safe for concurrent use, even while its permissions change.
type User struct {
	name    string
	p       atomic.Pointer[permissions]
	deleted atomic.Bool
	table   *Commands
}

// permissions holds a user's flags, passwords and selectors. It is immutable once in use.
type permissions struct {
	enabled, noPass, skipSanitize bool
	passwords                     stringSet // SHA-256, 64 hexadecimal digits each
	external                      []*externalPassword
	root                          *selector
	others                        []*selector
	unlimited                     bool // the root selector allows everything
}

// Name returns the user's name.
func (u *User) Name() string { return u.name }

// Unlimited reports whether u may use every command, key, channel and database.
func (u *User) Unlimited() bool { return u.p.Load().unlimited }

// Deleted reports whether u was deleted since it was looked up.
func (u *User) Deleted() bool { return u.deleted.Load() }

// Enabled reports whether u may log in.
func (u *User) Enabled() bool { return u.p.Load().enabled }

// OpenToAll reports whether u is enabled and has nopass. For the default user, this means that clients
// need not authenticate.
func (u *User) OpenToAll() bool {
	p := u.p.Load()
	return p.enabled && p.noPass
}

// NeedsPassword reports whether u lacks the nopass flag.
func (u *User) NeedsPassword() bool { return !u.p.Load().noPass }

// SkipsSanitizing reports whether u has skip-sanitize-payload, which applies to RESTORE payloads.
func (u *User) SkipsSanitizing() bool { return u.p.Load().skipSanitize }

// accepts reports whether a password with this hash authenticates u. It compares in constant time.
func (u *User) accepts(hash string) bool {
	p := u.p.Load()
	found := 0
	for _, want := range p.allPasswords() {
		found |= subtle.ConstantTimeCompare([]byte(hash), []byte(want))
	}
	return p.enabled && (p.noPass || found == 1)
}

// allPasswords returns all password hashes, including those of external passwords.
func (p *permissions) allPasswords() []string {
	all := p.passwords.Keys()
	for _, at := range p.external {
		all = append(all, *at.hash.Load())
	}
	return all
}

func hashPassword(password []byte) string {
	sum := sha256.Sum256(password)
	return hex.EncodeToString(sum[:])
}

// newPermissions returns the permissions of a new user: disabled, with no commands or keys allowed.
func newPermissions(allChannels bool) *permissions {
	return &permissions{root: &selector{allChannels: allChannels}}
}

func (p *permissions) clone() *permissions {
	c := *p
	c.passwords, c.external = p.passwords.Clone(), slices.Clone(p.external)
	c.root = p.root.clone()
	c.others = slices.Clone(p.others) // immutable, so a shallow copy suffices
	return &c
}

// finalize computes p.unlimited and returns p.
func (p *permissions) finalize() *permissions {
	p.unlimited = p.root.allKeys && p.root.allCommands && p.root.allChannels && !p.root.databases.restricted
	return p
}

// apply applies one ACL rule to p.
func (p *permissions) apply(c *Commands, rule string, allChannels bool) error {
	switch strings.ToLower(rule) {
	case "":
		return nil
	case "on":
		p.enabled = true
		return nil
	case "off":
		p.enabled = false
		return nil
	case "nopass":
		p.noPass, p.passwords, p.external = true, stringSet{}, nil
		return nil
	case "resetpass":
		p.noPass, p.passwords, p.external = false, stringSet{}, nil
		return nil
	case "skip-sanitize-payload":
		p.skipSanitize = true
		return nil
	case "sanitize-payload":
		p.skipSanitize = false
		return nil
	case "clearselectors":
		p.others = nil
		return nil
	case "reset":
		*p = *newPermissions(allChannels)
		return nil
	}
	switch {
	case isExternalPasswordRule(rule):
		return p.addExternalPassword(rule)
	case rule[0] == '>':
		p.addPassword(hashPassword([]byte(rule[1:])))
		return nil
	case rule[0] == '<':
		return p.removePassword(hashPassword([]byte(rule[1:])))
	case rule[0] == '#' || rule[0] == '!':
		return p.applyHash(rule)
	case rule[0] == '(' && rule[len(rule)-1] == ')':
		s, err := parseSelector(c, rule, allChannels)
		if err == nil {
			p.others = append(p.others, s)
		}
		return err
	}
	return p.root.apply(c, rule)
}

// applyHash applies #hash, which adds a password, or !hash, which removes one.
func (p *permissions) applyHash(rule string) error {
	hash := rule[1:]
	if len(hash) != 2*sha256.Size || strings.Trim(hash, "0123456789abcdef") != "" {
		return errBadHash
	}
	if rule[0] == '!' {
		return p.removePassword(hash)
	}
	p.addPassword(hash)
	return nil
}

func (p *permissions) addPassword(hash string) {
	p.noPass = false
	p.passwords.Set(hash, struct{}{})
}

func (p *permissions) removePassword(hash string) error {
	if !p.passwords.Delete(hash) {
		return errNoSuchPw
	}
	return nil
}

// flags returns the flags field of ACL GETUSER.
func (p *permissions) flags() []string {
	words := []string{"off"}
	if p.enabled {
		words[0] = "on"
	}
	if p.noPass {
		words = append(words, "nopass")
	}
	if p.skipSanitize {
		return append(words, "skip-sanitize-payload")
	}
	return append(words, "sanitize-payload")
}

// describe returns the user's ACL LIST line, without "user" and the name. It includes the "alldbs" rule
// only if alldbs is true.
func (p *permissions) describe(alldbs bool) string {
	words := p.words(alldbs)
	for _, s := range p.others {
		words = append(words, "("+strings.Join(s.words(alldbs), " ")+")")
	}
	return strings.Join(words, " ")
}

// rules returns the ACL SETUSER rules that describe p.
func (p *permissions) rules() []string {
	rules := p.words(false)
	for _, s := range p.others {
		rules = append(rules, "("+quoteAll(s.words(false))+")")
	}
	return rules
}

// quoteAll is the inverse of [conf.SplitArgs]. It leaves #hash rules unquoted, since '#' does not start
// a comment here.
func quoteAll(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		hash := w != "" && w[0] == '#'
		if quoted[i] = w; !hash || strings.Trim(w[1:], "0123456789abcdef") != "" {
			quoted[i] = conf.QuoteIfNeeded(w)
		}
	}
	return strings.Join(quoted, " ")
}

// words returns the user's rules, excluding the additional selectors.
func (p *permissions) words(alldbs bool) []string {
	words := p.flags()
	for hash := range p.passwords.All() {
		words = append(words, "#"+hash)
	}
	for _, at := range p.external {
		words = append(words, at.rule)
	}
	return append(words, p.root.words(alldbs)...)
}

func (s *selector) words(alldbs bool) []string {
	words := s.keyWords()
	if s.allChannels {
		words = append(words, "&*")
	} else {
		words = append(words, "resetchannels")
		words = append(words, s.channelWords()...)
	}
	if alldbs || s.databases.restricted {
		words = append(words, s.databases.rule())
	}
	return append(append(words, s.base()), s.ruleWords()...)
}

func (s *selector) keyWords() []string {
	if s.allKeys {
		return []string{"~*"}
	}
	var words []string
	for _, k := range s.keys.All() {
		words = append(words, k.String())
	}
	return words
}

func (s *selector) channelWords() []string {
	if s.allChannels {
		return []string{"&*"}
	}
	var words []string
	for c := range s.channels.All() {
		words = append(words, "&"+c)
	}
	return words
}

// commandText returns the commands field of ACL GETUSER.
func (s *selector) commandText() string {
	return strings.Join(append([]string{s.base()}, s.ruleWords()...), " ")
}

func (s *selector) ruleWords() []string {
	words := make([]string, 0, s.rules.Len())
	for target, allowed := range s.rules.All() {
		sign := "-"
		if allowed {
			sign = "+"
		}
		words = append(words, sign+target)
	}
	return words
}

// base returns the default rule for commands that no other rule matches.
func (s *selector) base() string {
	if s.futureCommands {
		return "+@all"
	}
	return "-@all"
}
