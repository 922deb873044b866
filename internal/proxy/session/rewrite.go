package session

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// prepare returns the bytes to send for a request, or nil if it cannot be sent now.
func (s *Session) prepare(r *request, encoded []byte) []byte {
	inMulti := s.state.multi != nil
	untracked := r.kind == kindPassthrough || r.kind == kindSubscribe && (inMulti || s.sent > 0)
	switch {
	// The request could not be parsed. Do not forward it: it may be a write that a server with higher
	// limits would accept.
	case s.cfg.ReadOnly && r.size == 0 && s.sent == 0:
		s.fail("ERR "+s.parseErr.Error(), ServerClosed)
	case s.cfg.ReadOnly && (untracked || r.writes && s.streamed > 0):
		s.Close(ServerClosed) // a read-only session may be connected to the master, which would execute writes
	case s.cfg.ReadOnly && r.writes:
		// Replace the write with a command that causes an arity error, so that an open MULTI fails too.
		return resp.AppendCommandString(nil, "ECHO")
	case untracked:
		s.passThrough()
	// A failover may have lost a write, which WAIT must not confirm. Delay WAIT until the replies in
	// flight arrive, since they may show that it concerns only newer writes.
	case r.kind == kindWait && s.writes.inDoubt && s.sent > 0:
	case r.kind == kindWait && s.writes.inDoubt:
		s.Close(UnknownOutcome)
	case s.streamed > 0: // part of the request is already sent, so it cannot be rewritten
		if r.kind == kindBlocking {
			r.policy = replayNever
		}
		return encoded
	case r.kind == kindExec:
		if r.aborted = inMulti && s.state.watchLost && !s.state.multi.dirty; r.aborted {
			return resp.AppendCommandString(nil, "DISCARD")
		}
		return encoded
	case r.kind == kindBlocking && !inMulti:
		return s.prepareBlocking(r, encoded)
	default:
		return s.adapt(r.kind, encoded)
	}
	return nil
}

// translate returns the reply that the client expects to a request that prepare has rewritten.
func (s *Session) translate(r *request, start, rest []byte) []byte {
	switch {
	case s.cfg.ReadOnly && r.unknown:
		return []byte("-ERR unknown command or subcommand. The proxy's read port allows only built-in read commands\r\n")
	case s.cfg.ReadOnly && r.writes:
		return []byte("-READONLY You can't write on the proxy's read port.\r\n")
	case r.aborted && isError(start):
		s.Close(StateLost)
		return nil
	case r.aborted && s.state.resp3:
		return []byte("_\r\n")
	case r.aborted:
		return []byte("*-1\r\n")
	case r.kind == kindEvalSHA && hasPrefix(start, "-NOPERM") && (bytes.Contains(start, []byte("'eval'")) || bytes.Contains(start, []byte("'eval_ro'"))):
		return []byte("-NOSCRIPT No matching script. Please use EVAL.\r\n")
	}
	return rest
}

// adapt rewrites a request that refers to a cursor or a script of another server. A scan restarts,
// which repeats elements, as SCAN may do anyway, but skips none. EVALSHA becomes EVAL.
func (s *Session) adapt(k kind, encoded []byte) []byte {
	if k != kindScan && k != kindEvalSHA {
		return encoded
	}
	args := s.shared.parse(encoded)
	switch {
	case k == kindScan && s.staleCursor(args):
		args[cursorIndex(args)] = []byte("0")
	case k == kindEvalSHA && len(args) > 2:
		body, missing := s.shared.missingScript(args[1], s.origin)
		if !missing {
			return encoded
		}
		args[0], args[1] = slices.Concat(args[0][:len("EVAL")], args[0][len("EVALSHA"):]), []byte(body)
	default:
		return encoded
	}
	return resp.AppendCommand(nil, args...)
}

// fetchScript gets a script's body from the server, so that EVALSHA still works after a failover. The
// proxy lacks scripts loaded before it started or through another proxy. It waits until the connection
// is idle, and asks only once per script, because the user may not be allowed to run SCRIPT SHOW.
func (s *Session) fetchScript() {
	c, sha := &s.state, s.unknownScript
	if s.phase != Active || !s.link.resumable || !s.Quiet() || len(s.link.internal) > 0 || c.multi != nil || c.caching != nil {
		return
	}
	s.unknownScript = ""
	if _, asked := s.shared.fetched.get(sha); asked {
		return
	}
	s.shared.fetched.put(sha, struct{}{}, 1)
	s.ask(func(v resp.Value) {
		if v.Err() == nil {
			s.shared.trackScript(kindScriptLoad, [][]byte{2: v.Str}, s.origin)
		}
	}, "SCRIPT", "SHOW", sha)
}

func (s *Session) staleCursor(args [][]byte) bool {
	i := cursorIndex(args)
	if i >= len(args) || string(args[i]) == "0" {
		return false
	}
	key := s.shared.cursorKey(args, args[i])
	if key == s.cursor {
		return s.cursorAt != s.origin
	}
	return s.shared.staleCursor(key, s.origin)
}

// prepareBlocking makes a blocking command repeatable: a resend waits only for the remaining time, and
// XREAD continues from the same IDs.
func (s *Session) prepareBlocking(r *request, encoded []byte) []byte {
	if s.eof {
		return nil
	}
	args := s.shared.parse(encoded)
	if r.resolved != nil {
		args = slices.Clone(*r.resolved)
	} else if s.phase == Active && s.resolveLastIDs(r, args) {
		return nil
	}
	if r.firstSent == 0 {
		r.firstSent = max(s.now(), 1)
	} else {
		shortenTimeout(r, args, s.now()-r.firstSent)
	}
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
			switch {
			case v.Err() != nil:
				r.policy = replayNever
			case len(v.Array) > 0 && len(v.Array[0].Array) > 0:
				resolved[i] = v.Array[0].Array[0].Str
			default:
				resolved[i] = []byte("0-0")
			}
			if len(s.link.internal) == 0 {
				r.resolved = &resolved
			}
		}, "XREVRANGE", string(args[i-streams]), "+", "-", "COUNT", "1")
	}
	return len(s.link.internal) > 0
}

// minTimeoutMillis is the shortest timeout of a resent blocking command. Less could be rounded to 0,
// which means forever.
const minTimeoutMillis = 2

func shortenTimeout(r *request, args [][]byte, elapsed time.Duration) {
	if r.blockOpt {
		i := optionIndex(args, "BLOCK") + 1
		if ms, ok := resp.ParseInt(args[i]); ok && ms > 0 {
			args[i] = strconv.AppendInt(nil, max(ms-elapsed.Milliseconds(), minTimeoutMillis), 10)
		}
		return
	}
	i := len(args) - 1
	if resp.Is(args[0], "BLMPOP") || resp.Is(args[0], "BZMPOP") {
		i = min(i, 1)
	}
	if seconds, ok := resp.ParseFloat(args[i]); ok && seconds > 0 {
		args[i] = strconv.AppendFloat(nil, max(seconds-elapsed.Seconds(), minTimeoutMillis/1e3), 'f', 3, 64)
	}
}
