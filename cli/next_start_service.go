package cli

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/proxy"
)

// This file reads the flags and the profile of a proxy or of `vedette backup run` again, for the check of its
// next start.

// proxyStartChecker returns a check that prepares the proxy again, but does not listen.
func proxyStartChecker(initial *connSettings) func(context.Context) error {
	return settingsChecker(initial, true, func(s *connSettings) error {
		for _, flag := range []string{"migrate-to", "tls-cert-file", "tls-key-file", "tls-ca-cert-file"} {
			if fscheck.IsPipe(s.c.String(flag)) {
				a, unreadable := s.access()
				o, err := proxyOptions(s.c, a)
				return cmp.Or(unreadable, err, proxy.CheckStart(o))
			}
		}
		noReloads, cancel := context.WithCancel(s.c.Context)
		cancel()
		o, id, err := prepareProxy(noReloads, s, zerolog.Nop())
		if err != nil {
			return err
		}
		return cmp.Or(id.CheckUsable(false), proxy.CheckStart(o))
	})
}

// backupStartChecker returns a check of the settings, keys and store options. It sends the store no request.
func backupStartChecker(initial *connSettings, location string) func(context.Context) error {
	return settingsChecker(initial, false, func(s *connSettings) (err error) {
		if !slices.ContainsFunc(repeatedValues(s.c, "encrypt-to"), fscheck.IsPipe) {
			_, err = openStore(s.c, location, newProgressLine(io.Discard))
		}
		if err == nil && !strings.Contains(location, "://") {
			err = fscheck.Writable(location)
		}
		return err
	})
}

// settingsChecker returns a check that reads the profile and its files again, and passes them to load. After a
// change, it tries them on the sentinels.
func settingsChecker(initial *connSettings, needsMaster bool, load func(*connSettings) error) func(context.Context) error {
	provenAt := time.Now()
	return func(ctx context.Context) (err error) {
		began := time.Now()
		s, err := initial.withCurrentProfile()
		if err != nil || s.readsPipe() {
			return err
		}
		a, err := s.access()
		if err == nil {
			err = load(s)
		}
		if err != nil || s.c.String("server") != "" || !s.filesChangedSince(provenAt) {
			return err
		}
		login := startcheck.Login{Sentinels: initial.sentinels(), Access: initial.access}
		otherMaster := login.Moved(a) || s.value("master") != initial.value("master")
		accepted, err := login.Try(ctx, a, s.profile.Path, needsMaster && otherMaster)
		if accepted {
			provenAt = began
		}
		return err
	}
}

// filesChangedSince reports whether the profile, or a password or certificate file, was written after t.
func (s *connSettings) filesChangedSince(t time.Time) bool {
	changed := func(path string) bool {
		stat, err := os.Stat(path)
		return err == nil && stat.ModTime().After(t)
	}
	return changed(s.profile.Path) || slices.ContainsFunc(profile.Options(), func(o profile.Option) bool { return o.IsPath && changed(s.value(o.Name)) })
}
