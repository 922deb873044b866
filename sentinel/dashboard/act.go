package dashboard

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
)

const (
	// maxConcurrentActions, together with authFailureDelay, limits the rate of password guessing.
	maxConcurrentActions = 4
	// authFailureDelay delays the response to a wrong password.
	authFailureDelay = 500 * time.Millisecond
	// actTimeout allows for a Raft election or cluster bootstrap in progress.
	actTimeout       = 20 * time.Second
	maxPauseDuration = 10 * 365 * 24 * time.Hour
)

// action is a request to fail over, pause or resume. It must carry the configured credentials and
// repeat the master's name as confirmation.
type action struct {
	verb, master, confirmed string
	to                      string        // failover target, optional
	duration                time.Duration // length of a pause
	user, password          string
}

// httpError rejects an action, before it is attempted, with an HTTP status.
type httpError struct {
	status int
	text   string
}

func (r httpError) Error() string { return r.text }

// act authorizes, validates and performs an action. It returns an [httpError] if the action was not
// attempted.
func (d *dashboard) act(w http.ResponseWriter, r *http.Request, a action) error {
	select {
	case d.actions <- struct{}{}:
		defer func() { <-d.actions }()
	default:
		return httpError{http.StatusTooManyRequests, "too many actions in progress, try again"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), actTimeout)
	defer cancel()
	web.ExtendWriteDeadline(web.ClearReadDeadline(w))
	if err := d.authorize(a); err != nil {
		return err
	}
	if a.confirmed != a.master {
		return httpError{http.StatusBadRequest, "not confirmed: the confirm parameter must be the master's name, " + a.master}
	}
	switch a.verb {
	case "failover":
		return d.FailOver(ctx, a.master, a.to)
	case "pause":
		if a.duration < 0 || a.duration > maxPauseDuration {
			return httpError{http.StatusBadRequest, "the pause duration must be between 0 (until resumed) and ten years"}
		}
		return d.Pause(ctx, a.master, a.duration)
	case "resume":
		return d.Resume(ctx, a.master)
	}
	return httpError{http.StatusNotFound, "unknown action: expected failover, pause or resume"}
}

func (d *dashboard) authorize(a action) error {
	user, password, ok, err := d.Credentials()
	if err != nil {
		return httpError{http.StatusInternalServerError, "the password file cannot be read; see the sentinel's log"}
	}
	if !ok {
		return httpError{http.StatusForbidden,
			"this dashboard is read-only. Set \"sentinel http-user\" and \"sentinel http-password-file\" to enable actions"}
	}
	if constantTimeEqual(a.user, user)&constantTimeEqual(a.password, password) == 1 {
		return nil
	}
	time.Sleep(authFailureDelay) // whatever the client does: a half-close would cancel the request's context
	return httpError{http.StatusUnauthorized, "wrong user or password"}
}

// constantTimeEqual returns 1 if a equals b. It compares hashes, so that timing does not reveal the
// secret's length either.
func constantTimeEqual(a, b string) int {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:])
}
