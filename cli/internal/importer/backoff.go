package importer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// stableAfter is how long a stream must last for its copy to count as a success.
	stableAfter                = time.Minute
	minCopyDelay, maxCopyDelay = 5 * time.Second, 5 * time.Minute
)

// copyBackoff spaces out copies that do not last, because each makes the source fork.
type copyBackoff struct {
	delay time.Duration // after the next failure
	until time.Time
	limit string // see [replicaLimit]
	err   error
}

// failed records the failure of a copy, and returns the error to report. The first is retried immediately.
func (b *copyBackoff) failed(now time.Time, limit string, err error) error {
	if b.until, b.limit = now.Add(b.delay), limit; b.delay > 0 {
		err = fmt.Errorf("%w. Each copy forks the source, so the next waits %v. If the source drops the connection, raise its client-output-buffer-limit "+
			"for replicas (now %s): it must hold the writes during a copy", err, b.delay, cmp.Or(limit, "unknown"))
	}
	b.delay, b.err = min(max(3*b.delay, minCopyDelay), maxCopyDelay), err
	return err
}

// check returns an error until the next copy may begin. A new limit ends the wait.
func (b *copyBackoff) check(now time.Time, limit string) error {
	if now.Before(b.until) && limit == b.limit {
		return b.err
	}
	return nil
}

// replicaLimit returns a server's output buffer limit for replicas, or "" if it does not say.
func replicaLimit(c *conn) string {
	value, _ := c.setting("client-output-buffer-limit")
	for class := range slices.Chunk(strings.Fields(value), 4) {
		if class[0] == "slave" || class[0] == "replica" {
			return strings.Join(class[1:], " ")
		}
	}
	return ""
}
