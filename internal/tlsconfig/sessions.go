package tlsconfig

import (
	"crypto/tls"
	"encoding/binary"
	"time"
)

// TLS session resumption lets a returning client skip the full handshake. The client stores the session
// in an encrypted ticket, so the server keeps no state.

// limitTicketLifetime makes c's session tickets expire, by embedding the issue time in each one.
func limitTicketLifetime(c *tls.Config, lifetime time.Duration) {
	c.WrapSession = func(state tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
		s.Extra = append(s.Extra, binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano())))
		return c.EncryptTicket(state, s)
	}
	c.UnwrapSession = func(ticket []byte, state tls.ConnectionState) (*tls.SessionState, error) {
		s, err := c.DecryptTicket(ticket, state)
		if s == nil || err != nil || len(s.Extra) == 0 {
			return nil, err
		}
		issued := int64(binary.BigEndian.Uint64(s.Extra[len(s.Extra)-1]))
		if time.Since(time.Unix(0, issued)) >= lifetime {
			return nil, nil // forces a full handshake
		}
		return s, nil
	}
}

// addrSessionCache keys cached sessions by address instead of server name. Servers can share a name,
// but each accepts only its own tickets.
type addrSessionCache struct {
	tls.ClientSessionCache
	addr string
}

func (s addrSessionCache) Get(string) (*tls.ClientSessionState, bool) {
	return s.ClientSessionCache.Get(s.addr)
}

func (s addrSessionCache) Put(_ string, state *tls.ClientSessionState) {
	s.ClientSessionCache.Put(s.addr, state)
}
