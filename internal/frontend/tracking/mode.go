// Package tracking has the options of CLIENT TRACKING and CLIENT CACHING, and the answers to
// both, for data servers and sentinels. It knows no keys: the server tells clients what
// has changed.
//
// Source: https://redis.io/docs/latest/develop/reference/client-side-caching/
package tracking

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Mode is how a client tracks. The zero value is off. A Mode does not change, but for its
// last two fields: CLIENT TRACKING makes another one.
type Mode struct {
	On       bool
	BCast    bool     // the client hears of all keys with one of its Prefixes
	OptIn    bool     // it caches only what CLIENT CACHING YES announces
	OptOut   bool     // it caches all but what CLIENT CACHING NO announces
	NoLoop   bool     // it is not told what it changes itself
	Redirect int64    // the id of the client that is told instead; 0: none
	Prefixes []string // sorted; with BCast only, then at least one, which may be ""

	Caching bool // CLIENT CACHING was said of the next command
	Broken  bool // the client of Redirect is gone
}

// Bounds of the prefixes of one client, which each new one is compared with.
const (
	prefixesMax    = 1024
	prefixBytesMax = 64 << 10
)

// Redir is the client redirected to as replies show it: -1 if tracking is off.
func (m *Mode) Redir() int64 {
	if !m.On {
		return -1
	}
	return m.Redirect
}

// Next is the mode that CLIENT TRACKING asks for with these arguments: on or off, and the
// options. exists says whether there is a client of an id.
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
	if err := next.follows(m); err != nil {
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

// follows checks that the options fit together, and the mode that is on.
func (m *Mode) follows(old *Mode) error {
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
	return m.collides(old)
}

// collides refuses prefixes of which one begins with another, and too many.
func (m *Mode) collides(old *Mode) error {
	if all := slices.Concat(m.Prefixes, old.Prefixes); len(all) > prefixesMax || len(strings.Join(all, "")) > prefixBytesMax {
		return resp.Errorf("ERR too many prefixes: a client may have %d, of %d bytes together", prefixesMax, prefixBytesMax)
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

// SetCaching is CLIENT CACHING yes|no.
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

// Remembers reports whether the client may cache what the command that runs reads.
func (m *Mode) Remembers() bool {
	return m.On && !m.BCast && !(m.OptIn && !m.Caching) && !(m.OptOut && m.Caching)
}

// WriteInfo answers CLIENT TRACKINGINFO.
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
