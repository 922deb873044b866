package startcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// Login tries the changed connection settings of a proxy or backup on the sentinels.
type Login struct {
	Sentinels []string                     // of the running process
	Access    func() (admin.Access, error) // loads the settings of the running process
}

// Try returns an error if next, which comes from profile, would not work. If checkMaster is set, the sentinels
// must also know its master. Without a reply, it returns neither accepted nor an error.
func (l Login) Try(ctx context.Context, next admin.Access, profile string, checkMaster bool) (accepted bool, err error) {
	command := []any{"PING"}
	if checkMaster {
		command = []any{"SENTINEL", "SENTINELS", next.Master}
	}
	if accepted, err = tryLogin(ctx, next, command...); accepted || err != nil || !l.Moved(next) {
		return accepted, err
	}
	// An outage is no fault of the profile, so the previous sentinels must respond.
	if before, err := l.Access(); err == nil {
		if responds, _ := tryLogin(ctx, before, "PING"); responds {
			return false, fmt.Errorf("none of the sentinels now in %s responds", profile)
		}
	}
	return false, nil
}

// Moved reports whether next has none of the sentinels of the running process.
func (l Login) Moved(next admin.Access) bool {
	return !slices.ContainsFunc(next.Sentinels, func(addr string) bool { return slices.Contains(l.Sentinels, addr) })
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
