package failover

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// This file simulates the data servers' heartbeats.

// simBeats is what a node's heartbeats report.
type simBeats struct {
	started     bool
	unsupported bool
	busySince   time.Time // a command blocks the event loop
	diskSince   time.Time // an fsync has not returned
	master      Addr      // from which the node has received heartbeats
	heardAt     time.Time
	stuck       simStuck
}

// beatCommand executes the script lines "busy NODE DURATION", "hang NODE" and "unhang NODE".
func (w *simulation) beatCommand(f []string) error {
	addr, err := ParseAddr(f[1])
	if err != nil {
		return err
	}
	n := w.node(addr)
	switch f[0] {
	case "hang":
		n.beats.diskSince = w.now
	case "unhang":
		n.beats.diskSince = time.Time{}
	default:
		d, err := time.ParseDuration(f[2])
		n.frozen, n.beats.busySince = true, w.now
		w.after(d, func() { n.beats.busySince = time.Time{}; w.thaw(n) })
		return err
	}
	return nil
}

// startBeats starts the heartbeats of a node when the first sentinel subscribes.
func (w *simulation) startBeats(a Connect) {
	if n := w.node(a.Node.Addr); a.Heartbeats && n != nil && !n.beats.started {
		n.beats.started = true
		w.after(w.delay(10*time.Millisecond), func() { w.beat(n) })
	}
}

func (n *simNode) sendsBeats() bool { return n.alive && (!n.frozen || !n.beats.busySince.IsZero()) }

func (w *simulation) beat(n *simNode) {
	w.after(100*time.Millisecond, func() { w.beat(n) })
	if !n.sendsBeats() {
		return
	}
	ev := Heartbeat{At: w.now, Node: Node{Master: "m", Addr: n.addr}, Beat: w.beatOf(n)}
	if n.beats.unsupported {
		ev.Beat, ev.Refusal = info.Beat{}, "sends no heartbeats"
	}
	for _, r := range w.nodes {
		if r.master == n.addr && !n.beats.unsupported && !w.cut[[2]string{n.addr.String(), r.addr.String()}] {
			r.beats.master, r.beats.heardAt = n.addr, w.now
		}
	}
	for _, s := range w.sentinels {
		if s.wanted[ev.Node].Heartbeats && w.reachable(s, ev.Node) {
			w.step(s, ev)
		}
	}
}

func (w *simulation) beatOf(n *simNode) info.Beat {
	age := func(since time.Time) time.Duration {
		if since.IsZero() {
			return 0
		}
		return w.now.Sub(since)
	}
	b := info.Beat{RunID: n.runID, Replica: n.role == RoleSlave, Busy: age(n.beats.busySince), DiskWait: age(n.beats.diskSince)}
	if b.Busy > 0 {
		b.Command, b.Request = "keys", n.beats.stuck.named(b.Busy)
	}
	if n.diskFree > 0 && n.diskFree < info.MinDiskFree {
		b.WriteFault = info.WriteDiskFull
	}
	if b.Replica {
		b.Master, b.MasterBeats, b.MasterSilence = n.master.String(), n.beats.master == n.master, age(n.beats.heardAt)
	}
	return b
}
