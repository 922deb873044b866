package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/child"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
	"github.com/vedette-ha/vedette/internal/tools/screen"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

const (
	shardCount  = 3    // each with a master, a replica, and a client that writes to it
	movedSlots  = 1000 // from the first shard to the last one
	movedAtOnce = 25   // of them
)

// clusterDemo is one run with a Redis Cluster: no sentinels, three masters that share the keys.
type clusterDemo struct {
	o       Options
	screen  *screen.Screen
	dir     string
	cluster *loopback.Cluster
	nodes   []shards.Node // as the cluster's, with connections for the demo's own questions
	writers []*shardWriter
	tags    [][]string // of the keys of each shard
	result  clusterResult

	mu       sync.Mutex // guards the rest
	zero     time.Time  // of the timeline
	timeline []drill.Line
}

// clusterResult is the form of its JSON.
type clusterResult struct {
	Scenario string       `json:"scenario"`
	Version  string       `json:"version"`
	Began    time.Time    `json:"began"`
	Took     drill.Millis `json:"took_ms"`
	Passed   bool         `json:"passed"`
	Problems []string     `json:"problems"`
	Acts     []clusterAct `json:"acts"`
	Keys     int          `json:"keys"`              // that were there before, and must be there afterwards
	Gone     int          `json:"keys_missing"`      // of them
	Clients  []clientSum  `json:"clients,omitempty"` // all acts together
	Folder   string       `json:"folder,omitempty"`  // if it is still there
}

// RunCluster does it all. ok says that everything went as it must; err is why it ended early.
func RunCluster(ctx context.Context, o Options, out io.Writer) (ok bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	shown := out
	if o.JSON {
		shown = io.Discard
	}
	d := &clusterDemo{o: o, screen: screen.New(shown, o.Terminal && !o.JSON, !o.NoColor, cancel)}
	d.result = clusterResult{Scenario: "demo --cluster", Version: o.Version, Began: time.Now(), Problems: []string{}, Acts: []clusterAct{}}
	if d.dir, err = os.MkdirTemp("", "vedette-demo-"); err != nil {
		return false, err
	}
	err = d.run(ctx)
	d.screen.Close()
	d.judge(ctx, err)
	if o.JSON {
		err = errors.Join(err, report.WriteJSON(out, &d.result))
	} else {
		d.conclude(ctx)
	}
	return d.result.Passed && err == nil, err
}

func (d *clusterDemo) run(ctx context.Context) error {
	what := ""
	if d.o.Data != "" {
		what = fmt.Sprintf(" The nodes are %s.", d.o.Data)
	}
	d.screen.Print("", d.screen.Paint.Bold(fmt.Sprintf("  Vedette %s: a cluster of three masters that share the keys", d.o.Version)),
		fmt.Sprintf("  A replica for each, cluster-node-timeout %v, all on this machine.%s", d.o.DownAfter, what), "")
	if err := d.start(ctx); err != nil {
		return err
	}
	defer d.cluster.End()
	defer d.hangUp()
	if err := d.fill(ctx); err != nil {
		return fmt.Errorf("store the first keys: %w", err)
	}
	stop := d.write(ctx)
	defer stop()
	for _, act := range []func(context.Context) error{d.moveSlots, d.killMaster, d.handOver} {
		if err := act(ctx); err != nil {
			return err
		}
	}
	stop()
	return d.lookUp(ctx)
}

// start starts the cluster, and says who is who.
func (d *clusterDemo) start(ctx context.Context) (err error) {
	d.screen.Progress("the nodes start and meet, and share the 16384 slots")
	program := d.o.Data
	if program == "" {
		program = d.o.Self
	}
	c := loopback.ClusterConfig{Dir: d.dir, Ports: child.NewPorts(), Masters: shardCount, Timeout: d.o.DownAfter}
	for range 2 * shardCount {
		c.Nodes = append(c.Nodes, program)
	}
	began := time.Now()
	if d.cluster, err = loopback.StartCluster(ctx, c); err != nil {
		return err
	}
	lines := []string{}
	for i, p := range d.cluster.Nodes {
		id, err := d.cluster.ID(ctx, i)
		if err != nil {
			return err
		}
		d.nodes = append(d.nodes, shards.Node{ID: id, Addr: p.Addr()})
		what := "replica of " + nodeName(i-shardCount)
		if i < shardCount {
			first, last := d.cluster.Slots(i)
			what = fmt.Sprintf("master, slots %d-%d", first, last)
		}
		lines = append(lines, fmt.Sprintf("  %-8s %s  pid %-8d %s", nodeName(i), p.Addr(), p.PID(), what))
	}
	d.screen.Print(append(lines, "", fmt.Sprintf("  Ready after %.1f s. Each key belongs to a slot, and each slot to a master.", time.Since(began).Seconds()))...)
	return nil
}

