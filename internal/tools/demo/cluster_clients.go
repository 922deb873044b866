package demo

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/probe"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/screen"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

const (
	tagsPerShard = 200 // what stands in the braces of keys: those with the same tag share a slot
	keysPerTag   = 100 // that are there before anything happens
	// writePatience is when an application would give up.
	writePatience = settleLimit
	// lastPatience is how long the last write may take once the demo ends.
	lastPatience = time.Second
)

// shardWriter is a client whose keys all began in one shard. It writes all the time, as an
// application does through a library that knows clusters.
type shardWriter struct {
	name   string
	tags   []string
	client *shards.Client
	shown  func(gap time.Duration, at time.Time, node string) // of the first write after a long wait

	mu  sync.Mutex // guards the rest
	log probe.Log
	saw shards.ClientStats
	sum clientSum
}

// clientSum is what one client got and saw.
type clientSum struct {
	Name    string       `json:"name"`
	Writes  int          `json:"writes"` // that were answered
	Failed  int          `json:"errors"`
	Longest drill.Millis `json:"longest_wait_ms"`
	Lost    int          `json:"lost"` // answered, and not there at the end
	shards.ClientStats
}

// findTags looks for tags whose slots are from first to last, evenly spread.
func findTags(first, last int) (tags []string) {
	for n := 0; len(tags) < tagsPerShard; n++ {
		tag := strconv.Itoa(n)
		if s := slot.Of([]byte(tag)); s >= first && s <= last {
			tags = append(tags, tag)
		}
	}
	return tags
}

// fill stores what the cluster has before anything happens.
func (d *clusterDemo) fill(ctx context.Context) error {
	c := d.newClient()
	defer c.Close()
	for i := range shardCount {
		d.tags = append(d.tags, findTags(d.cluster.Slots(i)))
		for _, tag := range d.tags[i] {
			args := []any{"MSET"}
			for _, key := range firstKeys(tag) {
				args = append(args, key, "there before")
			}
			if _, _, err := c.Do(ctx, "{"+tag+"}", args...); err != nil {
				return err
			}
			d.result.Keys += keysPerTag
		}
	}
	return nil
}

func firstKeys(tag string) []any {
	keys := make([]any, keysPerTag)
	for i := range keys {
		keys[i] = fmt.Sprintf("user:{%s}:%d", tag, i)
	}
	return keys
}

func (d *clusterDemo) newClient() *shards.Client {
	return shards.NewClient([]string{d.nodes[0].Addr, d.nodes[shardCount-1].Addr}, client.Options{Name: "vedette-demo"})
}

// write has a client write to each shard until stop, which may be called twice.
func (d *clusterDemo) write(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var writing sync.WaitGroup
	for i := range shardCount {
		w := &shardWriter{name: fmt.Sprintf("client %d", i+1), tags: d.tags[i], client: d.newClient()}
		w.sum.Name = w.name
		w.shown = func(gap time.Duration, at time.Time, node string) {
			d.tell(at, drill.Line{Who: w.name, Role: "writer", What: "writes again", Text: fmt.Sprintf("to %s, after %v", d.name(node), gap.Round(time.Millisecond))})
		}
		d.writers = append(d.writers, w)
		writing.Go(func() { w.run(ctx) })
	}
	return func() { cancel(); writing.Wait() }
}

// worthTelling is a wait that somebody would notice.
const worthTelling = 200 * time.Millisecond

func (w *shardWriter) run(ctx context.Context) {
	defer w.client.Close()
	last, tried := time.Now(), 0
	for seq := 1; ctx.Err() == nil; seq++ {
		began := time.Now()
		key := w.key(seq)
		// The end of ctx must not cut a write short whose answer is on its way.
		trying, cancel := context.WithTimeout(context.WithoutCancel(ctx), writePatience)
		late := context.AfterFunc(ctx, func() { time.AfterFunc(lastPatience, cancel) })
		_, node, err := w.client.Do(trying, key, "SET", key, valueOf(seq))
		late()
		cancel()
		if err != nil && ctx.Err() != nil {
			return
		}
		a := probe.Write{Seq: seq, At: time.Now(), Node: node}
		a.Took = a.At.Sub(began)
		w.note(a, err)
		if now := w.client.Stats.Retried; err == nil {
			if now > tried && a.At.Sub(last) > worthTelling { // else it was the machine that was busy
				w.shown(a.At.Sub(last), a.At, node)
			}
			last, tried = a.At, now
		}
		select {
		case <-ctx.Done():
		case <-time.After(writePause):
		}
	}
}

