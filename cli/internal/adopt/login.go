package adopt

import (
	"encoding/json"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/internal/admin/profile"
)

// This file writes the connection profile that the handover and root's tools use.

const (
	// givenPath holds the connection options that the operator has passed, so that later commands need none.
	givenPath            = plan.Dir + "/options.json"
	sentinelPasswordPath = plan.Dir + "/sentinel.password"
	dataPasswordPath     = plan.Dir + "/data.password"
)

// loginFiles returns the contents of the files, by path.
func (s *Session) loginFiles() map[string]string {
	given, _ := json.Marshal(s.given) // strings only
	files := map[string]string{givenPath: string(given) + "\n"}
	p := profile.Profile{Values: map[string]string{"user": s.login.Sentinel.User, "data-user": s.login.Data.User}}
	maps.Copy(p.Values, s.login.TLS)
	if s.login.Data.User == "" && s.login.Sentinel.User != "" {
		p.Values["data-user"] = "default"
	}
	if password := s.login.Sentinel.Password; password != "" {
		files[sentinelPasswordPath] = password + "\n"
		p.Values["password-file"] = sentinelPasswordPath
	}
	if password := s.login.Data.Password; password != "" {
		files[dataPasswordPath] = password + "\n"
		p.Values["data-password-file"] = dataPasswordPath
	}
	for _, sentinel := range s.view.Sentinels {
		p.Sentinels = append(p.Sentinels, sentinel.Addr)
	}
	if len(p.Sentinels) > 1 {
		slices.Sort(p.Sentinels[1:]) // the local one stays first
	}
	for _, server := range s.view.Servers {
		p.Servers = append(p.Servers, server.Addr)
		if server.Unit != "" {
			p.Local, _, _ = net.SplitHostPort(server.Addr)
		}
	}
	files[plan.ProfilePath] = p.Text()
	return files
}

func (s *Session) loginIsStale() bool {
	for path, want := range s.loginFiles() {
		if text, _ := os.ReadFile(path); string(text) != want {
			return true
		}
	}
	return false
}

// saveLogin writes the profile, and makes it the host's default unless that has one.
func (s *Session) saveLogin() error {
	for path, text := range s.loginFiles() {
		if err := writeFile(path, text); err != nil {
			return err
		}
	}
	if exists(profile.SystemPath) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(profile.SystemPath), 0o755); err != nil {
		return err
	}
	return os.Symlink(plan.ProfilePath, profile.SystemPath)
}

func removeLogin() (err error) {
	if target, _ := os.Readlink(profile.SystemPath); target == plan.ProfilePath {
		err = os.Remove(profile.SystemPath)
		_ = syscall.Rmdir(filepath.Dir(profile.SystemPath)) // only if it is empty
	}
	return errors.Join(err, remove(plan.ProfilePath), remove(sentinelPasswordPath), remove(dataPasswordPath), remove(givenPath))
}
