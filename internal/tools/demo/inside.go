package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/probe"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/screen"
)

// partition is the result of cutting the master off together with a client.
type partition struct {
	NoLoss    bool         `json:"no_loss"`
	Node      string       `json:"node"` // the old master
	NewMaster string       `json:"new_master"`
	Answered  int          `json:"answered_while_cut_off"` // writes of the client that was cut off with it
	Lost      int          `json:"lost"`                   // answered writes, of any client, that are gone
	Outage    drill.Millis `json:"outage_ms"`              // of the other clients
}

// insidePatience is how long the client that is cut off waits for an answer.
const insidePatience = 3 * time.Second

// partition is a drill with a client on the machine of the master: it writes there whatever happens
// to the network.
func (d *demo) partition(ctx context.Context, a act) error {
	set := admin.Open(d.access)
	defer set.Close()
	master, err := set.MasterAddr(ctx, masterName)
	if err != nil {
		return err
	}
	old, err := d.index(master)
	if err != nil {
		return err
	}
	inside := probe.New(probe.Config{FixedAddr: d.set.Data[old].Addr(), Node: client.Options{Name: "vedette-demo"}, Writers: 1, Every: writePause,
		Timeout: insidePatience, Prefix: fmt.Sprintf("demo:inside:%d:", len(d.result.Partitions)), TTL: time.Hour})
	writing, stop := context.WithCancel(ctx)
	written := make(chan struct{})
	go func() { defer close(written); inside.Run(writing) }()
	r, err := d.practise(ctx, a)
	stop()
	<-written
	if err != nil {
		return err
	}
	rec := inside.Take()
	missing, _, err := inside.Verify(ctx, &rec, func(ctx context.Context, args ...any) (resp.Value, error) {
		return set.Data(ctx, r.New, args...)
	})
	p := partition{NoLoss: a.noLoss, Node: r.Old, NewMaster: r.New, Lost: r.Writes.Lost + len(missing), Outage: r.Figures.Outage}
	for _, w := range rec.Logs[0].Acks {
		if w.At.After(d.cut) {
			p.Answered++
		}
	}
	d.result.Partitions = append(d.result.Partitions, p)
	return err
}

// switchNoLossOn returns once no-loss operation holds.
func (d *demo) switchNoLossOn(ctx context.Context) error {
	access := d.access
	access.Timeout = settleLimit
	set := admin.Open(access)
	defer set.Close()
	// With this set every refusal passes: it is for an election, a failover or a replica that is behind.
	var answer error
	if err := until(ctx, "the consent of the sentinels", func() error {
		_, answer = set.Any(ctx, "SENTINEL", "SET", masterName, "no-loss", "yes")
		if answer != nil && strings.Contains(answer.Error(), "NOTYET") { // agreed, and not in force yet
			return nil
		}
		return answer
	}); err != nil {
		return err
	}
	return until(ctx, "no-loss operation", func() error {
		m, err := set.Any(ctx, "SENTINEL", "MASTER", masterName)
		if state, _ := m.Lookup("no-loss-state"); err == nil && state.Text() != "safe" {
			return cmp.Or(answer, errors.New("the set is not safe yet"))
		}
		return err
	})
}

// partitionLines is the comparison at the end.
func partitionLines(ps []partition, p screen.Painter) []string {
	if len(ps) == 0 {
		return nil
	}
	lines := []string{"", p.Bold("  no-loss   answered while cut off   answered writes lost   others waited")}
	for _, r := range ps {
		word := "no"
		if r.NoLoss {
			word = "yes"
		}
		lines = append(lines, fmt.Sprintf("  %-7s   %22s   %20s   %10s ms", word, report.Thousands(r.Answered), report.Thousands(r.Lost), r.Outage))
	}
	return append(lines, "",
		"  As usual, the old master answers the client that is cut off with it. When it is",
		"  back it becomes a replica, and what it answered is gone. With no-loss operation",
		"  it answers nothing that its replicas do not have.")
}
