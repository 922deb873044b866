package session

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strings"
	"sync"

	"github.com/vedette-ha/vedette/internal/resp"
)

// A new master lacks the scripts of the old one. If EVALSHA gets NOSCRIPT for a script in the cache, the
// session sends it as EVAL. If the user may not run EVAL, it tries SCRIPT LOAD, and finally delivers the
// reply to the original request. A rewrite therefore never fails where the original would succeed.

const (
	maxScriptBytes      = 16 << 20
	scriptOverheadBytes = 256
	// maxScriptOrigins limits the servers that a script is known to be loaded on.
	maxScriptOrigins = 8
)

// script is an entry of the script cache.
type script struct {
	body     string
	loadedOn []scriptHost
}

// scriptHost is a server process, as one connection knows it.
type scriptHost struct {
	origin
	// connection numbers the port's connections to servers that do not tell their run ID, such as Redis. It
	// is 0 for other servers.
	connection uint64
}

// vouchesFor reports whether what was loaded on h is loaded on the process of an open connection. Without a
// run ID, that holds only if the connection is not newer, since the server may have restarted in between.
func (h scriptHost) vouchesFor(open scriptHost) bool {
	return h.origin == open.origin && h.connection >= open.connection
}

func (sc *script) isLoadedOn(host scriptHost) bool {
	return slices.ContainsFunc(sc.loadedOn, func(h scriptHost) bool { return h.vouchesFor(host) })
}

func (s *Session) scriptHost() scriptHost { return scriptHost{s.origin, s.link.number} }

// numberConnection returns the [scriptHost.connection] of a new connection to o.
func (sh *Shared) numberConnection(o origin) uint64 {
	if o.runID != "" {
		return 0
	}
	port := sh.lock()
	defer port.Unlock()
	port.connections++
	return port.connections
}

// ScriptPool holds the scripts of all ports of a cluster, so that a shard gets those that only others have run.
// The zero value is empty. It is locked after a port's state.
type ScriptPool struct {
	mu     sync.Mutex
	bodies cache[[sha1.Size]byte, string]
}

// ShareScripts adds the port to a pool. Its sessions must not have started.
func (sh *Shared) ShareScripts(pool *ScriptPool) {
	port := sh.lock()
	defer port.Unlock()
	port.pool = pool
}

// with calls f under the lock, unless p is nil.
func (p *ScriptPool) with(f func()) {
	if p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.bodies.limit = maxScriptBytes
		f()
	}
}

// findScript looks in the port's cache, and then in the pool.
func (port *portState) findScript(sum [sha1.Size]byte) (*script, bool) {
	sc, ok := port.scripts.get(sum)
	if !ok {
		port.pool.with(func() {
			if body, pooled := port.pool.bodies.get(sum); pooled {
				sc = &script{body: body}
			}
		})
	}
	return sc, sc != nil
}

func (port *portState) putScript(sum [sha1.Size]byte, sc *script) {
	cost := len(sc.body) + scriptOverheadBytes
	if port.scripts.recent[sum] == nil { // a frequent script does not contend for the pool
		port.pool.with(func() { port.pool.bodies.put(sum, sc.body, cost) })
	}
	port.scripts.put(sum, sc, cost)
}

// scriptForm is how an EVALSHA was last sent.
type scriptForm uint8

const (
	asOriginal scriptForm = iota // and the client gets the reply, whatever it is
	asAttempt                    // unchanged, to a server that may lack the script
	asMissing                    // not yet again, after NOSCRIPT
	asEval
)

// scriptDenials records the ways of loading a script that the server has denied to the session's user.
type scriptDenials struct{ eval, load bool }

// missingScript returns the body of the script that an EVALSHA runs, if the server may lack it and the
// session may be able to supply it.
func (s *Session) missingScript(args [][]byte) (body string, missing bool) {
	if len(args) < 3 || s.state.denied == (scriptDenials{true, true}) {
		return "", false
	}
	port := s.shared.lock()
	defer port.Unlock()
	if sc, ok := port.findScript(decodeSum(args[1])); ok && !sc.isLoadedOn(s.scriptHost()) {
		return sc.body, true
	}
	return "", false
}

// prepareEvalSHA returns the bytes to send for an EVALSHA, or nil if it cannot be sent now.
func (s *Session) prepareEvalSHA(r *request, encoded []byte) []byte {
	args, c := s.shared.parse(encoded), &s.state
	body, missing := s.missingScript(args)
	switch {
	case !missing:
		r.form = asOriginal
		return encoded
	case s.sent > 0: // the reply must be able to cause another attempt
	// A transaction reports NOSCRIPT too late, an attempt would use up CLIENT CACHING, and a script that
	// returns NOSCRIPT itself must not run twice.
	case r.form != asMissing && c.multi == nil && c.caching == nil && !strings.Contains(body, "NOSCRIPT"):
		r.form = asAttempt
		return encoded
	case !c.denied.eval:
		r.form = asEval
		return encodeAsEval(args, body)
	case c.multi == nil:
		s.loadScript(body)
	case s.canReconnect(false):
		s.detach() // restoreTransaction loads the script before MULTI
	default:
		c.denied.load, r.form = true, asOriginal
		return encoded
	}
	return nil
}

