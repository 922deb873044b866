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
	// actingMax is how many actions are tried at once: passwords cannot be guessed by the
	// thousand.
	actingMax = 4
	// wrongPause is how long the answer to a wrong password is delayed.
	wrongPause = 500 * time.Millisecond
	// actTimeout covers an election that is under way, and sentinels that are still finding each other.
	actTimeout  = 20 * time.Second
	longestSpan = 10 * 365 * 24 * time.Hour
)

// action is something that changes the set. It needs the credentials of the configuration,
// and the name of the master once more.
type action struct {
	verb, master, confirmed string
	to                      string        // failover: this replica
	span                    time.Duration // pause
	user, password          string
}

// refusal is the reason why an action was not tried, for the client that asked for it.
type refusal struct {
	status int
	text   string
}

func (r refusal) Error() string { return r.text }

// act carries an action out. The error is a [refusal] where it was not even tried.
func (d *dashboard) act(w http.ResponseWriter, r *http.Request, a action) error {
	select {
	case d.acting <- struct{}{}:
		defer func() { <-d.acting }()
	default:
		return refusal{http.StatusTooManyRequests, "other actions are being carried out, try again"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), actTimeout)
	defer cancel()
	web.ExtendWriteDeadline(web.ClearReadDeadline(w))
	if err := d.authorize(ctx, a); err != nil {
		return err
	}
	if a.confirmed != a.master {
		return refusal{http.StatusBadRequest, "not confirmed: it takes the name of the master, " + a.master}
	}
	switch a.verb {
	case "failover":
		return d.FailOver(ctx, a.master, a.to)
	case "pause":
		if a.span < 0 || a.span > longestSpan {
			return refusal{http.StatusBadRequest, "a pause is 0 seconds, which is until it is resumed, to ten years"}
		}
		return d.Pause(ctx, a.master, a.span)
	case "resume":
		return d.Resume(ctx, a.master)
	}
	return refusal{http.StatusNotFound, "the actions are failover, pause and resume"}
}

func (d *dashboard) authorize(ctx context.Context, a action) error {
	user, password, ok, err := d.Credentials()
	if err != nil {
		return refusal{http.StatusInternalServerError, "the password file cannot be read; the sentinel's log says why"}
	}
	if !ok {
		return refusal{http.StatusForbidden,
			"this dashboard only shows. With \"sentinel http-user\" and \"sentinel http-password-file\" it can act, too"}
	}
	if same(a.user, user)&same(a.password, password) == 1 {
		return nil
	}
	select {
	case <-time.After(wrongPause):
	case <-ctx.Done():
	}
	return refusal{http.StatusUnauthorized, "wrong user or password"}
}

// same compares in a time that reveals nothing about the secret, not even its length.
func same(a, b string) int {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:])
}
