package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"
)

// The lease keeps a second `vedette backup run` from recording into the same location. It is advisory:
// an overlap only stores duplicates. It needs neither conditional writes nor synchronized clocks, because
// a newcomer watches whether it is still being renewed.
const (
	leaseObject = "writer.json"
	// RenewalPeriod is how often the holder must call [Lease.Renew].
	RenewalPeriod = 3 * time.Second
	leaseTimeout  = 10 * time.Second
	maxLeaseSize  = 4 << 10
)

// holder is the contents of the lease object.
type holder struct {
	ID   string `json:"id"`
	Host string `json:"host"`
	PID  int    `json:"pid"`
	// PIDSpace identifies the boot and the PID namespace in which PID is meaningful; empty if unknown.
	PIDSpace string    `json:"pid_space"`
	Renewed  time.Time `json:"renewed"`
}

// BusyError means that another process is recording into the location.
type BusyError struct {
	location string
	holder   holder
}

func (e *BusyError) Error() string {
	return fmt.Sprintf("another `vedette backup run` is writing to %s (host %q, pid %d): stop it, or use another location",
		e.location, e.holder.Host, e.holder.PID)
}

// Lease is the right to record into a location. It is not safe for concurrent use.
type Lease struct {
	archive *Archive
	holder  holder
}

// Acquire takes the lease. If it is held, Acquire waits until the holder either renews it, which yields
// a *BusyError, or has evidently stopped.
func (a *Archive) Acquire(ctx context.Context) (*Lease, error) {
	host, _ := os.Hostname() // only for messages
	l := &Lease{a, holder{ID: NewID(time.Now()), Host: host, PID: os.Getpid(), PIDSpace: pidSpace()}}
	first, err := a.readLease(ctx)
	current := first
	for began := time.Now(); err == nil && current.ID != "" && !current.exited(l.holder.PIDSpace); {
		if current != first {
			return nil, &BusyError{a.Store.String(), current}
		}
		if time.Since(began) >= leaseTimeout {
			break
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(RenewalPeriod / 6):
		}
		current, err = a.readLease(ctx)
	}
	if err != nil {
		return nil, err
	}
	return l, l.write(ctx)
}

// Renew extends the lease. It returns a *BusyError if another process has taken it.
func (l *Lease) Renew(ctx context.Context) error {
	current, err := l.archive.readLease(ctx)
	if err != nil {
		return err
	}
	if current.ID != "" && current.ID != l.holder.ID {
		return &BusyError{l.archive.Store.String(), current}
	}
	return l.write(ctx)
}

// Release lets a successor start immediately. If it fails, the lease times out.
func (l *Lease) Release(ctx context.Context) {
	if current, err := l.archive.readLease(ctx); err == nil && current.ID == l.holder.ID {
		_ = l.archive.Store.Delete(ctx, leaseObject)
	}
}

func (l *Lease) write(ctx context.Context) error {
	l.holder.Renewed = time.Now().UTC()
	text, err := json.Marshal(l.holder)
	if err != nil {
		return err
	}
	return l.archive.putBytes(ctx, leaseObject, append(text, '\n'))
}

// readLease returns the zero holder if the lease is absent or unreadable.
func (a *Archive) readLease(ctx context.Context) (h holder, err error) {
	text, err := a.head(ctx, leaseObject, maxLeaseSize)
	if errors.Is(err, fs.ErrNotExist) || err == nil && json.Unmarshal(text, &h) != nil {
		return holder{}, nil
	}
	return h, err
}

// exited reports whether h was a process in the given PID space that no longer exists.
func (h holder) exited(space string) bool {
	return space != "" && h.PIDSpace == space && h.PID > 0 && errors.Is(syscall.Kill(h.PID, 0), syscall.ESRCH)
}

func pidSpace() string {
	boot, err1 := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err2 := os.Readlink("/proc/self/ns/pid")
	if err1 != nil || err2 != nil {
		return ""
	}
	return strings.TrimSpace(string(boot)) + " " + namespace
}
