package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/screen"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// clusterAct is one thing that happens to the cluster, and what the clients saw of it.
type clusterAct struct {
	Name     string       `json:"name"`
	Took     drill.Millis `json:"took_ms"`
	Slots    int          `json:"slots,omitempty"` // that moved
	Keys     int          `json:"keys,omitempty"`  // with them
	Timeline []drill.Line `json:"timeline"`
	Clients  []clientSum  `json:"clients"`
}

const (
	// watchPause is how often the nodes are asked what they think.
	watchPause = 10 * time.Millisecond
	// breath is for clients to write between two acts.
	breath = time.Second
)

// perform runs one act, and says what the clients saw.
func (d *clusterDemo) perform(ctx context.Context, name, title string, do func(ctx context.Context, a *clusterAct) error) error {
	a := &clusterAct{Name: name}
	d.screen.Print("", d.screen.Paint.Bold("  "+title), "")
	began, before := time.Now(), make([]shards.ClientStats, len(d.writers))
	for i, w := range d.writers {
		w.mu.Lock()
		before[i] = w.saw
		w.mu.Unlock()
	}
	d.begin(began)
	shown, done := make(chan struct{}), make(chan struct{})
	go func() { defer close(shown); d.screen.Live(done) }()
	err := do(ctx, a)
	if err == nil {
		err = rest(ctx, breath)
	}
	close(done)
	<-shown
	a.Took, a.Timeline = drill.Millis(time.Since(began)), d.begin(time.Now())
	slices.SortStableFunc(a.Timeline, func(x, y drill.Line) int { return cmp.Compare(x.MS, y.MS) })
	lines := []string{""}
	for i, w := range d.writers {
		sum := w.since(began, before[i])
		a.Clients = append(a.Clients, sum)
		lines = append(lines, d.account(sum))
	}
	d.result.Acts = append(d.result.Acts, *a)
	d.screen.Print(lines...)
	return err
}

func rest(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// account is what one client saw of one act.
func (d *clusterDemo) account(c clientSum) string {
	text := fmt.Sprintf("  %s  %6s writes, ", c.Name, report.Thousands(c.Writes))
	if c.Failed > 0 {
		text += d.screen.Paint.Red(fmt.Sprintf("%d errors, ", c.Failed))
	} else {
		text += d.screen.Paint.Green("no error") + ", "
	}
	text += fmt.Sprintf("longest wait %s ms", c.Longest)
	switch n := c.Moved + c.Asked; n {
	case 0:
	case 1:
		text += ", sent to another node once"
	default:
		text += fmt.Sprintf(", sent to another node %d times", n)
	}
	return text
}

// tell puts a line on the timeline of the act, and on the screen. Any goroutine may.
func (d *clusterDemo) tell(at time.Time, l drill.Line) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l.MS = drill.Millis(at.Sub(d.zero))
	if l.Role == "" {
		l.Role = "node"
	}
	d.timeline = append(d.timeline, l)
	d.screen.Add(screen.Event{At: at, Line: func(time.Duration) string { return report.Line(l, d.screen.Paint) }})
}

// begin begins a timeline, and returns the one before.
func (d *clusterDemo) begin(at time.Time) []drill.Line {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.timeline
	d.zero, d.timeline = at, []drill.Line{}
	return before
}

// name is what the demo calls the node at an address.
func (d *clusterDemo) name(addr string) string {
	for i := range d.nodes {
		if d.nodes[i].Addr == addr {
			return nodeName(i)
		}
	}
	return addr
}

// moveSlots gives slots of the first master to the last one.
func (d *clusterDemo) moveSlots(ctx context.Context) error {
	from, to := 0, shardCount-1
	title := fmt.Sprintf("Slots move: %d of %s go to %s with their keys, while the clients write", movedSlots, nodeName(from), nodeName(to))
	return d.perform(ctx, "move-slots", title, func(ctx context.Context, a *clusterAct) error {
		for i := range shardCount {
			if _, err := d.ask(ctx, i, "PING"); err != nil {
				return err
			}
		}
		first, _ := d.cluster.Slots(from)
		slots := make([]int, movedSlots)
		for i := range slots {
			slots[i] = first + i
		}
		for some := range slices.Chunk(slots, movedAtOnce) {
			keys, err := shards.Move(ctx, some, d.nodes[from], d.nodes[to], d.nodes[from+1:to])
			if err != nil {
				return err
			}
			a.Slots, a.Keys = a.Slots+len(some), a.Keys+keys
			if a.Slots%(movedSlots/4) == 0 {
				d.tell(time.Now(), drill.Line{Who: nodeName(to), What: fmt.Sprintf("%d slots", a.Slots), Text: fmt.Sprintf("with %s keys", report.Thousands(a.Keys))})
			}
		}
		return nil
	})
}