func nodeName(i int) string { return fmt.Sprintf("node-%d", i+1) }

// ask asks a node about itself, on a connection that is kept.
func (d *clusterDemo) ask(ctx context.Context, i int, args ...any) (text string, err error) {
	ctx, cancel := context.WithTimeout(ctx, writePatience)
	defer cancel()
	n := &d.nodes[i]
	if n.Conn == nil {
		if n.Conn, err = client.Dial(ctx, "tcp", n.Addr, client.Options{Name: "vedette-demo"}); err != nil {
			n.Conn = nil
			return "", err
		}
	}
	v, err := n.Conn.Do(ctx, args...)
	if err != nil && v.Err() == nil {
		d.leave(i)
	}
	return v.Text(), err
}

func (d *clusterDemo) leave(i int) {
	if d.nodes[i].Conn != nil {
		d.nodes[i].Conn.Close()
		d.nodes[i].Conn = nil
	}
}

func (d *clusterDemo) hangUp() {
	for i := range d.nodes {
		d.leave(i)
	}
}

// until checks again and again, until it is so.
func until(ctx context.Context, what string, check func() error) error {
	for began := time.Now(); ; {
		lacking := check()
		if lacking == nil {
			return nil
		}
		if time.Since(began) > settleLimit {
			return fmt.Errorf("%s: not within %v: %w", what, settleLimit, lacking)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(watchPause):
		}
	}
}

// judge completes the result. err is why the demo did not come to its end.
func (d *clusterDemo) judge(ctx context.Context, err error) {
	r := &d.result
	r.Took = drill.Millis(time.Since(r.Began))
	for _, w := range d.writers {
		r.Clients = append(r.Clients, w.sum)
	}
	if err != nil && ctx.Err() == nil {
		r.Problems = append(r.Problems, err.Error())
	}
	r.Problems = append(r.Problems, r.wrong()...)
	r.Passed = err == nil && len(r.Problems) == 0
	if !d.o.Keep && (r.Passed || ctx.Err() != nil) && os.RemoveAll(d.dir) == nil {
		return
	}
	r.Folder = d.dir
}

// wrong says what must not happen. Replication is asynchronous: of a master that is killed, the last
// write of its client may have reached no replica.
func (r *clusterResult) wrong() (problems []string) {
	for _, c := range r.Clients {
		if c.Failed > 0 {
			problems = append(problems, fmt.Sprintf("%s got %d errors.", c.Name, c.Failed))
		}
		if c.Lost > 1 {
			problems = append(problems, fmt.Sprintf("%s lost %d answered writes.", c.Name, c.Lost))
		}
	}
	if r.Gone > 0 {
		problems = append(problems, fmt.Sprintf("%d of the %d keys that were there before are missing.", r.Gone, r.Keys))
	}
	return problems
}

// conclude shows how it went.
func (d *clusterDemo) conclude(ctx context.Context) {
	r, p := &d.result, d.screen.Paint
	lines := []string{""}
	switch {
	case ctx.Err() != nil:
		lines = append(lines, "  Interrupted.")
	case r.Passed:
		lines = append(lines, clientTable(r, p)...)
		lines = append(lines, p.Green("  PASSED  ")+"Slots moved, a master died and came back, and no client got an error.", "")
	}
	for _, problem := range r.Problems {
		lines = append(lines, p.Red("  FAILED  ")+problem)
	}
	lines = append(lines, fmt.Sprintf("  %.1f s, nothing left running.", time.Duration(r.Took).Seconds()))
	if r.Folder != "" {
		lines = append(lines, "  Logs and files: "+r.Folder)
	}
	d.screen.Print(append(lines, "")...)
}
