package probe

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Config configures a Probe.
type Config struct {
	Sentinels []string // host:port; required unless FixedAddr is set
	FixedAddr string   // if set, skip discovery and use this server while it is a master
	Master    string   // master name
	Sentinel  client.Options
	Node      client.Options
	Writers   int
	Every     time.Duration // delay between a writer's writes
	Timeout   time.Duration // per request, including discovery and connecting
	Prefix    string        // key prefix
	Slots     []int         // cluster slots, assigned to writers round-robin; may be nil
	TTL       time.Duration // expires keys that are never cleaned up
	// Plain makes the writers trust FixedAddr and its redirections to be masters, and disables the reader.
	Plain bool
	// DetectDuplicates adds NX to each SET. Keys are unique, so a null reply means that the write had
	// already been executed.
	DetectDuplicates bool
	// OnMasterChange, if set, is called on a writer's first acknowledgment from a different master. gap
	// is the time since its previous acknowledgment.
	OnMasterChange func(writer, node string, at time.Time, gap time.Duration)
}

// Probe runs several writers and one reader. It is safe for concurrent use.
type Probe struct {
	config  Config
	writers []*writer
	reader  *reader
}

// New returns a Probe. It does not connect until Run is called.
func New(c Config) *Probe {
	p := &Probe{config: c}
	for i := range c.Writers {
		p.writers = append(p.writers, &writer{client: p.newClient(), name: fmt.Sprintf("writer %d", i+1), prefix: p.prefix(i) + strconv.Itoa(i+1) + ":"})
	}
	p.reader = &reader{client: p.newClient(), writers: p.writers}
	return p
}

// prefix returns the key prefix for writer i.
func (p *Probe) prefix(i int) string {
	if len(p.config.Slots) == 0 {
		return p.config.Prefix
	}
	return PrefixIn(p.config.Prefix, p.config.Slots[i%len(p.config.Slots)])
}

// PrefixIn appends a hash tag to prefix that maps all its keys to the given slot.
func PrefixIn(prefix string, number int) string {
	for n := 0; ; n++ {
		if tag := strconv.Itoa(n); slot.Of([]byte(tag)) == number {
			return prefix + "{" + tag + "}:"
		}
	}
}

func (p *Probe) newClient() *masterClient {
	c := &p.config
	// The timeout leaves time for the request, even if a sentinel is frozen.
	return &masterClient{c: c, sentinels: admin.Open(admin.Access{Sentinels: c.Sentinels, Sentinel: c.Sentinel, Timeout: c.Timeout / 4})}
}

// stopTimeout is how long a stopping probe waits for the replies to writes in flight.
const stopTimeout = 3 * time.Second

// Run writes until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	requests, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	var wg sync.WaitGroup
	for _, w := range p.writers {
		wg.Go(func() { w.run(ctx, requests) })
	}
	if !p.config.Plain {
		wg.Go(func() { p.reader.run(ctx) })
	}
	<-ctx.Done()
	defer time.AfterFunc(stopTimeout, abort).Stop()
	wg.Wait()
}

// SwitchMaster notifies the probe of a +switch-master event.
func (p *Probe) SwitchMaster(master string) {
	for _, w := range p.writers {
		w.client.switchMaster(master)
	}
	p.reader.client.switchMaster(master)
}

// writer writes a sequence of unique keys. A failed write is not retried, since its outcome is unknown.
type writer struct {
	client *masterClient
	name   string
	prefix string

	mu  sync.Mutex // guards the rest
	log Log
	// takes counts the calls to Take. Keys written before the latest call may already have been
	// verified and deleted.
	takes int
}

// run starts new writes until ctx is done. A write in flight is aborted only when the requests context
// is done.
func (w *writer) run(ctx, requests context.Context) {
	defer w.client.close()
	ttl := max(1, int(w.client.c.TTL/time.Second))
	var before Write
	for seq := 1; ctx.Err() == nil; seq++ {
		began := time.Now()
		args := []any{"SET", w.prefix + strconv.Itoa(seq), valueOf(seq), "EX", ttl}
		if w.client.c.DetectDuplicates {
			args = append(args, "NX")
		}
		v, node, err := w.client.do(requests, args...)
		a := Write{Seq: seq, At: time.Now(), Node: node, Duplicate: err == nil && v.Text() != "OK"}
		a.Took = a.At.Sub(began)
		w.record(a, err)
		if err == nil {
			if moved := w.client.c.OnMasterChange; moved != nil && before.Seq > 0 && before.Node != node {
				moved(w.name, node, a.At, a.At.Sub(before.At))
			}
			before = a
		}
		sleep(ctx, w.client.c.Every)
	}
}

func valueOf(seq int) string { return "write " + strconv.Itoa(seq) }

func (w *writer) record(a Write, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.log.Failures = append(w.log.Failures, a)
		return
	}
	w.log.Acks = append(w.log.Acks, a)
}

// last returns the sequence number of the latest acknowledged write (0 if none since Take), and
// w.takes.
func (w *writer) last() (seq, takes int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n := len(w.log.Acks); n > 0 {
		seq = w.log.Acks[n-1].Seq
	}
	return seq, w.takes
}

// reader reads back each writer's latest acknowledged key, to detect stale reads.
type reader struct {
	client  *masterClient
	writers []*writer

	mu    sync.Mutex // guards the rest
	reads []time.Time
	stale int
}

func (r *reader) run(ctx context.Context) {
	defer r.client.close()
	for i := 0; ctx.Err() == nil; i++ {
		w := r.writers[i%len(r.writers)]
		if seq, takes := w.last(); seq > 0 {
			v, _, err := r.client.do(context.WithoutCancel(ctx), "GET", w.prefix+strconv.Itoa(seq))
			_, now := w.last()
			if err == nil {
				r.record(v.Text() == valueOf(seq) || now != takes)
			}
		}
		sleep(ctx, r.client.c.Every)
	}
}

func (r *reader) record(fresh bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reads = append(r.reads, time.Now())
	if !fresh {
		r.stale++
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
