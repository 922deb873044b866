package integration

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/loopback"
)

var kills = flag.Int("kills", 20, "how often TestLongMovesAreKilled kills somebody")

// killer moves the same slots to and fro between two masters while clients write, and kills somebody at a
// step of each move.
type killer struct {
	t         *testing.T
	c         *loopback.Cluster
	sentinels []*process // empty: votes decide
	tags      []string
	nodes     []string
	w         moveWriter
}

// killSlots is how many slots move, and killKeys how many keys each client writes to them.
const (
	killSlots = 1000
	killKeys  = 10_000
)

type moveVictim string

const (
	killsSource moveVictim = "source"
	killsTarget moveVictim = "target"
	killsLeader moveVictim = "leader" // of the sentinels
	killsTool   moveVictim = "tool"
)

// killSteps are the states of a move in which somebody is killed, if it does not pass too quickly.
var killSteps = []string{"handover", "snapshot", "success"}

func newKiller(t *testing.T, led bool) *killer {
	k := &killer{t: t, c: movingMasters(t), tags: tagsIn(0, killSlots, 500), w: moveWriter{most: killKeys}}
	for _, p := range k.c.Nodes {
		k.nodes = append(k.nodes, p.Addr())
	}
	if led {
		k.sentinels = sentinelsOver(t, k.c.Nodes[0].Port)
		awaitShards(t, k.sentinels[0], k.nodes...)
		for i := range k.nodes { // a busy machine may keep a node from answering for long
			setAt(t, k.sentinels[0], fmt.Sprintf("%s/%d", setName, i+1), "down-after-milliseconds", "60000")
		}
	}
	return k
}

// run kills each moveVictim in turn. Afterwards every key is in one place, and no answered write is missing.
func (k *killer) run(victims ...moveVictim) {
	k.t.Helper()
	ctx, stop := context.WithCancel(k.t.Context())
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() { k.w.run(ctx, strconv.Itoa(i), k.tags, k.nodes) })
	}
	defer writers.Wait()
	defer stop()
	k.written()
	for i, v := range victims {
		k.kill(v, killSteps[i%len(killSteps)])
		k.written()
	}
	stop()
	writers.Wait()
	k.count()
}

// written waits until clients have written for a while.
func (k *killer) written() {
	k.t.Helper()
	from := k.w.count()
	eventually(k.t, func() error {
		if n := k.w.count() - from; n < 200 {
			return fmt.Errorf("%d writes", n)
		}
		return nil
	})
}

