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

const (
	maxCursors = 100_000
	// foreignCursorTime is how long after a change of the cursor server an unknown cursor, such as one
	// obtained through another proxy, is assumed to come from the old one.
	foreignCursorTime = 10 * time.Second
	unusedID          = "9223372036854775807"
)

// identifierType separates identifiers with equal values. Its values are saved.
type identifierType uint8

const (
	scanCursor identifierType = iota
	clientID
	helloID // a client ID that a client of the read port may have taken from HELLO
	searchCursor
)

// identifierKey is the hash of an identifier's type, value and context.
type identifierKey uint64

type identifier struct {
	key    identifierKey
	issuer origin
}

func keyOf(t identifierType, parts ...[]byte) identifierKey {
	h := fnv.New64a()
	h.Write(append(bytes.Join(parts, crlf), byte(t)))
	return identifierKey(h.Sum64())
}

// scanKey returns the key of a cursor for the collection and pattern of a scan.
func scanKey(args [][]byte, cursor []byte) identifierKey {
	at := cursorIndex(args)
	parts := append([][]byte{cursor}, args[1:at]...)
	for i := at + 1; i+1 < len(args); i++ {
		if resp.Is(args[i], "MATCH") {
			parts = append(parts, args[i+1])
		}
	}
	return keyOf(scanCursor, parts...)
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
		if _, isNumber := resp.ParseInt(args[i]); follows && isNumber {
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
	listedOn origin                   // where the session last ran CLIENT LIST or CLIENT INFO
	visiting bool                     // the session has moved to its server only for an identifier
	usedAt   time.Duration            // when it last sent a request with one
}

// issuerOf returns the server that issued args[i]. It is known but zero if there are several candidates.
func (c *cursorState) issuerOf(sh *Shared, t identifierType, args [][]byte, i int) (issuer origin, known bool) {
	key := keyOf(t, args[i])
	if t == scanCursor {
		key = scanKey(args, args[i])
	}
	if last := c.received[scanCursor]; key == last.key {
		return last.issuer, true
	}
	port := sh.lock()
	defer port.Unlock()
	if issuer, known = port.issuers.get(key); t != clientID {
		return issuer, known
	}
	if c.listedOn != (origin{}) && (!known || c.listedOn == port.cursorOrigin) {
		return c.listedOn, true
	} else if known {
		return issuer, true
	}
	for _, addr := range sh.servers {
		if candidate, ok := port.issuers.get(keyOf(helloID, args[i], []byte(addr))); ok && known {
			return origin{}, true
		} else if ok {
			issuer, known = candidate, true
		}
	}
	return issuer, known
}

// record notes the identifier in the reply of server o to a request.
func (c *cursorState) record(sh *Shared, k kind, args [][]byte, reply []byte, o origin) {
	port := sh.lock()
	defer port.Unlock()
	lastNumber := bytes.TrimSpace(reply[bytes.LastIndexByte(reply, ':')+1:])
	switch t, at := usedIdentifiers(k, args); {
	case len(args) < 2:
	case k == kindScan:
		c.received[scanCursor] = port.scanned(args, firstString(reply), o, sh.Now)
	case resp.Is(args[0], "FT.AGGREGATE") && string(lastNumber) != "0":
		port.issuers.put(keyOf(searchCursor, lastNumber), o, 1)
	case t == searchCursor && (reply[0] == '+' || string(lastNumber) == "0"):
		port.issuers.delete(keyOf(t, args[at[0]]))
	case t == clientID && resp.Is(args[1], "ID"):
		port.replace(&c.received[clientID], identifier{keyOf(clientID, lastNumber), o})
	case t == clientID && (resp.Is(args[1], "LIST") || resp.Is(args[1], "INFO")):
		c.listedOn = o
	}
}

// recordHello notes the client ID in a reply to HELLO.
func (c *cursorState) recordHello(sh *Shared, reply []byte, u *Upstream) {
	hello, _ := decode(reply)
	if id, ok := hello.Lookup("id"); ok {
		port := sh.lock()
		defer port.Unlock()
		port.replace(&c.received[helloID], identifier{keyOf(helloID, strconv.AppendInt(nil, id.Int, 10), []byte(u.Addr)), origin{server: u.Server}})
	}
}

// release forgets the client IDs of a closed session. Its client knows that they are no longer valid.
func (c *cursorState) release(sh *Shared) {
	for _, t := range []identifierType{clientID, helloID} {
		if c.received[t].key != 0 {
			sh.lock().replace(&c.received[t], identifier{})
			sh.port.Unlock()
		}
	}
}

// replace records next, unless it is zero, instead of a session's previous identifier.
func (p *portState) replace(previous *identifier, next identifier) {
	if issuer, _ := p.issuers.get(previous.key); issuer == previous.issuer {
		p.issuers.delete(previous.key)
	}
	if *previous = next; next.key != 0 {
		p.issuers.put(next.key, next.issuer, 1)
	}
}

// scanned records that server o replied to a scan with the cursor in next, and forgets the request's own cursor.
func (p *portState) scanned(args [][]byte, next []byte, o origin, now time.Duration) identifier {
	if cursorIndex(args) >= len(args) {
		return identifier{}
	}
	if o != p.cursorOrigin {
		p.switchedAt = now // cursors of another server are still in use
	}
	p.issuers.delete(scanKey(args, args[cursorIndex(args)]))
	key, issuer := scanKey(args, next), o
	// An identical scan may hold the same value from another server. Both must then restart.
	if other, taken := p.issuers.get(key); taken && other != o && p.switchedRecently(now) {
		issuer = origin{}
	}
	if string(next) != "0" {
		p.issuers.put(key, issuer, 1)
	}
	return identifier{key, o}
}

func (p *portState) switchedRecently(now time.Duration) bool {
	return now-p.switchedAt < foreignCursorTime
}

// withValidIdentifiers returns a request without the identifiers that another server has issued.
func (s *Session) withValidIdentifiers(k kind, encoded []byte) []byte {
	args := s.shared.parse(encoded)
	t, at := usedIdentifiers(k, args)
	changed := false
	for _, i := range at {
		issuer, known := s.cursors.issuerOf(s.shared, t, args, i)
		foreign := known && !issuer.is(s.origin)
		if !known && t == scanCursor {
			foreign = s.shared.lock().switchedRecently(s.now()) || !s.onCursorServer()
			s.shared.port.Unlock()
		}
		if changed = changed || foreign; foreign && t == scanCursor {
			args[i] = []byte("0")
		} else if foreign {
			args[i] = []byte(unusedID)
		}
	}
	if changed {
		return resp.AppendCommand(nil, args...)
	}
	return encoded
}
