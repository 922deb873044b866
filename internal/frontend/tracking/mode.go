// Package tracking parses and validates the options of CLIENT TRACKING and CLIENT CACHING, for data
// servers and sentinels. The server itself tracks keys and sends invalidations.
//
// Source: https://redis.io/docs/latest/develop/reference/client-side-caching/
package tracking

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Mode holds a client's tracking options. The zero value is off. Only Caching and Broken are mutable;
// CLIENT TRACKING creates a new Mode.
type Mode struct {
	On       bool
	BCast    bool     // send invalidations for all keys that match Prefixes
	OptIn    bool     // track only after CLIENT CACHING YES
	OptOut   bool     // track except after CLIENT CACHING NO
	NoLoop   bool     // no invalidations for the client's own writes
	Redirect int64    // ID of the client that receives the invalidations, or 0
	Prefixes []string // sorted; non-empty exactly if BCast is set; "" matches all keys

	Caching bool // CLIENT CACHING applies to the next command
	Broken  bool // the Redirect client has disconnected
}

// Per-client prefix limits. They bound the cost of the pairwise overlap check.
const (
	maxPrefixes    = 1024
	maxPrefixBytes = 64 << 10
)

// Redir returns the redirect client ID as shown in replies, or -1 if tracking is off.
func (m *Mode) Redir() int64 {
	if !m.On {
		return -1
	}
	return m.Redirect
}

// Next returns the mode that results from CLIENT TRACKING with args: ON or OFF, followed by options.
// exists reports whether a client ID exists.
func (m *Mode) Next(args [][]byte, exists func(id int64) bool) (Mode, error) {
	next, err := parse(args[1:], exists)
	switch {
	case err != nil:
		return Mode{}, err
	case resp.Is(args[0], "off"):
		return Mode{}, nil
	case !resp.Is(args[0], "on"):
		return Mode{}, resp.ErrSyntax
	}
	if err := next.validate(m); err != nil {
		return Mode{}, err
	}
	if next.BCast && len(next.Prefixes) == 0 {
		next.Prefixes = []string{""} // all keys
	}
	next.Prefixes = append(next.Prefixes, m.Prefixes...)
	slices.Sort(next.Prefixes)
	next.Prefixes = slices.Compact(next.Prefixes)
	next.On = true
	return next, nil
}

func parse(opts [][]byte, exists func(id int64) bool) (m Mode, err error) {
	for ; len(opts) > 0; opts = opts[1:] {
		switch word := opts[0]; {
		case resp.Is(word, "redirect") && len(opts) > 1:
			opts = opts[1:]
			if m.Redirect, err = redirectTo(m.Redirect, opts[0], exists); err != nil {
				return m, err
			}
		case resp.Is(word, "prefix") && len(opts) > 1:
			opts = opts[1:]
			m.Prefixes = append(m.Prefixes, string(opts[0]))
		case resp.Is(word, "bcast"):
			m.BCast = true
		case resp.Is(word, "optin"):
			m.OptIn = true
		case resp.Is(word, "optout"):
			m.OptOut = true
		case resp.Is(word, "noloop"):
			m.NoLoop = true
		default:
			return m, resp.ErrSyntax
		}
	}
	return m, nil
}

func redirectTo(already int64, arg []byte, exists func(id int64) bool) (int64, error) {
	if already != 0 {
		return 0, resp.Errorf("ERR A client can only redirect to a single other client")
	}
	id, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	if !exists(id) {
		return 0, resp.Errorf("ERR The client ID you want redirect to does not exist")
	}
	return id, nil
}

// validate checks that m's options are compatible with each other and with the current mode, old.
func (m *Mode) validate(old *Mode) error {
	switch {
	case len(m.Prefixes) > 0 && !m.BCast:
		return resp.Errorf("ERR PREFIX option requires BCAST mode to be enabled")
	case old.On && old.BCast != m.BCast:
		return resp.Errorf("ERR You can't switch BCAST mode on/off before disabling tracking for this client, " +
			"and then re-enabling it with a different mode.")
	case m.BCast && (m.OptIn || m.OptOut):
		return resp.Errorf("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case m.OptIn && m.OptOut:
		return resp.Errorf("ERR You can't specify both OPTIN mode and OPTOUT mode")
	case m.OptIn && old.OptOut || m.OptOut && old.OptIn:
		return resp.Errorf("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, " +
			"and then re-enabling it with a different mode.")
	}
	return m.checkPrefixes(old)
}

// checkPrefixes rejects prefixes that overlap or exceed the limits.
func (m *Mode) checkPrefixes(old *Mode) error {
	if all := slices.Concat(m.Prefixes, old.Prefixes); len(all) > maxPrefixes || len(strings.Join(all, "")) > maxPrefixBytes {
		return resp.Errorf("ERR too many prefixes: the limit per client is %d, totaling %d bytes", maxPrefixes, maxPrefixBytes)
	}
	for i, p := range m.Prefixes {
		for _, q := range old.Prefixes {
			if overlap(p, q) {
				return resp.Errorf("ERR Prefix '%s' overlaps with an existing prefix '%s'. "+
					"Prefixes for a single client must not overlap.", p, q)
			}
		}
		for _, q := range m.Prefixes[i+1:] {
			if overlap(p, q) {
				return resp.Errorf("ERR Prefix '%s' overlaps with another provided prefix '%s'. "+
					"Prefixes for a single client must not overlap.", p, q)
			}
		}
	}
	return nil
}

func overlap(p, q string) bool { return strings.HasPrefix(p, q) || strings.HasPrefix(q, p) }

// SetCaching implements CLIENT CACHING YES|NO.
func (m *Mode) SetCaching(arg []byte) error {
	if !m.OptIn && !m.OptOut {
		return resp.Errorf("ERR CLIENT CACHING can be called only when the client is in tracking mode " +
			"with OPTIN or OPTOUT mode enabled")
	}
	switch {
	case resp.Is(arg, "yes"):
		if !m.OptIn {
			return resp.Errorf("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
		}
	case resp.Is(arg, "no"):
		if !m.OptOut {
			return resp.Errorf("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
		}
	default:
		return resp.ErrSyntax
	}
	m.Caching = true
	return nil
}

// TracksReads reports whether the keys read by the current command must be tracked.
func (m *Mode) TracksReads() bool {
	return m.On && !m.BCast && !(m.OptIn && !m.Caching) && !(m.OptOut && m.Caching)
}

// WriteInfo writes the CLIENT TRACKINGINFO reply.
func (m *Mode) WriteInfo(w *resp.Writer) {
	w.Map(3)
	w.BulkString("flags")
	flags := m.flags()
	w.Set(len(flags))
	for _, f := range flags {
		w.BulkString(f)
	}
	w.BulkString("redirect")
	w.Int(m.Redir())
	w.BulkString("prefixes")
	w.Array(len(m.Prefixes))
	for _, p := range m.Prefixes {
		w.BulkString(p)
	}
}

func (m *Mode) flags() []string {
	if !m.On {
		return []string{"off"}
	}
	flags := []string{"on"}
	for _, f := range []struct {
		set  bool
		name string
	}{
		{m.BCast, "bcast"}, {m.OptIn, "optin"}, {m.OptIn && m.Caching, "caching-yes"},
		{m.OptOut, "optout"}, {m.OptOut && m.Caching, "caching-no"}, {m.NoLoop, "noloop"},
		{m.Broken, "broken_redirect"},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	return flags
}
