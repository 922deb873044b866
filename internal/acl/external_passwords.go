package acl

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
)

// Rule prefixes for passwords stored in a file or environment variable. These Vedette extensions are
// valid only in configuration files, because ACL SETUSER would let a client make the server read any
// file.
const (
	ruleFile = "passfile="
	ruleEnv  = "passenv="
)

var errExternalPassword = errors.New("passfile and passenv are only allowed in configuration files")

// externalPassword is a password read from a file or environment variable. Clones of a user's
// permissions share it.
type externalPassword struct {
	rule      string
	source    passwords.Source
	hash      atomic.Pointer[string]
	lastError atomic.Pointer[string] // last read error logged
}

func isExternalPasswordRule(rule string) bool {
	return strings.HasPrefix(rule, ruleFile) || strings.HasPrefix(rule, ruleEnv)
}

// addExternalPassword applies a passfile= or passenv= rule.
func (p *permissions) addExternalPassword(rule string) error {
	var src passwords.Source
	if path, isFile := strings.CutPrefix(rule, ruleFile); isFile {
		src.File = path
	} else {
		src.Env = strings.TrimPrefix(rule, ruleEnv)
	}
	pass, err := src.Read()
	if err != nil {
		return err
	}
	p.noPass = false
	if !slices.ContainsFunc(p.external, func(o *externalPassword) bool { return o.rule == rule }) {
		p.external = append(p.external, newExternalPassword(src, pass))
	}
	return nil
}

func newExternalPassword(src passwords.Source, pass string) *externalPassword {
	p := &externalPassword{rule: ruleFile + src.File, source: src}
	if src.Env != "" {
		p.rule = ruleEnv + src.Env
	}
	p.set(pass)
	return p
}

func (src *externalPassword) set(pass string) {
	hash := hashPassword([]byte(pass))
	src.hash.Store(&hash)
	src.lastError.Store(nil)
}

// PasswordsElsewhere reports whether any user has ever had a password from a file or environment
// variable.
func (us *Users) PasswordsElsewhere() bool { return us.hasExternal.Load() }

// Refresh rereads the password files. If one is unreadable, the old password stays in effect and the
// error is logged once. Call it periodically, from one goroutine at a time.
func (us *Users) Refresh(log *zerolog.Logger) {
	if !us.PasswordsElsewhere() {
		return
	}
	for _, name := range us.Names() {
		u := us.Get(name)
		if u == nil {
			continue
		}
		for _, src := range u.p.Load().external {
			if src.source.File != "" {
				src.refresh(name, log)
			}
		}
	}
}

func (src *externalPassword) refresh(user string, log *zerolog.Logger) {
	pass, err := src.source.Read()
	if err != nil {
		reason := err.Error()
		if prev := src.lastError.Swap(&reason); prev == nil || *prev != reason {
			log.Warn().Err(err).Str("user", user).Msg("password file cannot be used; keeping the old password")
		}
		return
	}
	was := *src.hash.Load()
	if src.set(pass); *src.hash.Load() != was {
		log.Info().Str("user", user).Str("path", src.source.File).Msg("password file changed")
	}
}