// kill begins a move, and kills v when the move has come to a step.
func (k *killer) kill(v moveVictim, step string) {
	k.t.Helper()
	at := ownerOf(k.t, k.c, k.tags[0])
	move := []string{"cluster", "move", "--to", k.nodes[1-at], fmt.Sprintf("0-%d", killSlots-1)}
	tool := exec.Command(vedette, move...)
	if v == killsTool {
		if err := tool.Start(); err != nil {
			k.t.Fatal(err)
		}
	} else {
		eventually(k.t, func() error { // old keys may have to go first, or the move before this one goes on
			at = ownerOf(k.t, k.c, k.tags[0])
			return sendSlots(k.c, at, 1-at, killSlots)
		})
	}
	source, target := k.c.Nodes[at], k.c.Nodes[1-at]
	for end := time.Now().Add(time.Second); time.Now().Before(end); { // the step may be over before anybody sees it
		all, err := askAt(source.Addr(), "CLUSTER", "GETSLOTMIGRATIONS")
		if err != nil || len(all.elems) > 0 && (pairs(all.elems[0])["state"] == step || pairs(all.elems[0])["state"] == "success") {
			break
		}
	}
	switch v {
	case killsSource, killsTarget:
		p := source
		if v == killsTarget {
			p = target
		}
		p.Kill()
		if err := p.Start(); err != nil {
			k.t.Fatal(err)
		}
	case killsTool:
		_ = tool.Process.Kill()
		_ = tool.Wait()
		eventually(k.t, func() error { // it moves many keys in several parts: called again, it goes on
			if out, err := exec.Command(vedette, move...).CombinedOutput(); err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	case killsLeader:
		p := raftLeader(k.t, k.sentinels)
		p.Kill()
		p.start()
	}
}

// raftLeader is the sentinel that leads the others.
func raftLeader(t *testing.T, sentinels []*process) (leader *process) {
	t.Helper()
	eventually(t, func() error {
		for _, p := range sentinels {
			if info, err := ask(p, "INFO", "raft"); err == nil && strings.Contains(info.text, "raft_leading:1") {
				leader = p
				return nil
			}
		}
		return fmt.Errorf("no sentinel leads")
	})
	return leader
}

// count finds keys that are lost, or in two places.
func (k *killer) count() {
	k.t.Helper()
	for _, p := range k.c.Nodes {
		if err := p.Ready(k.t.Context(), patience); err != nil { // the last one that was killed may have yet to start
			k.t.Fatal(err)
		}
	}
	where := map[string]int{}
	eventually(k.t, func() error { // a node may have to hear who has the slots, and the last move may go on
		clear(where)
		for _, addr := range k.nodes {
			for _, key := range keysOf(k.t, addr) {
				where[key]++
			}
		}
		for key, n := range where {
			if n > 1 {
				return fmt.Errorf("%s is in %d places", key, n)
			}
		}
		for _, key := range k.w.acked {
			if where[key] == 0 {
				return fmt.Errorf("%s was answered, and is lost; %d keys of %d are there", key, len(where), len(k.w.acked))
			}
		}
		return nil
	})
}

func TestMoveIsKilled(t *testing.T) {
	t.Parallel()
	newKiller(t, false).run(killsSource, killsTarget, killsTool, killsTarget)
}

func TestMoveIsKilledWhileSentinelsLead(t *testing.T) {
	t.Parallel()
	newKiller(t, true).run(killsSource, killsTarget, killsLeader, killsTool, killsTarget, killsSource)
}

func TestLongMovesAreKilled(t *testing.T) {
	needLong(t)
	t.Parallel()
	for _, led := range []bool{false, true} {
		victims := []moveVictim{killsSource, killsTarget, killsTool, killsLeader}
		if !led {
			victims = victims[:3]
		}
		var all []moveVictim
		for i := range *kills / 2 {
			all = append(all, victims[i%len(victims)])
		}
		t.Run(fmt.Sprintf("led=%v", led), func(t *testing.T) { newKiller(t, led).run(all...) })
	}
}

// The target of a move dies when it takes the slots. Its replica leads them then: nobody else has heard who
// has them, and the source may have deleted the keys.
func TestTargetDiesAsItTakesSlots(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "")
	from, err := c.ID(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	awaitReplica(t, c.Nodes[1].Addr())
	source, err := link.Dial(t.Context(), "tcp", c.Nodes[1].Addr(), link.Options{}) // in its place
	if err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	key, epoch := tagsIn(0, 1, 1)[0], int64(0)
	for _, line := range []string{"CLUSTER RECEIVESLOTS BEGIN move " + from + " 0", "SET " + key + " v", "CLUSTER RECEIVESLOTS STATE",
		"CLUSTER RECEIVESLOTS PROMISE", "WAIT 1 60000"} {
		var words []any
		for _, w := range strings.Fields(line) {
			words = append(words, w)
		}
		if strings.HasSuffix(line, "PROMISE") {
			words = append(words, epoch+1)
		}
		v, err := source.Do(t.Context(), words...)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if len(v.Array) > 0 {
			epoch = v.Array[0].Int
		}
	}
	c.Nodes[1].Kill()
	eventually(t, func() error {
		if r, err := askAt(c.Nodes[4].Addr(), "GET", key); err != nil || r.text != "v" {
			return fmt.Errorf("the replica answers %q, %v", r.text, err)
		}
		return nil
	})
}
