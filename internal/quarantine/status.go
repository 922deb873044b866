package quarantine

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Status is the quarantine as operators see it. It has no digest and no key.
type Status struct {
	Refusals   []Refusal   `json:"refusals"`
	Exemptions []Exemption `json:"exemptions"`
}

// IsZero reports whether there is nothing to show.
func (s Status) IsZero() bool { return len(s.Refusals)+len(s.Exemptions) == 0 }

// Refusal is an entry that refuses requests or, if Left is 0, has done so within the last hour.
type Refusal struct {
	Entry
	Left time.Duration `json:"left"`
}

// Status returns the status at the given time.
func (s *State) Status(now time.Time) Status {
	status := Status{Refusals: []Refusal{}, Exemptions: append([]Exemption{}, s.orEmpty().Exemptions...)}
	for _, e := range s.next(0, now).Entries {
		if e.For > 0 {
			e.Request = WithoutDigests(e.Request)
			status.Refusals = append(status.Refusals, Refusal{Entry: e, Left: e.Left(now)})
		}
	}
	return status
}

// WithoutDigests returns r for display.
func WithoutDigests(r info.RunningRequest) info.RunningRequest {
	r.Digest, r.KeyDigest = "", ""
	return r
}

// The prefixes of jobs that are neither a script nor a single command.
const (
	FunctionPrefix    = "function:"
	TransactionPrefix = "exec:"
)

// ParseJob returns the job that an operator has typed, as servers name it.
func ParseJob(text string) (string, error) {
	if text == "" || len(text) > info.MaxRequestText || strings.ContainsFunc(text, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return "", errors.New("a job is the SHA-1 of a script, function:NAME, or the name of a command")
	}
	job := strings.ToLower(text)
	if slices.Contains([]string{"eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "exec"}, job) {
		return "", errors.New("name the job that " + strings.ToUpper(job) + " runs: the SHA-1 of a script, function:NAME, or a command")
	}
	return job, nil
}

// IsScript reports whether a job is a script or function, which SHUTDOWN NOSAVE can interrupt.
func IsScript(job string) bool { return isSHA(job) || strings.HasPrefix(job, FunctionPrefix) }

func isSHA(job string) bool { return len(job) == 40 && strings.Trim(job, "0123456789abcdef") == "" }

// DescribeJob returns a job as a noun phrase, such as "the command KEYS".
func DescribeJob(job string) string {
	if name, ok := strings.CutPrefix(job, FunctionPrefix); ok {
		return "the function " + name
	}
	if names, ok := strings.CutPrefix(job, TransactionPrefix); ok {
		return "a transaction of " + strings.ToUpper(strings.ReplaceAll(names, "+", ", "))
	}
	if isSHA(job) {
		return "the script " + job
	}
	return "the command " + strings.ToUpper(strings.ReplaceAll(job, "|", " "))
}

// Describe says which requests of a job s refuses, as in "it is refused with the same arguments".
func (s Scope) Describe() string {
	switch s {
	case SameRequest:
		return "with the same arguments"
	case SameKey:
		return "with the same first key"
	}
	return "with any arguments"
}

// DescribeLeft returns the rest of a refusal in seconds, rounded up, so that a retry after that time succeeds.
func DescribeLeft(left time.Duration) string {
	return strconv.Itoa(int((left+time.Second-1)/time.Second)) + " s"
}

// DescribeClient returns the sender of r, as in "the user shop at 10.0.0.7:41234 (worker-3)".
func DescribeClient(r *info.RunningRequest) string {
	text := "the user " + r.User
	if r.Client != "" {
		text += " at " + r.Client
	}
	if r.ClientName != "" {
		text += " (" + r.ClientName + ")"
	}
	return text
}
