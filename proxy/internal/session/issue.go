package session

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// This file records the identifiers in replies, and replaces those that are taken by aliases. See identifiers.go.

// issuance is the record of a cursor.
type issuance struct {
	server string // empty if there are several candidates
	extra  int    // how many identical scans hold it besides the first
}

// clientTable has the issuers of the client IDs that a port has given out.
type clientTable struct {
	held   map[identifierKey]issuance   // those of open sessions, which are never evicted
	past   cache[identifierKey, string] // a client may use an ID after its connection has closed
	listed listing                      // the last one of any session
}

func (t *clientTable) issuerOf(key identifierKey) (server string, known bool) {
	if h, ok := t.held[key]; ok {
		return h.server, true
	}
	return t.past.get(key)
}

// issue returns the number under which clients know the ID of a server.
func (t *clientTable) issue(id int64, server string) (number []byte, issued identifier) {
	for i := range int64(maxAliases) {
		n := id + i*clientAliasStep
		number = strconv.AppendInt(number[:0], n, 10)
		key := keyOf(clientID, number)
		issuer, known := t.issuerOf(key)
		listedElsewhere := n <= t.listed.maxID && t.listed.server != server
		if issuer == server || (!known && !listedElsewhere) {
			t.past.put(key, server, 1)
			return number, identifier{key, server}
		}
	}
	return []byte(unusedID), identifier{}
}

// replace makes a session hold next, unless it is zero, instead of its previous ID.
func (t *clientTable) replace(previous *identifier, next identifier) {
	if h, ok := t.held[previous.key]; ok && h.extra > 0 {
		t.held[previous.key] = issuance{h.server, h.extra - 1}
	} else if ok {
		delete(t.held, previous.key)
		t.past.put(previous.key, h.server, 1)
	}
	*previous = next
	if h, ok := t.held[next.key]; ok {
		t.held[next.key] = issuance{h.server, h.extra + 1}
	} else if next.key != 0 {
		t.held[next.key] = issuance{server: next.issuer}
	}
}

// release lets the port evict the client IDs of a closed session.
func (c *cursorState) release(sh *Shared) {
	for _, t := range []identifierType{clientID, helloID} {
		if c.received[t].key != 0 {
			sh.lock().clients.replace(&c.received[t], identifier{})
			sh.port.Unlock()
		}
	}
}

// issuesIdentifier reports whether the reply may have an identifier.
func (c class) issuesIdentifier() bool {
	return c.kind == kindScan || c.kind == kindIdentifier || c.kind == kindHello
}

// issueIdentifiers records the identifiers in the reply to r, and returns that reply with any aliases. If whole is
// false, reply is only the start of one that has been streamed, and stays as it is.
func (s *Session) issueIdentifiers(r *request, reply []byte, whole bool) []byte {
	tx := s.state.multi
	if tx == nil {
		return s.issue(r.kind, s.bytesOf(r, 0), reply, whole)
	}
	executed := r.kind == kindExec && reply[0] == '*' && !hasPrefix(reply, "*-1")
	if !executed || !slices.ContainsFunc(tx.queued, func(r request) bool { return r.issuesIdentifier() }) {
		return reply
	}
	header := bytes.IndexByte(reply, '\n') + 1
	out, rest, encoded := bytes.Clone(reply[:header]), reply[header:], tx.encoded
	for queued := tx.queued; len(queued) > 0; {
		n, done, _ := new(framer).scan(rest)
		if !done {
			break
		}
		element := rest[:n]
		if element[0] != '>' {
			if queued[0].issuesIdentifier() {
				element = s.issue(queued[0].kind, encoded[:queued[0].size], element, whole)
			}
			encoded, queued = encoded[queued[0].size:], queued[1:]
		}
		out, rest = append(out, element...), rest[n:]
	}
	return append(out, rest...)
}

