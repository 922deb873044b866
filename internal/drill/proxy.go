package drill

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

// Clients compares the drill's Sentinel-aware writers with an equal number of writers that connect
// through a proxy and know nothing of Sentinel.
type Clients struct {
	ProxyAddr string `json:"proxy_addr"`
	// Explicit is set if the operator chose the proxy. Only then is the limit on write outages enforced
	// behind the proxy, because a discovered proxy may run in the sentinel or on the host that the
	// drill stops.
	Explicit bool        `json:"proxy_explicit"`
	Sentinel ClientStats `json:"sentinel"`
	Proxy    ClientStats `json:"proxy"`
}

// ClientStats is what one group of writers observed during a round.
type ClientStats struct {
	Errors      int    `json:"errors"`           // write attempts that failed or timed out
	Disconnects int    `json:"disconnects"`      // connections that were lost or abandoned
	Duplicates  int    `json:"duplicates"`       // acknowledged writes that were executed more than once
	Pause       Millis `json:"longest_pause_ms"` // longest gap between one writer's acknowledgments
	Writes      Writes `json:"writes"`
}

// evaluate returns the objectives that the writers behind the proxy missed. Errors and disconnects are
// allowed: the proxy closes a connection if it cannot establish the outcome of a write.
func (c *Clients) evaluate(o Objectives) (problems []string) {
	p := c.Proxy
	add := func(format string, args ...any) {
		problems = append(problems, "Behind the proxy, "+fmt.Sprintf(format, args...))
	}
	if c.Explicit && p.Pause > o.MaxOutage {
		add("a client could not write for %s; the objective is %s.", p.Pause.Words(), o.MaxOutage.Words())
	}
	if p.Duplicates > 0 {
		add("%s executed twice.", plural.CountForm(p.Duplicates, "write was", "writes were"))
	}
	lost := plural.CountForm(p.Writes.Lost, "acknowledged write is", "acknowledged writes are")
	switch {
	case o.ProxyNoLoss && p.Writes.Lost > 0:
		add("%s lost, although no-loss mode is in effect.", lost)
	case o.ProxyNoLoss && p.Writes.Checked == 0 && p.Writes.Error == "":
		add("no write was acknowledged, so no-loss mode is not verified.")
	case p.Writes.Lost > o.MaxLost:
		add("%s lost; the objective is %d.", lost, o.MaxLost)
	}
	if p.Writes.Error != "" {
		add("the writes could not be verified: %s.", p.Writes.Error)
	}
	return problems
}

// TotalWrites returns how many acknowledged writes were checked and lost, including behind the proxy.
func (r *Round) TotalWrites() (checked, lost int) {
	if r.Clients != nil {
		checked, lost = r.Clients.Proxy.Writes.Checked, r.Clients.Proxy.Writes.Lost
	}
	return checked + r.Writes.Checked, lost + r.Writes.Lost
}

// VerifiedWrites returns the number of writes behind the proxy with which the rounds have verified no-loss mode over
// Redis. It is 0 unless all rounds have.
func (r *Report) VerifiedWrites() (n int) {
	for i := range r.Rounds {
		round := &r.Rounds[i]
		if !round.Objectives.ProxyNoLoss || round.Clients == nil || round.Failure != "" {
			return 0
		}
		w := round.Clients.Proxy.Writes
		if w.Checked == 0 || w.Lost > 0 || w.Error != "" {
			return 0
		}
		n += w.Checked
	}
	return n
}

// ProxyChoice is the result of looking for a proxy. It is zero if there is none.
type ProxyChoice struct {
	Addr     string
	Explicit bool  // chosen by the operator
	Err      error // why the proxy cannot be used
	// Untrusted lists the registered proxies that were not tried; see [admin.ProxyAddrs].
	Untrusted []string
}

// Usable reports whether the drill can write through the proxy.
func (c ProxyChoice) Usable() bool { return c.Addr != "" && c.Err == nil }

func (p *Plan) checkProxy(c ProxyChoice) {
	switch {
	case c.Usable():
		p.add(Good, "", "Plain clients will also write through the proxy %s.", c.Addr)
	case c.Explicit:
		p.add(Halt, "vedette status lists the proxies.", "The proxy %s cannot be used: %v.", c.Addr, c.Err)
	case c.Err != nil:
		p.add(Warning, "The drill runs without a proxy. Select one with --proxy HOST:PORT.", "The proxy %s cannot be used: %v.", c.Addr, c.Err)
	case len(c.Untrusted) > 0:
		p.add(Warning, "The drill runs without a proxy. If you operate that one, select it with --proxy HOST:PORT or a server line in the profile.",
			"The drill does not send its credentials to %s, which it knows only from the proxy's own registration.", admin.Printable(c.Untrusted[0]))
	}
}
