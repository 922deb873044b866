package probe

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Config says where and how to write.
type Config struct {
	Sentinels []string // host:port, one at least, unless there is Only
	Only      string   // host:port of the one server that is used while it is a master; "": the sentinels name it
	Master    string   // its name
	Sentinel  client.Options
	Node      client.Options
	Writers   int
	Every     time.Duration // the rest between two writes of a writer
	Patience  time.Duration // how long a write may take, with all it needs
	Prefix    string        // of all keys
	Slots     []int         // of a cluster: the writers' keys lie in these, by turns; nil: anywhere
	KeepFor   time.Duration // after which the server drops a key that nobody removed
	// Moved is called with a writer's first acknowledgement by another master than before, and
	// how long after its last one; it may be nil.
	Moved func(writer, node string, at time.Time, gap time.Duration)
}

// Probe writes and reads. Its methods may be called from anywhere.
type Probe struct {
	config  Config
	writers []*writer
	reader  *reader
}

// New connects to nobody yet.
func New(c Config) *Probe {
	p := &Probe{config: c}
	for i := range c.Writers {
		p.writers = append(p.writers, &writer{seeker: p.seeker(i), name: fmt.Sprintf("writer %d", i+1), prefix: p.prefix(i) + strconv.Itoa(i+1) + ":"})
	}
	p.reader = &reader{seeker: p.seeker(0), of: p.writers}
	return p
}

// prefix is what the keys of a writer begin with.
func (p *Probe) prefix(i int) string {
	if len(p.config.Slots) == 0 {
		return p.config.Prefix
	}
	return PrefixIn(p.config.Prefix, p.config.Slots[i%len(p.config.Slots)])
}

// PrefixIn lengthens a prefix by a tag in braces, so that all keys with it lie in one slot.
func PrefixIn(prefix string, number int) string {
	for n := 0; ; n++ {
		if tag := strconv.Itoa(n); slot.Of([]byte(tag)) == number {
			return prefix + "{" + tag + "}:"
		}
	}
}

// seeker begins with another sentinel than the last one did.
func (p *Probe) seeker(i int) *seeker {
	guards := slices.Clone(p.config.Sentinels)
	if len(guards) == 0 {
		return &seeker{c: &p.config}
	}
	i %= len(guards)
	return &seeker{c: &p.config, guards: append(guards[i:len(guards):len(guards)], guards[:i]...)}
}

// Run writes until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, w := range p.writers {
		wg.Go(func() { w.run(ctx) })
	}
	wg.Go(func() { p.reader.run(ctx) })
	wg.Wait()
}

// Turn tells the probe what a client hears that subscribes to +switch-master.
func (p *Probe) Turn(master string) {
	for _, w := range p.writers {
		w.seeker.turn(master)
	}
	p.reader.seeker.turn(master)
}

// writer writes key after key. One that fails is not repeated: nobody knows its fate.
type writer struct {
	seeker *seeker
	name   string
	prefix string

	mu    sync.Mutex // guards the rest
	log   Log
	takes int // how often log was taken: its keys are removed soon after
}

func (w *writer) run(ctx context.Context) {
	defer w.seeker.close()
	keep := max(1, int(w.seeker.c.KeepFor/time.Second))
	var before Write
	for seq := 1; ctx.Err() == nil; seq++ {
		began := time.Now()
		// Not under ctx: its end must not cut a write short whose answer is on its way.
		_, node, err := w.seeker.do(context.WithoutCancel(ctx), "SET", w.prefix+strconv.Itoa(seq), valueOf(seq), "EX", keep)
		a := Write{Seq: seq, At: time.Now(), Node: node}
		a.Took = a.At.Sub(began)
		w.note(a, err)
		if err == nil {
			if moved := w.seeker.c.Moved; moved != nil && before.Seq > 0 && before.Node != node {
				moved(w.name, node, a.At, a.At.Sub(before.At))
			}
			before = a
		}
		rest(ctx, w.seeker.c.Every)
	}
}

func valueOf(seq int) string { return "write " + strconv.Itoa(seq) }

func (w *writer) note(a Write, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.log.Failures = append(w.log.Failures, a)
		return
	}
	w.log.Acks = append(w.log.Acks, a)
}

// last is the newest write, 0 if there is none since the log was taken.
func (w *writer) last() (seq, takes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.log.Acks); n > 0 {
		seq = w.log.Acks[n-1].Seq
	}
	return seq, w.takes
}

// reader reads what was written last.
type reader struct {
	seeker *seeker
	of     []*writer

	mu    sync.Mutex // guards the rest
	reads []time.Time
	stale int
}

func (r *reader) run(ctx context.Context) {
	defer r.seeker.close()
	for i := 0; ctx.Err() == nil; i++ {
		w := r.of[i%len(r.of)]
		if seq, takes := w.last(); seq > 0 {
			v, _, err := r.seeker.do(context.WithoutCancel(ctx), "GET", w.prefix+strconv.Itoa(seq))
			_, now := w.last()
			if err == nil {
				r.note(v.Text() == valueOf(seq) || now != takes)
			}
		}
		rest(ctx, r.seeker.c.Every)
	}
}

func (r *reader) note(fresh bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reads = append(r.reads, time.Now())
	if !fresh {
		r.stale++
	}
}

func rest(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