// issue is issueIdentifiers for one executed request.
func (s *Session) issue(k kind, encoded, reply []byte, whole bool) []byte {
	if k == kindExec || isError(reply) {
		return reply
	}
	c, args, server := &s.cursors, s.shared.parse(encoded), s.link.Server
	if s.phase == Handshaking { // it is a stored reply
		server = s.origin.server
	}
	port := s.shared.lock()
	defer port.Unlock()
	lastNumber := bytes.TrimSpace(reply[bytes.LastIndexByte(reply, ':')+1:])
	switch t, at := usedIdentifiers(k, args); {
	case k == kindHello:
		return port.clients.issueAfter(reply, "$2\r\nid\r\n:", server, &c.received[helloID])
	case len(args) < 2:
	case k == kindScan && cursorIndex(args) < len(args):
		return c.scanned(port, args, reply, whole, server, s.now())
	case resp.Is(args[0], "FT.AGGREGATE") && string(lastNumber) != "0":
		port.issuers.put(keyOf(searchCursor, lastNumber), issuance{server: server}, 1)
	case t == searchCursor && (reply[0] == '+' || string(lastNumber) == "0"):
		port.issuers.delete(keyOf(t, args[at[0]]))
	case t == clientID && resp.Is(args[1], "ID"):
		return port.clients.issueAfter(reply, ":", server, &c.received[clientID])
	case t == clientID && resp.Is(args[1], "INFO") && whole:
		header, body, _ := bytes.Cut(reply, crlf)
		body = port.clients.issueAfter(body, "id=", server, &c.received[clientID])
		return slices.Concat(header[:1], strconv.AppendInt(nil, int64(len(body)-len(crlf)), 10), crlf, body)
	case t == clientID && resp.Is(args[1], "LIST") && len(at) == 0:
		c.listed = listing{server, highestListedID(reply, whole)}
		port.clients.listed = c.listed
	}
	return reply
}

// issueAfter issues the client ID that follows the first prefix in reply, and makes a session hold it.
func (t *clientTable) issueAfter(reply []byte, prefix, server string, held *identifier) []byte {
	_, rest, _ := bytes.Cut(reply, []byte(prefix))
	id, digits := leadingNumber(rest)
	if digits == 0 {
		return reply
	}
	number, issued := t.issue(id, server)
	t.replace(held, issued)
	return slices.Concat(reply[:len(reply)-len(rest)], number, rest[digits:])
}

// leadingNumber returns the number with which b starts, and its length. That is 0 if there is none.
func leadingNumber(b []byte) (n int64, digits int) {
	digits = len(b) - len(bytes.TrimLeft(b, "0123456789"))
	n, ok := resp.ParseInt(b[:digits])
	if !ok {
		return 0, 0
	}
	return n, digits
}

// highestListedID returns the highest ID in a reply to CLIENT LIST.
func highestListedID(reply []byte, whole bool) (highest int64) {
	if !whole {
		return clientAliasStep - 1
	}
	for line := range bytes.Lines(reply) {
		_, rest, _ := bytes.Cut(line, []byte("id="))
		id, _ := leadingNumber(rest)
		highest = max(highest, id)
	}
	return highest
}

// scanned records the cursor in a server's reply to a scan, and forgets the request's own.
func (c *cursorState) scanned(port *portState, args [][]byte, reply []byte, whole bool, server string, now time.Duration) []byte {
	if server != port.cursorServer {
		port.switchedAt = now // cursors of another server are still in use
	}
	port.consume(scanKey(scanCursor, args, args[cursorIndex(args)]))
	port.consume(scanKey(cursorAlias, args, args[cursorIndex(args)]))
	next := firstString(reply)
	n, isNumber := resp.ParseInt(next)
	mayAlias := whole && isNumber && n < cursorAliasStep
	cursor, key := next, scanKey(scanCursor, args, next)
	other, taken := port.issuers.get(key)
	for i := int64(1); taken && other.server != server && mayAlias && i < maxAliases; i++ {
		cursor = strconv.AppendInt(nil, n+i*cursorAliasStep, 10)
		key = scanKey(cursorAlias, args, cursor)
		other, taken = port.issuers.get(key)
	}
	c.received[scanCursor] = identifier{key, server}
	switch {
	case string(next) == "0":
	case !taken:
		port.issuers.put(key, issuance{server: server}, 1)
	case other.server == server:
		port.issuers.put(key, issuance{server, other.extra + 1}, 1)
	default: // both scans must restart
		port.issuers.put(key, issuance{}, 1)
	}
	if bytes.Equal(cursor, next) {
		return reply
	}
	lines := bytes.SplitN(reply, crlf, 4) // the array's header, the cursor's header, the cursor, the elements
	return slices.Concat(lines[0], crlf, []byte("$"+strconv.Itoa(len(cursor))), crlf, cursor, crlf, lines[3])
}

// consume records that one scan no longer holds a cursor.
func (p *portState) consume(key identifierKey) {
	if issued, known := p.issuers.get(key); known && issued.extra > 0 {
		p.issuers.put(key, issuance{issued.server, issued.extra - 1}, 1)
	} else {
		p.issuers.delete(key)
	}
}
