package resolver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A process proves its identity with a certificate for the member's name, or else with a known ID. A trusted
// certificate alone is no proof, because one CA may serve many deployments. The proof has a connection of its
// own, since that of the caller may belong to a proxy's client, or carry another process's TLS.

// proofTimeout bounds a proof for callers that allow a dial much longer.
const proofTimeout = 3 * time.Second

var (
	errUnproven = errors.New("neither a certificate nor a run ID identifies the process at its last address")
	errForeign  = errors.New("another process is at its last address")
)

// Pin makes a dialer connect to the address that is being checked, whichever one it is given.
type Pin func(client.DialFunc) client.DialFunc

// Login returns the TLS and credentials of a member, with pin in the place of [Resolver.Wrap].
type Login func(pin Pin) client.Options

// LoginWith returns the Login for fixed options. secure, unless it is nil, adds TLS to their dialer.
func LoginWith(base client.Options, secure func(client.DialFunc) client.DialFunc) Login {
	if base.Dial == nil {
		base.Dial = new(net.Dialer).DialContext
	}
	return func(pin Pin) client.Options {
		o := base
		if o.Dial = pin(o.Dial); secure != nil {
			o.Dial = secure(o.Dial)
		}
		return o
	}
}

// sighting is what the process at an address has shown.
type sighting struct {
	ip        string
	at        time.Time
	certified bool
	id        string
}

// prove returns nil if the member is at ip.
func (a attempt) prove(ctx context.Context, ip string) (err error) {
	var m member
	a.r.locked(func() { m = *a.host.member(a.port) })
	if m.seen.ip != ip || time.Since(m.seen.at) >= TTL {
		if m.seen, err = a.visit(ctx, m, ip); err != nil {
			return err
		}
		a.r.locked(func() { a.host.member(a.port).seen = m.seen })
	}
	switch {
	case m.seen.certified, slices.Contains(m.ids, m.seen.id):
		return nil
	case m.seen.id == "":
		return errUnproven
	}
	return errForeign
}

// visit connects to ip. It sends credentials only if an ID is both necessary and known.
func (a attempt) visit(ctx context.Context, m member, ip string) (s sighting, err error) {
	if m.login == nil {
		m.login = a.r.cfg.Login
	}
	if m.login == nil {
		m.login = LoginWith(client.Options{Dial: a.dial}, nil)
	}
	o := m.login(func(dial client.DialFunc) client.DialFunc {
		return func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, net.JoinHostPort(ip, a.port))
		}
	})
	if o.Reload != nil {
		o = o.Reload(o)
	}
	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	c, err := client.Dial(ctx, a.network, net.JoinHostPort(a.host.name, a.port), client.Options{
		Dial: o.Dial, TLS: o.TLS, Hurry: true, BufferBytes: 512, Limits: resp.ReaderLimits{BytesMax: 1 << 16, ElemsMax: 4, DepthMax: 1},
	})
	if err != nil {
		return s, err
	}
	defer c.Close()
	if s.certified = certifies(c.NetConn(), a.host.name); !s.certified && len(m.ids) > 0 {
		s.id, err = askID(ctx, c, o, m.sentinel)
	}
	s.ip, s.at = ip, time.Now()
	return s, err
}

// certifies reports whether the peer's certificate, whose chain the dialer has verified, is valid for name.
func certifies(nc net.Conn, name string) bool {
	secured, ok := nc.(*tls.Conn)
	if !ok {
		return false
	}
	chain := secured.ConnectionState().PeerCertificates
	return len(chain) > 0 && chain[0].VerifyHostname(name) == nil
}

// askID returns the ID of the process, or "" if it refuses to tell. A data server is first asked for a
// heartbeat, which it also sends while it is busy, and to a replica's user, who may not run INFO.
func askID(ctx context.Context, c *client.Conn, o client.Options, sentinel bool) (string, error) {
	var auth [][]any
	switch {
	case o.Password == "":
	case o.Username == "":
		auth = [][]any{{"AUTH", o.Password}}
	default:
		auth = [][]any{{"AUTH", o.Username, o.Password}}
	}
	if sentinel {
		return lastReply(ctx, c, append(auth, []any{"SENTINEL", "MYID"})...)
	}
	text, err := lastReply(ctx, c, append(auth, []any{"PING", heartbeat.Request})...)
	if beat, malformed := info.ParseBeat(text); err != nil || malformed == nil {
		return beat.RunID, err
	}
	text, err = lastReply(ctx, c, []any{"INFO", "server"})
	return info.Map(text)["run_id"], err
}

// lastReply pipelines commands, and returns the last reply, or "" if that is an error.
func lastReply(ctx context.Context, c *client.Conn, commands ...[]any) (text string, err error) {
	for _, args := range commands {
		_ = c.Send(args...) // Flush reports a broken connection
	}
	if err := c.Flush(ctx); err != nil {
		return "", err
	}
	for range commands {
		switch v, err := c.Receive(ctx); {
		case v.Err() != nil:
			text = ""
		case err != nil:
			return "", err
		default:
			text = v.Text()
		}
	}
	return text, nil
}
