package service

import (
	"context"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
)

const (
	pollInterval = 100 * time.Millisecond
	// A wait is silent at first, and then explains itself at intervals.
	firstReport, reportInterval = 3 * time.Second, 15 * time.Second
)

// Await calls check until it is done, and returns its error. While it is not done, the error is the
// reason, which progress and the error after limit show.
func Await(ctx context.Context, what string, limit time.Duration, progress func(string), check func() (done bool, err error)) error {
	return AwaitUntil(ctx, what, waits.NewDeadline(limit, nil), progress, check)
}

// AwaitUntil is like Await, for a wait that may include a load or a full sync.
func AwaitUntil(ctx context.Context, what string, deadline *waits.Deadline, progress func(string), check func() (done bool, err error)) error {
	began := time.Now()
	for report := firstReport; ; {
		done, err := check()
		switch waited := time.Since(began); {
		case ctx.Err() != nil:
			return fmt.Errorf("interrupted while waiting for %s", what)
		case done:
			return err
		case deadline.Expired():
			return fmt.Errorf("gave up waiting for %s after %v: %w", what, deadline.Limit, err)
		case waited >= report:
			progress(fmt.Sprintf("Waiting for %s: %v", what, err))
			report = waited + reportInterval
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(pollInterval, min(time.Since(began)/20, time.Second))):
		}
	}
}
