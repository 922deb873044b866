package failover

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// This file simulates requests that block a data server.

type simStuck struct {
	request info.RunningRequest
	stalled bool // the request gets no CPU time
	listTag string
}

func (s *simStuck) named(age time.Duration) info.RunningRequest {
	r := s.request
	if r.ID != "" {
		r.Elapsed = age
	}
	if !s.stalled {
		r.CPU = r.Elapsed
	}
	return r
}

// stuckCommand executes the script lines "stuck NODE RESTART-EFFECT [killable] [stalled]", "stuck NODE ends",
// "stuck NODE skips-heartbeats" and "exempt DURATION". The request is always the same KEYS.
func (w *simulation) stuckCommand(f []string) error {
	if f[0] == "exempt" {
		allowance, err := time.ParseDuration(f[1])
		w.commit(Command{At: w.now, Body: ExemptJob{Name: "m", Job: "keys", Allowance: allowance}})
		return err
	}
	addr, err := ParseAddr(f[1])
	if err != nil {
		return err
	}
	n := w.node(addr)
	switch f[2] {
	case "ends":
		w.finishRequest(n)
		return nil
	case "skips-heartbeats":
		since := n.beats.busySince
		n.beats.busySince = time.Time{}
		w.after(300*time.Millisecond, func() { n.beats.busySince = since })
		return nil
	}
	n.frozen = true
	n.beats.busySince = w.now
	n.beats.stuck.stalled = slices.Contains(f, "stalled")
	n.beats.stuck.request = info.RunningRequest{ID: fmt.Sprint(w.now.UnixMilli()), Job: "keys", User: "shop", Client: "10.0.0.9:4000",
		Digest: "d", KeyDigest: "k", Killable: slices.Contains(f, "killable"), Restart: info.RestartEffect(f[2])}
	return nil
}

func (n *simNode) endStuck() {
	n.beats.busySince = time.Time{}
	n.beats.stuck.request = info.RunningRequest{}
}

func (w *simulation) killStuck(a Send) {
	if n := w.node(a.Node.Addr); a.Purpose == PurposeScriptKill && n.beats.stuck.request.Killable {
		w.printf("servers %s kills the request", n.addr)
		w.finishRequest(n)
	}
}

// runsKillableScript reports whether n accepts connections although it is blocked.
func (w *simulation) runsKillableScript(n Node) bool {
	return !n.IsSentinel() && w.node(n.Addr).beats.stuck.request.Killable
}

// finishRequest ends the request. As with a real server, a heartbeat shows that before a reply to PING does.
func (w *simulation) finishRequest(n *simNode) {
	n.beats.stuck.request = info.RunningRequest{}
	w.after(300*time.Millisecond, func() {
		n.endStuck()
		w.thaw(n)
	})
}

func (w *simulation) restartStuck(n *simNode, requestID string) {
	if n.beats.stuck.request.ID != requestID {
		return
	}
	w.printf("servers %s restarts", n.addr)
	n.endStuck()
	w.after(0, func() { w.killNode(n) })
	w.after(200*time.Millisecond, func() {
		n.alive, n.frozen = true, false
		n.runID += "'"
		n.beats.stuck.listTag = quarantine.NoList
	})
}

func (w *simulation) takeQuarantine(n *simNode, text string) string {
	list, err := quarantine.ParseList([]byte(text))
	if err != nil {
		return "ERR " + err.Error()
	}
	if list.Tag != n.beats.stuck.listTag && len(list.Rules) > 0 {
		w.printf("servers %s refuses %s as a %s", n.addr, list.Rules[0].Job, n.role)
	}
	n.beats.stuck.listTag = list.Tag
	return ""
}
