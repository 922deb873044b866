package tlsconfig

import (
	"crypto/tls"
	"encoding/binary"
	"time"
)

// Sessions. A client that was here lately takes up its session again, which costs less than a
// new handshake. It keeps the session itself, sealed in a ticket, so that the server has no
// memory of it.

// endSessions has the tickets that c seals count for a while only. They have the time of their
// making in them.
func endSessions(c *tls.Config, after time.Duration) {
	c.WrapSession = func(at tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
		s.Extra = append(s.Extra, binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano())))
		return c.EncryptTicket(at, s)
	}
	c.UnwrapSession = func(ticket []byte, at tls.ConnectionState) (*tls.SessionState, error) {
		s, err := c.DecryptTicket(ticket, at)
		if s == nil || err != nil || len(s.Extra) == 0 {
			return nil, err
		}
		made := int64(binary.BigEndian.Uint64(s.Extra[len(s.Extra)-1]))
		if time.Since(time.Unix(0, made)) >= after {
			return nil, nil // which asks for a new handshake
		}
		return s, nil
	}
}

// sessionsOf keeps the sessions with one address apart: servers may have the same name, and
// only their own tickets are of use to them.
type sessionsOf struct {
	tls.ClientSessionCache
	addr string
}

func (s sessionsOf) Get(string) (*tls.ClientSessionState, bool) {
	return s.ClientSessionCache.Get(s.addr)
}

func (s sessionsOf) Put(_ string, state *tls.ClientSessionState) {
	s.ClientSessionCache.Put(s.addr, state)
}
