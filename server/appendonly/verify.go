package appendonly

import (
	"github.com/vedette-ha/vedette/internal/platform/durable"
)

// If a file of the AOF is unlinked, moved, replaced or truncated, a rewrite replaces all of them. Until it
// ends, [File.Synced] does not advance, so WAITAOF and a replica's acknowledgements in no-loss mode wait.
// Other writes are still acknowledged, because rejecting them would not protect the earlier ones. If the
// rewrite fails, they are rejected as after a failed fsync.

// Watch returns the periodic check of the AOF's files.
func (a *File) Watch() durable.Watch {
	return durable.Watch{
		Name: "append-only file",
		Verify: func() error {
			if dir := a.checked.Load(); dir != nil {
				return dir.Verify()
			}
			return nil
		},
		Repair: func() error { // Cron starts the rewrite
			if dir := a.checked.Load(); dir != nil {
				return dir.Reclaim()
			}
			return nil
		},
	}
}

// Lost reports whether a restart would not find what was written to the AOF.
func (a *File) Lost() bool { return a.dir != nil && a.dir.Loss() != nil }

// noticeLoss restarts a rewrite that began before the loss was discovered, since its files may be gone
// too, and ends the backoff of one that has failed.
func (a *File) noticeLoss() {
	if !a.Lost() {
		a.replacing = false
	} else if !a.replacing && !a.publishing() {
		if a.rewrite != nil && a.rewrite.rebuild == nil {
			a.Postpone()
		}
		a.replacing, a.retryAt = true, 0
	}
}

// replacementFailed stops acknowledging writes if err kept a lost AOF from being rewritten.
func (a *File) replacementFailed(err error) {
	if a.replacing && a.active != nil {
		a.fail(err)
		a.abandon()
	}
}

// abandonIfLost checks the files now, blocking the event loop, and stops appending to them if they are lost.
func (a *File) abandonIfLost() {
	if a.dir.Verify() == nil {
		return
	}
	if a.awaitPublishing(); a.Lost() {
		a.await(a.active)
		a.abandon()
		a.clearError()
	}
}
