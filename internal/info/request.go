package info

import (
	"math"
	"net/url"
	"strconv"
	"time"
)

// RunningRequest is the part of a heartbeat that names the client request on which the event loop is working. It has
// no key and no value. The zero value means that no request has been running for long.
//
// Administrative commands and replicated commands are never named.
type RunningRequest struct {
	// ID is unique among the requests of all servers.
	ID string `json:"id"`
	// Session is the CLIENT ID of its connection. In a proxy's resumable session, Number is its request number
	// plus 1, and otherwise 0.
	Session, Number int64 `json:"-"`

	Client     string `json:"client,omitempty"` // host:port
	ClientName string `json:"client_name,omitempty"`
	User       string `json:"user"`
	// Job is the SHA-1 of a script, "function:" and the name of a function, or the name of any other command.
	// A transaction is named after the command that has used most of its time or, without one, "exec:" and the
	// names of its commands.
	Job string `json:"job"`
	// Digest identifies the user, database, job and all arguments, and KeyDigest the same with only the first key.
	// Both are keyed with a secret that the sentinels give to the servers.
	Digest    string `json:"digest,omitempty"`
	KeyDigest string `json:"key_digest,omitempty"`

	// Elapsed is how long it has been running, without the time in which the whole process was stalled. CPU is
	// the CPU time that the process has used meanwhile, up to one core.
	Elapsed time.Duration `json:"elapsed"`
	CPU     time.Duration `json:"cpu"`
	// Killable is set if SCRIPT KILL or FUNCTION KILL would end it.
	Killable bool `json:"killable,omitempty"`
	// Restart says what the server would lose if it restarted now. It is empty if the server cannot restart itself.
	Restart RestartEffect `json:"restart,omitempty"`
}

// QuarantineField is the field of INFO replication that identifies a server's list of refused requests.
const QuarantineField = "vedette_quarantine"

// RestartEffect is what a server loses if its process ends without a final save.
type RestartEffect string

// Restart effects. Any other value counts as [RestartLosesData].
const (
	RestartKeepsData    RestartEffect = "keeps"   // the AOF has every acknowledged write
	RestartEmptiesCache RestartEffect = "empties" // the server evicts keys, and has no persistence
	RestartLosesData    RestartEffect = "loses"
)

// minCPUShare is the inverse of the share of a core that a request must use to be responsible for its duration.
// It tolerates a busy host, but not one that swaps or is mostly paused.
const minCPUShare = 4

// UsedItsTime reports whether the request was computing, rather than waiting for a stalled host.
func (r *RunningRequest) UsedItsTime() bool { return r.CPU >= r.Elapsed/minCPUShare }

// Nears reports whether the request has run for most of limit. Its age is sampled, and other timers that
// began with it can expire slightly earlier.
func (r *RunningRequest) Nears(limit time.Duration) bool { return r.Elapsed >= limit*3/4 }

// MaxRequestText is the most bytes of a name that a heartbeat holds. Escaping can triple them.
const MaxRequestText = 128

// appendFields passes the fields of r to a heartbeat's encoder, which omits empty values.
func (r *RunningRequest) appendFields(text func(name, value string)) {
	if r.ID == "" {
		return
	}
	number := func(name string, n int64) {
		if n > 0 {
			text(name, strconv.FormatInt(n, 10))
		}
	}
	text("request", r.ID)
	number("request_session", r.Session)
	number("request_number", r.Number)
	text("request_client", url.QueryEscape(r.Client))
	text("request_client_name", url.QueryEscape(r.ClientName))
	text("request_user", url.QueryEscape(r.User))
	text("request_job", url.QueryEscape(r.Job))
	text("request_digest", r.Digest)
	text("request_key_digest", r.KeyDigest)
	number("request_usec", r.Elapsed.Microseconds())
	number("request_cpu_usec", r.CPU.Microseconds())
	if r.Killable {
		text("request_killable", "1")
	}
	text("restart", string(r.Restart))
}

// parseRunningRequest is the inverse of appendFields. text returns the value of a field, or "".
func parseRunningRequest(text func(name string) string) RunningRequest {
	if text("request") == "" {
		return RunningRequest{}
	}
	escaped := func(name string) string {
		value, _ := url.QueryUnescape(text(name)) // empty if it is invalid
		return value[:min(len(value), MaxRequestText)]
	}
	return RunningRequest{
		ID:      text("request"),
		Session: clamp(text("request_session"), 0, math.MaxInt64), Number: clamp(text("request_number"), 0, math.MaxInt64),
		Client: escaped("request_client"), ClientName: escaped("request_client_name"), User: escaped("request_user"),
		Job: escaped("request_job"), Digest: text("request_digest"), KeyDigest: text("request_key_digest"),
		Elapsed: micros(text("request_usec")), CPU: micros(text("request_cpu_usec")),
		Killable: text("request_killable") == "1", Restart: RestartEffect(text("restart")),
	}
}
