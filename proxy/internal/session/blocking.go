package session

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// The timeout of a blocking command runs from when it is the oldest request, whether or not a server has
// it. A client waits only a little longer than that, and an element popped later would be lost.

const (
	// minTimeout is the shortest timeout of a resent blocking command. Less could be rounded to 0, which
	// means forever.
	minTimeout = 2 * time.Millisecond
	// maxUnadjustedDelay is the delay up to which a blocking command is forwarded with its own timeout.
	maxUnadjustedDelay = 10 * time.Millisecond
	// maxTimeout is the timeout above which a command counts as blocking forever.
	maxTimeout = 365 * 24 * time.Hour
)

// blockingTimeout returns a command's timeout and the position of that argument. The timeout is 0 if the
// command blocks forever or is malformed.
func blockingTimeout(r *request, args [][]byte) (timeout time.Duration, i int) {
	unit := time.Second
	switch i = len(args) - 1; {
	case r.blockOpt:
		i, unit = optionIndex(args, "BLOCK")+1, time.Millisecond
		if _, ok := resp.ParseInt(args[i]); !ok {
			return 0, 0
		}
	case len(args) < 3:
		return 0, 0
	case resp.Is(args[0], "BLMPOP") || resp.Is(args[0], "BZMPOP"):
		i = 1
	}
	if n, ok := resp.ParseFloat(args[i]); ok && n > 0 && n*float64(unit) < float64(maxTimeout) {
		return time.Duration(n * float64(unit)), i
	}
	return 0, 0
}

// waitingBlocker returns the oldest request if it is a blocking command that no server has now.
func (s *Session) waitingBlocker() *request {
	if len(s.pending()) == 0 || s.sent > 0 || s.streamed > 0 || s.pending()[0].kind != kindBlocking || s.state.multi != nil {
		return nil
	}
	return &s.pending()[0]
}

// blockingDeadline returns when the session itself replies to a blocking command that has timed out, or 0
// if only a server can reply.
func (s *Session) blockingDeadline() time.Duration {
	r := s.waitingBlocker()
	// An XREAD with resolved IDs is always sent again, because after a nil reply the client's next $ would
	// skip entries.
	if r == nil || r.resolved != nil || s.mayHaveRun() || s.phase == Active && len(s.link.internal) > 0 || s.state.subscribed() && !s.state.resp3 {
		return 0
	}
	timeout := s.nilTimeout(r)
	switch {
	case timeout == 0:
		return 0
	case r.blockedBefore || s.stall.outage:
		return r.startedAt + timeout
	case s.stall.since == 0:
		return 0
	}
	// After an ordinary stall the server gets the command, because an element may have been there all along.
	return max(r.startedAt+timeout, s.stall.since+maxOrdinaryStall)
}

// nilTimeout returns the time after which a blocking command returns nil, or 0 if it never does.
func (s *Session) nilTimeout(r *request) time.Duration {
	args := s.shared.parse(s.bytesOf(r, 0))
	if !timesOutWithNil(args) {
		return 0
	}
	timeout, _ := blockingTimeout(r, args)
	return timeout
}

// timesOutWithNil reports whether nil is a possible reply to a blocking command. TS.READ returns what it
// has, and XREADGROUP with an ID reads history without blocking.
func timesOutWithNil(args [][]byte) bool {
	if resp.Is(args[0], "XREADGROUP") {
		first := optionIndex(args, "STREAMS") + 1
		ids := args[first+(len(args)-first)/2:]
		return first > 0 && !slices.ContainsFunc(ids, func(id []byte) bool { return string(id) != ">" })
	}
	return !resp.Is(args[0], "TS.READ")
}

// timeOutBlocking replies nil to blocking commands whose time has passed, and starts the clock of the next.
func (s *Session) timeOutBlocking() {
	for r := s.waitingBlocker(); r != nil; r = s.waitingBlocker() {
		if r.startedAt == 0 {
			r.startedAt = max(s.now(), 1)
			return
		}
		if deadline := s.blockingDeadline(); deadline == 0 || s.now() < deadline {
			return
		}
		s.stopNumbering() // the server has not counted this request
		s.deliver(s.nullReply())
	}
}

func (s *Session) nullReply() []byte {
	if s.state.resp3 {
		return []byte("_\r\n")
	}
	return []byte("*-1\r\n")
}

// prepareBlocking makes a blocking command repeatable: a resend waits only for the remaining time, and
// XREAD continues from the same IDs.
func (s *Session) prepareBlocking(r *request, encoded []byte) []byte {
	if s.input.closed {
		return nil
	}
	args := s.shared.parse(encoded)
	if r.resolved != nil {
		args = slices.Clone(*r.resolved)
	} else if s.phase == Active && s.resolveLastIDs(r, args) {
		return nil
	}
	if timeout, i := blockingTimeout(r, args); timeout > 0 && s.now()-r.startedAt > maxUnadjustedDelay {
		left := max(r.startedAt+timeout-s.now(), minTimeout)
		if args[i] = strconv.AppendFloat(nil, left.Seconds(), 'f', 3, 64); r.blockOpt {
			args[i] = strconv.AppendInt(nil, left.Milliseconds(), 10)
		}
	}
	// It may now wait indefinitely, which must not count toward the hold timeout of a later failover.
	r.blockedBefore, s.stall.since = true, 0
	return resp.AppendCommand(nil, args...)
}

// resolveLastIDs looks up the last ID of each stream that XREAD reads from $, and reports whether it has
// asked the server. On another server, $ would skip the entries that were added during the failover.
func (s *Session) resolveLastIDs(r *request, args [][]byte) bool {
	if resp.Is(args[0], "TS.READ") && string(args[2]) == "$" {
		r.policy = replayNever
	}
	first := optionIndex(args, "STREAMS") + 1
	if !resp.Is(args[0], "XREAD") || first == 0 || (len(args)-first)%2 != 0 {
		return false
	}
	resolved := make([][]byte, len(args))
	for i, arg := range args {
		resolved[i] = bytes.Clone(arg)
	}
	streams := (len(args) - first) / 2
	for i := first + streams; i < len(args); i++ {
		if string(args[i]) != "$" {
			continue
		}
		s.ask(func(v resp.Value) {
			r := &s.pending()[0] // look r up again: the queue may have been reallocated
			if (clustered{s}).refusesOwnRequest(v) {
				s.reject(v.Text())
				return
			}
			if v.Err() != nil {
				r.policy = replayNever
			} else {
				resolved[i] = s.lastID(v)
			}
			if len(s.link.internal) == 0 {
				r.resolved = &resolved
			}
		}, s.lastEntryCommand(string(args[i-streams]))...)
	}
	return len(s.link.internal) > 0
}

// lastEntryCommand returns the command that reads a stream's last entry. XREAD needs no further
// permission, but Redis accepts its + only from version 7.4.
func (s *Session) lastEntryCommand(key string) []string {
	if s.link.vedette {
		return []string{"XREAD", "STREAMS", key, "+"}
	}
	return []string{"XREVRANGE", key, "+", "-", "COUNT", "1"}
}

// lastID returns the entry's ID from the reply to lastEntryCommand, or 0-0 if the stream is empty.
func (s *Session) lastID(v resp.Value) []byte {
	if s.link.vedette && len(v.Array) == 1 { // RESP2 has a list of pairs where RESP3 has a map
		v = v.Array[0]
	}
	if s.link.vedette && len(v.Array) == 2 {
		v = v.Array[1]
	}
	if len(v.Array) > 0 && len(v.Array[0].Array) > 0 {
		return v.Array[0].Array[0].Str
	}
	return []byte("0-0")
}
