package acl

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
)

// The rules for a password that stands outside of the configuration. They are ours, and for
// files alone: by ACL SETUSER somebody could have any file read.
const (
	ruleFile = "passfile="
	ruleEnv  = "passenv="
)

var errPlace = errors.New("Only a configuration file may say where a password stands")

// placed is a password that stands elsewhere. The copies of a user's permissions share it.
type placed struct {
	rule   string
	place  passwords.Place
	hash   atomic.Pointer[string]
	failed atomic.Pointer[string] // why the file could not be read, as it was said last
}

// namesPlace reports whether a rule says where a password stands.
func namesPlace(rule string) bool {
	return strings.HasPrefix(rule, ruleFile) || strings.HasPrefix(rule, ruleEnv)
}

// addPlace applies such a rule.
func (p *permissions) addPlace(rule string) error {
	var at passwords.Place
	if path, isFile := strings.CutPrefix(rule, ruleFile); isFile {
		at.File = path
	} else {
		at.Env = strings.TrimPrefix(rule, ruleEnv)
	}
	pass, err := at.Read()
	if err != nil {
		return err
	}
	p.noPass = false
	if !slices.ContainsFunc(p.placed, func(o *placed) bool { return o.rule == rule }) {
		p.placed = append(p.placed, newPlaced(at, pass))
	}
	return nil
}

func newPlaced(at passwords.Place, pass string) *placed {
	p := &placed{rule: ruleFile + at.File, place: at}
	if at.Env != "" {
		p.rule = ruleEnv + at.Env
	}
	p.take(pass)
	return p
}

func (at *placed) take(pass string) {
	hash := hashPassword([]byte(pass))
	at.hash.Store(&hash)
	at.failed.Store(nil)
}

// PasswordsElsewhere reports whether a file was ever named that has a password.
func (us *Users) PasswordsElsewhere() bool { return us.elsewhere.Load() }

// Refresh reads the files of passwords again. A file that cannot be read changes nothing, and
// log is told once. To be called now and then, by one goroutine at a time.
func (us *Users) Refresh(log *zerolog.Logger) {
	if !us.PasswordsElsewhere() {
		return
	}
	for _, name := range us.Names() {
		u := us.Get(name)
		if u == nil {
			continue
		}
		for _, at := range u.p.Load().placed {
			if at.place.File != "" {
				at.refresh(name, log)
			}
		}
	}
}

func (at *placed) refresh(user string, log *zerolog.Logger) {
	pass, err := at.place.Read()
	if err != nil {
		why := err.Error()
		if said := at.failed.Swap(&why); said == nil || *said != why {
			log.Warn().Err(err).Str("user", user).Msg("the file of a password cannot be used: the old password stays")
		}
		return
	}
	was := *at.hash.Load()
	if at.take(pass); *at.hash.Load() != was {
		log.Info().Str("user", user).Str("path", at.place.File).Msg("a password changed in its file")
	}
}
