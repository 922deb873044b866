package session

import (
	"bytes"
	"hash/fnv"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Invariant: an identifier is used only on the server that issued it. Identifiers are the cursors of scans and
// searches, and client IDs. A connection pool may get one on one connection and use it on another, so the port records
// their issuers. Where the issuer is out of reach, a scan restarts, which repeats elements, as SCAN may do anyway, but
// skips none. Any other identifier is replaced by one that does not exist.
//
// Two servers can issue the same number. The later one is then given to the client as an *alias*, the number plus a
// multiple of a step, so that a number means one thing on a port. Search cursors are random, and need none.

const (
	maxCursors = 100_000
	// foreignCursorTime is how long after a change of the cursor server an unknown cursor, such as one
	// obtained through another proxy, is assumed to come from the old one.
	foreignCursorTime = 10 * time.Second
	unusedID          = "9223372036854775807"

	cursorAliasStep = 1_000_000_000_000_000
	// clientAliasStep is smaller, because some clients hold an ID in a float64. With maxAliases, it stays below 2^53.
	clientAliasStep = 1_000_000_000_000
	maxAliases      = 9000
)

// identifierType separates identifiers with equal values. Its values are saved.
type identifierType uint8

const (
	scanCursor identifierType = iota
	clientID
	helloID // the slot of cursorState.received for the client ID in the reply to HELLO
	searchCursor
	cursorAlias
)

// identifierKey is the hash of an identifier's type, value and context.
type identifierKey uint64

type identifier struct {
	key    identifierKey
	issuer string // an [Upstream.Server]; empty if there are several candidates
}

func keyOf(t identifierType, parts ...[]byte) identifierKey {
	h := fnv.New64a()
	h.Write(append(bytes.Join(parts, crlf), byte(t)))
	return identifierKey(h.Sum64())
}

// scanKey returns the key of a cursor for the collection and pattern of a scan.
func scanKey(t identifierType, args [][]byte, cursor []byte) identifierKey {
	at := cursorIndex(args)
	parts := append([][]byte{cursor}, args[1:at]...)
	for i := at + 1; i+1 < len(args); i++ {
		if resp.Is(args[i], "MATCH") {
			parts = append(parts, args[i+1])
		}
	}
	return keyOf(t, parts...)
}

func cursorIndex(args [][]byte) int {
	if resp.Is(args[0], "SCAN") {
		return 1
	}
	return 2
}

// usedIdentifiers returns the type and the positions of the identifiers in a request.
func usedIdentifiers(k kind, args [][]byte) (t identifierType, at []int) {
	switch i := cursorIndex(args); {
	case k == kindScan && i < len(args) && string(args[i]) != "0":
		return scanCursor, []int{i}
	case resp.Is(args[0], "FT.CURSOR") && len(args) > 3:
		return searchCursor, []int{3}
	case !resp.Is(args[0], "CLIENT"):
		return 0, nil
	}
	for i, follows := 1, false; i < len(args); i++ {
		id, isNumber := resp.ParseInt(args[i])
		if follows && isNumber && id > 0 { // no server issues any other
			at = append(at, i)
		} else {
			follows = resp.Is(args[i], "ID") || resp.Is(args[i], "UNBLOCK") || resp.Is(args[i], "REDIRECT")
		}
	}
	return clientID, at
}

// cursorState is what a session knows about identifiers.
type cursorState struct {
	received [searchCursor]identifier // the last one of each type
	listed   listing                  // its last CLIENT LIST
	visiting bool                     // the session has moved to its server only for an identifier
	usedAt   time.Duration            // when it last sent a request with one
}

// listing describes a reply to CLIENT LIST, which shows the server's own IDs and no aliases.
type listing struct {
	server string
	maxID  int64
}

// resolved is what an identifier in a request stands for.
type resolved struct {
	issuer string // empty if it is valid nowhere
	known  bool   // otherwise the issuer is presumably the cursor server
	value  []byte // as the issuer knows it
}

// resolve looks up the identifier args[i].
func (c *cursorState) resolve(sh *Shared, t identifierType, args [][]byte, i int) resolved {
	port := sh.lock()
	defer port.Unlock()
	switch t {
	case scanCursor:
		return port.resolveCursor(c.received[scanCursor], args, args[i])
	case clientID:
		return c.resolveClientID(port, args, args[i])
	}
	issued, known := port.issuers.get(keyOf(t, args[i]))
	return resolved{issued.server, known, args[i]}
}

// resolveCursor looks up the cursor of a scan. last is the one that its session has received last.
func (p *portState) resolveCursor(last identifier, args [][]byte, cursor []byte) resolved {
	n, _ := resp.ParseInt(cursor)
	for _, t := range []identifierType{cursorAlias, scanCursor} {
		key := scanKey(t, args, cursor)
		issued, known := p.issuers.get(key)
		if key == last.key {
			issued.server, known = last.issuer, true
		}
		if known && t == cursorAlias {
			return resolved{issued.server, true, strconv.AppendInt(nil, n%cursorAliasStep, 10)}
		}
		if known {
			return resolved{issued.server, true, cursor}
		}
	}
	return resolved{known: n >= cursorAliasStep, value: cursor} // that is another proxy's alias
}

func (c *cursorState) resolveClientID(port *portState, args [][]byte, id []byte) resolved {
	n, _ := resp.ParseInt(id)
	key, value := keyOf(clientID, id), strconv.AppendInt(nil, n%clientAliasStep, 10)
	issuer, known := port.clients.issuerOf(key)
	own := key == c.received[clientID].key || key == c.received[helloID].key
	// Operators take the IDs for CLIENT KILL from a list. Libraries take those for other commands from CLIENT ID.
	fromList := !known || (!own && !resp.Is(args[1], "UNBLOCK") && !resp.Is(args[1], "TRACKING"))
	switch {
	case fromList && n <= c.listed.maxID:
		return resolved{c.listed.server, true, value}
	case !known && n <= port.clients.listed.maxID:
		return resolved{port.clients.listed.server, true, value}
	}
	return resolved{issuer, known || n >= clientAliasStep, value}
}

// withValidIdentifiers returns a request without aliases, and without the identifiers that another server has issued.
func (s *Session) withValidIdentifiers(k kind, encoded []byte) []byte {
	args := s.shared.parse(encoded)
	t, at := usedIdentifiers(k, args)
	changed := false
	for _, i := range at {
		r := s.cursors.resolve(s.shared, t, args, i)
		foreign := r.known && r.issuer != s.link.Server
		if !r.known && t != searchCursor {
			foreign = s.shared.lock().switchedRecently(s.now()) || !s.onCursorServer()
			s.shared.port.Unlock()
		}
		if foreign && t == scanCursor {
			r.value = []byte("0")
		} else if foreign {
			r.value = []byte(unusedID)
		}
		changed = changed || !bytes.Equal(args[i], r.value)
		args[i] = r.value
	}
	if changed {
		return resp.AppendCommand(nil, args...)
	}
	return encoded
}

func (p *portState) switchedRecently(now time.Duration) bool {
	return now-p.switchedAt < foreignCursorTime
}