func encodeAsEval(args [][]byte, body string) []byte {
	args[0], args[1] = slices.Concat(args[0][:len("EVAL")], args[0][len("EVALSHA"):]), []byte(body)
	return resp.AppendCommand(nil, args...)
}

// takeBackScript handles an error reply to EVALSHA, and reports whether there will be another attempt.
func (s *Session) takeBackScript(r *request, reply []byte) bool {
	inMulti := s.state.multi != nil
	switch {
	case r.form == asAttempt && hasPrefix(reply, "-NOSCRIPT"):
	case r.form == asEval && deniesEval(reply, inMulti) && (!inMulti || s.canReconnect(false)):
		s.state.denied.eval = true
	default:
		return false
	}
	r.form = asMissing
	if s.sendAgain(); inMulti {
		s.detach() // the error has doomed the transaction on this connection
	}
	return true
}

// deniesEval reports whether the server has refused EVAL itself. Outside a transaction, the script could
// also have run and returned an error.
func deniesEval(reply []byte, queued bool) bool {
	if !hasCode(reply, "NOPERM ", "ERR unknown command") {
		return false
	}
	reply = bytes.ToLower(reply)
	return queued || bytes.Contains(reply, []byte("'eval'")) || bytes.Contains(reply, []byte("'eval_ro'"))
}

func (s *Session) loadScript(body string) {
	s.ask(func(v resp.Value) {
		if s.state.denied.load = v.Err() != nil; v.Err() == nil {
			s.shared.trackScript(kindScriptLoad, [][]byte{2: []byte(body)}, s.scriptHost())
		}
	}, "SCRIPT", "LOAD", body)
}

// loadScriptsOf loads the scripts that an open transaction may run, for a user who may not run EVAL.
func (s *Session) loadScriptsOf(tx *transaction) {
	asked := map[string]bool{}
	load := func(requests []request, encoded []byte, hasGaps bool) {
		for _, r := range requests {
			if hasGaps {
				encoded = encoded[r.gap:]
			}
			if r.kind == kindEvalSHA {
				if body, missing := s.missingScript(s.shared.parse(encoded[:r.size])); missing && !asked[body] {
					asked[body] = true
					s.loadScript(body)
				}
			}
			encoded = encoded[r.size:]
		}
	}
	load(tx.queued, tx.encoded, false)
	load(s.pending(), s.in.Bytes(), true)
}

// requeueEvalSHA queues an EVALSHA of an open transaction on a new connection.
func (s *Session) requeueEvalSHA(encoded []byte) {
	args := s.shared.parse(encoded)
	body, missing := s.missingScript(args)
	if !missing || s.state.denied.eval {
		s.askEncoded(s.checkRestored, encoded)
		return
	}
	s.askEncoded(func(v resp.Value) {
		if v.Err() == nil || !deniesEval([]byte("-"+v.Text()), true) {
			s.checkRestored(v)
			return
		}
		s.state.denied.eval = true
		s.detach()
	}, encodeAsEval(args, body))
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
	if !s.shared.claimFetch(sha) {
		return
	}
	s.ask(func(v resp.Value) {
		if v.Err() == nil {
			s.shared.trackScript(kindScriptLoad, [][]byte{2: v.Str}, s.scriptHost())
		}
	}, "SCRIPT", "SHOW", sha)
}

// claimFetch reports whether no session has asked for a script before.
func (sh *Shared) claimFetch(sha string) bool {
	port := sh.lock()
	defer port.Unlock()
	_, asked := port.fetched.get(sha)
	port.fetched.put(sha, struct{}{}, 1)
	return !asked
}

// trackScript updates the script cache after a successful request.
func (sh *Shared) trackScript(k kind, args [][]byte, host scriptHost) {
	port := sh.lock()
	defer port.Unlock()
	if k == kindScriptFlush {
		port.scripts = cache[[sha1.Size]byte, *script]{limit: maxScriptBytes}
		port.fetched = cache[string, struct{}]{limit: port.fetched.limit}
		port.pool.with(func() { port.pool.bodies = cache[[sha1.Size]byte, string]{} })
	}
	if k == kindScriptFlush || len(args) < 3 {
		return
	}
	text := args[1]
	if k == kindScriptLoad {
		text = args[2]
	}
	sum := decodeSum(text)
	if k != kindEvalSHA {
		sum = sha1.Sum(text)
	}
	sc, ok := port.findScript(sum)
	if !ok {
		if k == kindEvalSHA {
			return
		}
		sc = &script{body: string(text)}
	}
	if !sc.isLoadedOn(host) {
		sc.loadedOn = slices.DeleteFunc(sc.loadedOn, host.vouchesFor)
		sc.loadedOn = append(sc.loadedOn[max(len(sc.loadedOn)-maxScriptOrigins+1, 0):], host)
	}
	port.putScript(sum, sc)
}

func (sh *Shared) hasScript(sha []byte) bool {
	port := sh.lock()
	defer port.Unlock()
	_, ok := port.findScript(decodeSum(sha))
	return ok
}

// decodeSum decodes a script's hexadecimal SHA-1 digest. It returns all zeros for invalid text.
func decodeSum(text []byte) (sum [sha1.Size]byte) {
	if len(text) == hex.EncodedLen(sha1.Size) {
		if _, err := hex.Decode(sum[:], text); err == nil {
			return sum
		}
	}
	return [sha1.Size]byte{}
}