func (w *shardWriter) key(seq int) string {
	return fmt.Sprintf("{%s}:%s:%d", w.tags[seq%len(w.tags)], w.name, seq)
}

func valueOf(seq int) string { return "write " + strconv.Itoa(seq) }

func (w *shardWriter) note(a probe.Write, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.saw = w.client.Stats
	if err != nil {
		w.log.Failures = append(w.log.Failures, a)
		return
	}
	w.log.Acks = append(w.log.Acks, a)
}

// since is what a client got and saw after a time, at which it had seen before.
func (w *shardWriter) since(began time.Time, before shards.ClientStats) clientSum {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := clientSum{Name: w.name, ClientStats: shards.ClientStats{Moved: w.saw.Moved - before.Moved, Asked: w.saw.Asked - before.Asked, Retried: w.saw.Retried - before.Retried}}
	for _, a := range w.log.Acks {
		if a.At.After(began) {
			sum.Writes++
			sum.Longest = max(sum.Longest, drill.Millis(a.Took))
		}
	}
	for _, f := range w.log.Failures {
		sum.Failed += bit.Of(f.At.After(began))
	}
	return sum
}

// lookUp looks every answered write up, and every key that was there before.
func (d *clusterDemo) lookUp(ctx context.Context) error {
	d.screen.Progress("every answered write is looked up")
	c := d.newClient()
	defer c.Close()
	for i, w := range d.writers {
		w.sum = w.since(time.Time{}, shards.ClientStats{})
		byTag := make([][]probe.Write, len(w.tags))
		for _, a := range w.log.Acks {
			byTag[a.Seq%len(w.tags)] = append(byTag[a.Seq%len(w.tags)], a)
		}
		for n, acks := range byTag {
			there, _, err := c.Do(ctx, "{"+w.tags[n]+"}", append([]any{"EXISTS"}, firstKeys(w.tags[n])...)...)
			if err != nil {
				return fmt.Errorf("look keys up: %w", err)
			}
			d.result.Gone += keysPerTag - int(there.Int)
			lost, err := w.missing(ctx, c, acks)
			if err != nil {
				return fmt.Errorf("look the writes of %s up: %w", w.name, err)
			}
			d.writers[i].sum.Lost += lost
		}
	}
	return nil
}

// missing looks up writes whose keys have the same tag.
func (w *shardWriter) missing(ctx context.Context, c *shards.Client, acks []probe.Write) (lost int, err error) {
	if len(acks) == 0 {
		return 0, nil
	}
	args := []any{"MGET"}
	for _, a := range acks {
		args = append(args, w.key(a.Seq))
	}
	v, _, err := c.Do(ctx, w.key(acks[0].Seq), args...)
	if err == nil && len(v.Array) != len(acks) {
		err = errors.New("another number of answers than of keys")
	}
	if err != nil {
		return 0, err
	}
	for i, a := range acks {
		lost += bit.Of(v.Array[i].Text() != valueOf(a.Seq))
	}
	return lost, nil
}

// clientTable is the account at the end.
func clientTable(r *clusterResult, p screen.Painter) []string {
	row := func(cells ...any) string { return fmt.Sprintf("  %-10s%8s%8s%15s%8s%6s%8s%7s", cells...) }
	lines := []string{p.Bold(row("", "writes", "errors", "longest wait", "MOVED", "ASK", "again", "lost"))}
	for _, c := range r.Clients {
		lines = append(lines, row(c.Name, report.Thousands(c.Writes), strconv.Itoa(c.Failed), c.Longest.String()+" ms", strconv.Itoa(c.Moved),
			strconv.Itoa(c.Asked), strconv.Itoa(c.Retried), strconv.Itoa(c.Lost)))
	}
	return append(lines, "",
		p.Dim("  MOVED: a node said that a slot has another master. ASK: a key had left already, and"),
		p.Dim("  its slot had not. again: nobody could answer yet. The library of a client deals with"),
		p.Dim("  all three; the application only waits. lost: answered, and missing afterwards."), "",
		fmt.Sprintf("  The %s keys that were there before are all there.", report.Thousands(r.Keys)))
}
