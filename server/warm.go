package server

import (
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/extensions"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// warm brings the entries that the next commands of a pipeline need into the processor's cache, and
// returns the number of those commands: it is to be called again after them.
func (c *session) warm(buf []byte) (n int) {
	args, used := resp.Peek(buf)
	if used == 0 {
		return 1
	}
	db, first := c.ctx.DB, args[0]
	many, again := db.Len() >= warmWorth, isAgain(buf[used:], first)
	n = keyspace.WarmMax
	if many && !again {
		n = c.warmKeys(buf) // before a look at the first one, which would be waited for alone
	}
	large, isLarge := db.Warmer(first[:min(len(first), warmKeyMax)])
	switch {
	case isLarge:
		n = c.warmElements(large, buf)
	case many && again && large == nil: // a small collection is read by the first command
		n = c.warmKeys(buf)
	}
	return n
}

// isAgain reports whether the next command of a pipeline is about a key, too.
func isAgain(buf, key []byte) bool {
	args, used := resp.Peek(buf)
	return used > 0 && string(args[0]) == string(key)
}

// warmKeys warms the keys of commands.
func (c *session) warmKeys(buf []byte) (n int) {
	var keys [keyspace.WarmMax][]byte
	for n < len(keys) {
		args, used := resp.Peek(buf)
		if used == 0 {
			break
		}
		key := keyAmong(args)
		keys[n] = key[:min(len(key), warmKeyMax)]
		n++
		buf = buf[used:]
	}
	c.srv.warmed ^= c.ctx.DB.Warm(keys[:n])
	return n
}

// warmElements warms the elements that commands are about, of those that have the same large
// collection as the first one.
func (c *session) warmElements(large keyspace.Warmer, buf []byte) (n int) {
	elements := c.srv.elements[:0]
	var first []byte
	for ; n < keyspace.WarmMax; n++ {
		args, used := resp.Peek(buf)
		if used == 0 {
			break
		}
		if n == 0 {
			first = args[0]
		}
		if string(args[0]) == string(first) {
			e := element(large.Kind(), args)
			elements = append(elements, e[:min(len(e), warmKeyMax)])
		}
		buf = buf[used:]
	}
	if drawn, ok := large.(keyspace.DrawWarmer); ok && elements[0] == nil { // such as SPOP: any will do
		c.srv.warmed ^= drawn.WarmDraws(c.srv.space.Draws(), len(elements))
	} else {
		c.srv.warmed ^= large.Warm(elements)
	}
	clear(elements)
	return n
}

// readAhead reads what the next clients have sent before any of it is executed, and does for their
// first commands what warm does for those of one client.
func (s *Server) readAhead(evs []netpoll.Event) {
	var (
		keys [keyspace.WarmMax][]byte
		db   *keyspace.DB
		n    int
	)
	room := s.ahead
	for i := range evs {
		c, ok := evs[i].Owner.(*session)
		if !ok || !evs[i].Readable || !c.readsAhead() || len(room) < readSize {
			continue
		}
		size, err := c.conn.Read(room[:readSize])
		if err != nil {
			continue // readFrom finds the same
		}
		c.ahead, room = room[:size], room[size:]
		args, used := resp.Peek(c.ahead)
		if used > 0 && (db == nil || db == c.ctx.DB) {
			key := keyAmong(args)
			db, keys[n] = c.ctx.DB, key[:min(len(key), warmKeyMax)]
			n++
		}
	}
	if n > 1 && db.Len() >= warmWorth {
		s.warmed ^= db.Warm(keys[:n])
	}
}

// readsAhead reports whether the next bytes begin a command that is executed as soon as it is the
// session's turn. Only our master can be made to wait by somebody else.
func (c *session) readsAhead() bool {
	return !c.closed && c.ahead == nil && len(c.in) == 0 && !c.isBlocked() && c.upload == nil && !c.receives()
}

// keyAmong is the argument that is a key: mostly the first, with EVALSHA the third.
func keyAmong(args [3][]byte) []byte {
	if len(args[0]) == extensions.SHALength && len(args[1]) == 1 && args[2] != nil {
		return args[2]
	}
	return args[0]
}

// element is the argument that names an element of a collection, in the commands met
// most: ZADD has a score before it.
func element(k keyspace.Kind, args [3][]byte) []byte {
	if k == keyspace.ZSet && args[2] != nil {
		return args[2]
	}
	return args[1]
}

// warmWorth is how many keys a database must have: what is read of a smaller one is in
// the cache anyhow.
const warmWorth = 1 << 10

// warmKeyMax bounds what hashing a key in advance costs; longer keys stay cold.
const warmKeyMax = 256
