package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/proxy"
)

// This file has the start checks and exit records of the services that flags and a profile configure: the proxy
// and `vedette backup run`.

// beginService takes over the exit record with the given key. The caller must call end, and set the logger before
// it calls watchService.
func beginService(std Streams, key string) *process {
	p := &process{std: std, binary: findInstalledBinary(os.Args[0], std)}
	if std.Title != nil {
		p.exit = exits.Begin(exits.Dir(), key, "")
		p.exit.CatchCrashes()
	}
	return p
}

// end records the result of a service. It must not be deferred, or a panic would count as a graceful shutdown.
func (p *process) end(err error) {
	if err != nil {
		p.exit.Fail(startReason(err))
	}
	p.exit.Stop()
}

// watchService is watchLifecycle with a check of the binary, followed by check.
func (p *process) watchService(ctx context.Context, check func(context.Context) error) {
	if p.binary == nil {
		return
	}
	p.watchLifecycle(ctx, func(ctx context.Context) error {
		if _, err := p.binary.check(ctx); err != nil {
			return err
		}
		if err := check(ctx); err != nil && !inconclusive(err) {
			return errors.New(startReason(err))
		}
		return nil
	})
}

// proxyStartChecker returns a check that prepares the proxy again, but does not listen.
func proxyStartChecker(initial *connSettings) func(context.Context) error {
	return settingsChecker(initial, true, func(s *connSettings) error {
		for _, flag := range []string{"migrate-to", "tls-cert-file", "tls-key-file", "tls-ca-cert-file"} {
			if fscheck.IsPipe(s.c.String(flag)) {
				o, err := proxyOptions(s)
				return cmp.Or(err, proxy.CheckStart(o))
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
		s, began := *initial, time.Now()
		if path := cmp.Or(s.profile.Link, s.profile.Path); path != "" && !fscheck.IsPipe(path) {
			if s.profile, err = profile.Load(path); err != nil {
				return err
			}
		}
		if s.readsPipe() {
			return nil
		}
		a, err := s.access()
		if err == nil {
			err = load(&s)
		}
		if err != nil || s.c.String("server") != "" || !s.filesChangedSince(provenAt) {
			return err
		}
		moved := !slices.ContainsFunc(a.Sentinels, func(addr string) bool { return slices.Contains(initial.sentinels(), addr) })
		command := []any{"PING"}
		if needsMaster && (moved || s.value("master") != initial.value("master")) {
			command = []any{"SENTINEL", "SENTINELS", a.Master}
		}
		accepted, err := tryLogin(ctx, a, command...)
		if accepted {
			provenAt = began
		} else if err == nil && moved { // an outage is no fault of the profile, so the previous sentinels must respond
			if before, err := initial.access(); err == nil {
				if accepted, _ = tryLogin(ctx, before, "PING"); accepted {
					return fmt.Errorf("none of the sentinels now in %s responds", s.profile.Path)
				}
			}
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

// tryLogin returns an error if a sentinel rejects the credentials or certificates of a, or the master name in
// command, and none accepts them.
func tryLogin(ctx context.Context, a admin.Access, command ...any) (accepted bool, rejection error) {
	for _, addr := range a.Sentinels {
		attempt, cancel := context.WithTimeout(ctx, a.Timeout)
		conn, err := client.Dial(attempt, "tcp", addr, a.Sentinel)
		if err == nil {
			_, err = conn.Do(attempt, command...) // TLS 1.3 reports a rejected certificate only now
			conn.Close()
		}
		cancel()
		if reply := (*resp.Error)(nil); err == nil || errors.As(err, &reply) && reply.Prefix() == "NOPERM" {
			return true, nil
		}
		switch reason := client.Reason(err); {
		case strings.Contains(reason, "WRONGPASS"), strings.Contains(reason, "NOAUTH"), tlsconfig.DescribeCertError(err) != "":
			rejection = fmt.Errorf("with the password and certificates now on disk, it cannot log in to the sentinel %s: %s", addr, reason)
		case strings.Contains(reason, "No such master"):
			rejection = fmt.Errorf("the sentinel %s does not know the master %s, which its profile now selects", addr, a.Master)
		}
	}
	return false, rejection
}
