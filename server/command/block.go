package command

import (
	"math"
	"math/big"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Wait describes the condition that a blocked command waits for: a value of type Kind is created or
// extended at one of Keys in the selected database.
type Wait struct {
	Kind    keyspace.Kind
	Keys    [][]byte
	Timeout time.Duration // 0 means no timeout

	// Retry, if nonzero, reruns the command after this delay even if no key changes. XREADGROUP CLAIM
	// uses it to wake up when a pending entry reaches the minimum idle time.
	Retry time.Duration

	// OrGone also unblocks the client when a key is deleted or changes type. XREADGROUP needs this
	// because its consumer group disappears with the key.
	OrGone bool

	// Args, if set, replaces the original command when it is rerun. XREAD uses it to pin $ to the last
	// entry ID at the time of blocking.
	Args [][]byte

	// AtEnd, if set, is a read-only command that produces the reply on timeout, instead of a null
	// array. With OrGone it also runs when the key is deleted. TS.READ uses it to return the samples
	// available so far.
	AtEnd [][]byte
}

// Block blocks the client and returns true; the handler must then return without replying. When one of
// the keys becomes ready, the handler runs again from the start and either replies or blocks again. The
// timeout counts from the first call. On timeout the server replies with a null array, unless [Wait]
// specifies otherwise. The contents of w are copied.
//
// Block returns false if blocking is not allowed, for example in a transaction. The handler must then
// send its timeout reply.
//
// Clients blocked on the same key are served in FIFO order. Each runs as a separate command after the
// command or transaction that made the key ready, so its writes are propagated after the push.
func (c *Ctx) Block(w Wait) bool { return c.Host.Block(c, &w) }

// Errors for invalid timeout arguments.
var (
	errTimeoutNotFloat = resp.Errorf("ERR timeout is not a float or out of range")
	errTimeoutNotInt   = resp.Errorf("ERR timeout is not an integer or out of range")
	errTimeoutNegative = resp.Errorf("ERR timeout is negative")
	errTimeoutRange    = resp.Errorf("ERR timeout is out of range")
)

// maxTimeout caps timeouts at 100 years so that they fit in a time.Duration.
const maxTimeout = 100 * 365 * 24 * time.Hour

// TimeoutSeconds parses a timeout in seconds and rounds it up to whole milliseconds. Zero means no
// timeout.
func (c *Ctx) TimeoutSeconds(arg []byte) (time.Duration, error) {
	if n, ok := resp.ParseInt(arg); ok && -1<<32 < n && n < 1<<32 {
		return c.timeout(n * 1000)
	}
	f, inf, ok := parseLongDouble(arg)
	switch {
	case !ok:
		return 0, errTimeoutNotFloat
	case inf > 0:
		return 0, errTimeoutRange
	case inf < 0:
		return 0, errTimeoutNegative
	}
	f.Mul(f, big.NewFloat(1000))
	if f.Cmp(big.NewFloat(math.MaxInt64)) > 0 {
		return 0, errTimeoutRange
	}
	ms, accuracy := f.Int64()
	if accuracy == big.Below {
		ms++
	}
	return c.timeout(ms)
}

// TimeoutMillis parses a timeout in whole milliseconds. Zero means no timeout.
func (c *Ctx) TimeoutMillis(arg []byte) (time.Duration, error) {
	ms, ok := resp.ParseInt(arg)
	if !ok {
		return 0, errTimeoutNotInt
	}
	return c.timeout(ms)
}

func (c *Ctx) timeout(ms int64) (time.Duration, error) {
	switch {
	case ms < 0:
		return 0, errTimeoutNegative
	case ms > math.MaxInt64-c.Now:
		return 0, errTimeoutRange
	case ms > maxTimeout.Milliseconds():
		return maxTimeout, nil
	}
	return time.Duration(ms) * time.Millisecond, nil
}