// killMaster kills the second master, and starts it again when it is replaced.
func (d *clusterDemo) killMaster(ctx context.Context) error {
	const dead, successor = 1, shardCount + 1
	title := fmt.Sprintf("A master dies: kill -9 of %s. Its client waits, the others hardly notice", nodeName(dead))
	return d.perform(ctx, "kill-master", title, func(ctx context.Context, _ *clusterAct) error {
		d.leave(dead)
		blow := time.Now()
		d.begin(blow)
		d.cluster.Nodes[dead].Kill()
		d.tell(blow, drill.Line{Who: nodeName(dead), Role: "drill", Text: "is killed by SIGKILL"})
		if err := d.watchFailover(ctx, dead, successor); err != nil {
			return err
		}
		if err := rest(ctx, breath); err != nil {
			return err
		}
		if err := d.cluster.Nodes[dead].Start(); err != nil {
			return err
		}
		d.tell(time.Now(), drill.Line{Who: nodeName(dead), Role: "drill", Text: "starts again, empty"})
		if err := until(ctx, nodeName(dead)+" returns", func() error { return d.follows(ctx, dead) }); err != nil {
			return err
		}
		d.tell(time.Now(), drill.Line{Who: nodeName(dead), What: "replica", Text: "of " + nodeName(successor) + ", with all its data"})
		return nil
	})
}

// watchFailover tells what the successor thinks, until it is the master and all slots are served.
func (d *clusterDemo) watchFailover(ctx context.Context, dead, successor int) error {
	told := map[string]bool{}
	return until(ctx, nodeName(successor)+" takes over", func() error {
		at := time.Now()
		once := func(what, text string) {
			if !told[what] {
				told[what] = true
				d.tell(at, drill.Line{Who: nodeName(successor), What: what, Text: text})
			}
		}
		text, err := d.ask(ctx, successor, "CLUSTER", "NODES")
		if err != nil {
			return err
		}
		view := diagnosis.Cluster{Nodes: diagnosis.ParseNodes(text, d.nodes[successor].Addr)}
		lost, next := view.Node(d.nodes[dead].ID), view.Node(d.nodes[successor].ID)
		if lost == nil || next == nil {
			return errors.New("a node is unknown")
		}
		if lost.Is("fail") {
			once("it has failed", "most masters get no answer")
		}
		if !next.Is("master") {
			return errors.New("it is still a replica")
		}
		once("new master", fmt.Sprintf("elected by the other masters, with %d slots", next.Count()))
		return d.up(ctx, successor)
	})
}

// up is nil if a node serves its slots, and knows who has the others.
func (d *clusterDemo) up(ctx context.Context, i int) error {
	text, err := d.ask(ctx, i, "CLUSTER", "INFO")
	if err == nil && !strings.Contains(text, "cluster_state:ok") {
		err = errors.New("the cluster is down")
	}
	return err
}

// follows is nil if a node is a replica with its master's data.
func (d *clusterDemo) follows(ctx context.Context, i int) error {
	text, err := d.ask(ctx, i, "INFO", "replication")
	if err == nil && !strings.Contains(text, "master_link_status:up") {
		err = errors.New("it has no link to its master yet")
	}
	return err
}

// handOver makes the node that died a master again, on request.
func (d *clusterDemo) handOver(ctx context.Context) error {
	const back = 1
	title := fmt.Sprintf("A planned failover: CLUSTER FAILOVER makes %s the master again", nodeName(back))
	return d.perform(ctx, "failover", title, func(ctx context.Context, _ *clusterAct) error {
		asked := time.Now()
		d.begin(asked)
		if _, err := d.ask(ctx, back, "CLUSTER", "FAILOVER"); err != nil {
			return err
		}
		d.tell(asked, drill.Line{Who: nodeName(back), Role: "drill", Text: "is told to take over"})
		return until(ctx, nodeName(back)+" takes over", func() error {
			text, err := d.ask(ctx, back, "INFO", "replication")
			if err == nil && !strings.Contains(text, "role:master") {
				err = errors.New("it is still a replica")
			}
			if err == nil {
				d.tell(time.Now(), drill.Line{Who: nodeName(back), What: "new master", Text: "it had everything that the old one answered"})
			}
			return err
		})
	})
}
