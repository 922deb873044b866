// Package invalidation implements CLIENT TRACKING: it tells clients when keys that they may have cached change.
package invalidation

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/caches"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// Client is a session that can receive push messages.
type Client interface {
	comparable
	Tracking() *tracking.Mode
	// Receives says how the client can be sent messages now. Neither is set if it is closing.
	Receives() (resp3, subscribed bool)
	// BeginPush returns the writer for one message, which EndPush then sends.
	BeginPush() *resp.Writer
	EndPush(*resp.Writer)
}

// Tracker records which keys clients may have cached. A key is added when such a client reads it and removed when
// it is invalidated, so a client gets one invalidation until it reads the key again. As in Redis, the database
// number is ignored. A Tracker belongs to the event loop.
type Tracker[C Client] struct {
	// MaxBytes, unless it is 0, limits the table like tracking-table-max-keys.
	MaxBytes int64

	cfg      *config.Config
	all      *ordered.Map[uint64, C]
	clients  int           // with tracking enabled
	keys     *caches.Table // nil if clients is 0
	prefixes caches.Prefixes[C]
	behind   int // consecutive Limit calls that ended over the limit
}

// New returns a tracker for the sessions in all, which are keyed by ID.
func New[C Client](cfg *config.Config, all *ordered.Map[uint64, C]) *Tracker[C] {
	return &Tracker[C]{cfg: cfg, all: all}
}

// Clients returns the number of clients with tracking enabled. Read and Changed need at least one.
func (t *Tracker[C]) Clients() int { return t.clients }

// Totals returns the sizes that INFO stats reports.
func (t *Tracker[C]) Totals() (keys, items, prefixes int) {
	return t.keys.Len(), t.keys.Held(), t.prefixes.Len()
}

// Memory returns the size of the table in bytes.
func (t *Tracker[C]) Memory() int64 { return t.keys.Memory() }

// trackingChannel is the Pub/Sub channel that carries invalidations to RESP2 clients.
const trackingChannel = "__redis__:invalidate"

// Command runs CLIENT TRACKING on|off [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
func (t *Tracker[C]) Command(ctx *command.Ctx, c C) error {
	next, err := c.Tracking().Next(ctx.Args[2:], func(id int64) bool { return t.all.Has(uint64(id)) })
	if err != nil {
		return err
	}
	t.SetMode(c, next)
	ctx.Out.Status("OK")
	return nil
}

// SetMode changes c's tracking mode. Keys already tracked stay in the table until they change or
// the last client disables tracking.
func (t *Tracker[C]) SetMode(c C, next tracking.Mode) {
	was := *c.Tracking()
	if !was.On && !next.On {
		return
	}
	*c.Tracking() = next
	for _, p := range next.Prefixes { // add before removing, so retained prefixes keep their pending changes
		t.prefixes.Add(p, c)
	}
	for _, p := range was.Prefixes {
		if _, stays := slices.BinarySearch(next.Prefixes, p); !stays {
			t.prefixes.Remove(p, c)
		}
	}
	t.clients += bit.Of(next.On) - bit.Of(was.On)
	switch {
	case t.clients == 0:
		*t = Tracker[C]{MaxBytes: t.MaxBytes, cfg: t.cfg, all: t.all}
	case t.keys == nil:
		t.keys = caches.NewTable()
	}
}

// Read records the keys read by a command if its client has tracking enabled.
func (t *Tracker[C]) Read(c C, id uint64, cmd *command.Command, args [][]byte) {
	if !c.Tracking().TracksReads() || cmd.Script {
		return
	}
	if cmd.MovableKeys() {
		refs, _ := cmd.Keys(args)
		for _, ref := range refs {
			t.keys.Add(args[ref.Pos], id)
		}
	} else if first, last, step := cmd.LegacyRange(); first > 0 {
		if last < 0 {
			last += len(args)
		}
		for i := first; i <= last; i += step {
			t.keys.Add(args[i], id)
		}
	}
	t.Limit()
}

// evictBatch is the base number of keys that Limit evicts per call. The batch
// grows while the table stays over the limit.
const evictBatch = 100

// Limit invalidates random keys while the table exceeds tracking-table-max-keys or MaxBytes.
func (t *Tracker[C]) Limit() {
	var noWriter C
	for range evictBatch * (t.behind + 1) {
		if !t.isOverLimit() {
			t.behind = 0
			return
		}
		t.invalidate(t.keys.Any(), noWriter)
	}
	t.behind++
}

func (t *Tracker[C]) isOverLimit() bool {
	keys, maxKeys := int64(t.keys.Len()), t.cfg.TrackingTableMaxKeys
	tooLarge := keys > 0 && t.MaxBytes > 0 && t.keys.Memory() > t.MaxBytes
	return tooLarge || (maxKeys > 0 && keys > maxKeys)
}

// Changed invalidates a modified key in client-side caches. writer is the client that
// modified it, or nil, for example on expiry.
func (t *Tracker[C]) Changed(key []byte, writer C) {
	t.prefixes.Changed(key, writer)
	t.invalidate(key, writer)
}

// invalidate sends an invalidation to each client tracking key and removes the key from the table.
func (t *Tracker[C]) invalidate(key []byte, writer C) {
	t.keys.Take(key, func(id uint64) {
		c := t.all.Get(id)
		if !t.all.Has(id) || !c.Tracking().On || c.Tracking().BCast || c.Tracking().NoLoop && c == writer {
			return
		}
		t.send(c, func(o *resp.Writer) {
			o.Array(1)
			o.Bulk(key)
		})
	})
}

// SendBroadcasts sends this event-loop iteration's invalidations to BCAST clients.
func (t *Tracker[C]) SendBroadcasts() {
	t.prefixes.Tell(func(c C) bool { return c.Tracking().NoLoop }, func(c C, keys []string) {
		t.send(c, func(o *resp.Writer) {
			o.Array(len(keys))
			for _, key := range keys {
				o.BulkString(key)
			}
		})
	})
}

// InvalidateAll tells all tracking clients to drop their entire cache, for example after the dataset is
// flushed or replaced.
func (t *Tracker[C]) InvalidateAll() {
	if t.clients == 0 {
		return
	}
	for _, c := range t.all.All() {
		if c.Tracking().On {
			t.send(c, (*resp.Writer).Null)
		}
	}
	t.keys = caches.NewTable()
}

// send sends an invalidation message to c or its REDIRECT target. writeKeys writes the payload.
func (t *Tracker[C]) send(c C, writeKeys func(*resp.Writer)) {
	redirect := c.Tracking().Redirect
	if redirect != 0 {
		if !t.all.Has(uint64(redirect)) {
			reportBrokenRedirect(c)
			return
		}
		c = t.all.Get(uint64(redirect))
	}
	resp3, subscribed := c.Receives()
	if !resp3 && (redirect == 0 || !subscribed) {
		return
	}
	o := c.BeginPush()
	if resp3 {
		o.Push(2)
		o.BulkString("invalidate")
	} else {
		o.Push(3)
		o.BulkString("message")
		o.BulkString(trackingChannel)
	}
	writeKeys(o)
	c.EndPush(o)
}

func reportBrokenRedirect[C Client](c C) {
	c.Tracking().Broken = true
	if resp3, _ := c.Receives(); resp3 {
		o := c.BeginPush()
		o.Push(2)
		o.BulkString("tracking-redir-broken")
		o.Int(c.Tracking().Redirect)
		c.EndPush(o)
	}
}
