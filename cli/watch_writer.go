package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/drill/probe"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
)

// watchTarget says where a [watchWriter] connects.
type watchTarget struct {
	access  admin.Access
	names   []string      // of the master, or of all shards of a cluster; nil until discovered
	proxy   string        // if set, the address to use instead of discovery
	timeout time.Duration // per probe, including discovery and connecting
}

// watchWriter writes one key, and records availability statistics. It follows the Sentinel client
// protocol: query the sentinels, connect to the reported master, verify its role, and start
// over after any error. In a cluster, it also follows redirections.
type watchWriter struct {
	watchTarget
	key       string
	sentinels *admin.Deployment
	conn      *client.Conn // connection to the master, or nil
	connects  int          // selects the shard to start from
	// addWriters starts a writer for each key. It is nil once this writer's key has its slot.
	addWriters func(t watchTarget, keys []string)

	// the master's address, as a string
	master                atomic.Value
	lastErr               atomic.Value // string: the last error since the last write, "" if none
	writes, reads, failed atomic.Int64
	wrote                 atomic.Bool  // at least one write succeeded
	lastOK                atomic.Int64 // Unix ms of the last successful write; initially the start time
	maxGap                atomic.Int64 // longest gap between writes since the last output line, in ms
}

func newWatchWriter(t watchTarget, key string) *watchWriter {
	quick := t.access
	quick.Timeout = watchTimeout / 3 // leaves time to write, even if a sentinel is frozen
	w := &watchWriter{watchTarget: t, key: key, sentinels: admin.Open(quick)}
	w.master.Store("?")
	w.lastErr.Store("")
	w.lastOK.Store(time.Now().UnixMilli())
	return w
}

// run probes the master until ctx is done.
func (w *watchWriter) run(ctx context.Context, interval func() time.Duration) {
	defer w.sentinels.Close()
	defer w.disconnect()
	for n := int64(1); ctx.Err() == nil; n++ {
		w.probe(ctx, n)
		_ = wait(ctx, interval()) // the loop checks ctx
	}
}

// result returns an error unless a write succeeded within the last timeout.
func (w *watchWriter) result(timeout time.Duration) error {
	switch {
	case !w.wrote.Load():
		return fmt.Errorf("no write succeeded: %s", w.lastErr.Load())
	case time.Since(time.UnixMilli(w.lastOK.Load())) > timeout:
		return fmt.Errorf("no write succeeded recently: %s", w.lastErr.Load())
	}
	return nil
}

// expired reports whether ctx is done or past its deadline. A network call can time out just before
// ctx.Err is set.
func expired(ctx context.Context) bool {
	end, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(end)
}

// probe writes n and reads it back, reconnecting if necessary.
func (w *watchWriter) probe(parent context.Context, n int64) {
	ctx, cancel := context.WithTimeout(parent, w.timeout)
	defer cancel()
	if err := w.write(ctx, n); err != nil {
		if !expired(parent) { // errors caused by shutting down do not count
			w.failed.Add(1)
			w.lastErr.Store(simplifyTimeout(err).Error())
		}
		w.disconnect()
		return
	}
	w.writes.Add(1)
	w.wrote.Store(true)
	w.lastErr.Store("")
	now := time.Now().UnixMilli()
	if gap := now - w.lastOK.Swap(now); gap > w.maxGap.Load() {
		w.maxGap.Store(gap)
	}
	v, err := w.conn.Do(ctx, "GET", w.key)
	if got, ok := v.Int64(); err == nil && ok && got == n {
		w.reads.Add(1)
	}
}

// maxWatchAttempts limits how many cluster nodes one write is sent to.
const maxWatchAttempts = 5

func (w *watchWriter) write(ctx context.Context, n int64) (err error) {
	if w.conn == nil {
		err = w.connect(ctx)
	}
	for attempt := 1; err == nil; attempt++ {
		var v resp.Value
		v, err = w.conn.Do(ctx, "SET", w.key, n, "EX", 60)
		switch to, kind := shards.Redirection(w.addr(), v); {
		case kind != "MOVED" || attempt == maxWatchAttempts:
			return err
		case w.addWriters != nil:
			err = w.chooseSlots(ctx)
		default:
			w.disconnect()
			err = w.open(ctx, to)
		}
	}
	return err
}

func (w *watchWriter) addr() string { return w.master.Load().(string) }

// chooseSlots moves the key into the first shard that is watched, and adds a writer for each other one.
func (w *watchWriter) chooseSlots(ctx context.Context) error {
	v, err := w.conn.Do(ctx, "CLUSTER", "NODES")
	if err != nil {
		return err
	}
	var keys []string
	for _, n := range diagnosis.ParseNodes(v.Text(), w.addr()) {
		if len(n.Slots) > 0 && (w.proxy != "" || len(w.names) > 1 || n.Is("myself")) {
			keys = append(keys, probe.PrefixIn(w.key+":", n.Slots[0].First)+"n")
		}
	}
	if len(keys) == 0 {
		return fmt.Errorf("%s owns no slots", w.addr())
	}
	w.addWriters(w.watchTarget, keys[1:])
	w.key, w.addWriters = keys[0], nil
	return nil
}

func (w *watchWriter) disconnect() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// connect discovers the master and connects to it. In a cluster, it starts from each shard in turn.
func (w *watchWriter) connect(ctx context.Context) (err error) {
	if w.proxy != "" {
		return w.openProxy(ctx)
	}
	master, err := w.discover(ctx)
	if unavailable := (admin.UnreachableError{}); errors.As(err, &unavailable) {
		return unavailable.Last // short enough for a status line
	} else if err != nil {
		return err
	}
	if err = w.open(ctx, master); err == nil && len(w.names) > 1 && w.addWriters != nil {
		err = w.chooseSlots(ctx)
	}
	return err
}

func (w *watchWriter) openProxy(ctx context.Context) error {
	err := w.open(ctx, w.proxy)
	if plaintext, isLocal := w.access.ForLocalProxy(w.proxy, err); isLocal {
		w.access = plaintext
		w.lastOK.Store(time.Now().UnixMilli()) // the failed handshake is no outage
		return w.open(ctx, w.proxy)
	}
	return err
}

func (w *watchWriter) discover(ctx context.Context) (master string, err error) {
	if w.names != nil {
		w.connects++
		return w.sentinels.MasterAddr(ctx, w.names[w.connects%len(w.names)])
	}
	if name := w.access.Master; name != "" { // which needs no permission to list the masters
		if master, err = w.sentinels.MasterAddr(ctx, name); !namesShardedSet(err) {
			return master, err
		}
	}
	masters, err := w.sentinels.Masters(ctx)
	if err != nil {
		return "", err
	}
	if w.names, err = watchedNames(admin.NamesOf(masters), w.access.Master); err != nil {
		return "", err
	}
	return w.discover(ctx)
}

// defaultMasterName is the conventional master name. It is used if several masters are monitored and
// none is specified.
const defaultMasterName = "mymaster"

// watchedNames returns the shards of the selected cluster or, without a selection, the only set or cluster among
// the monitored masters. It falls back to defaultMasterName.
func watchedNames(monitored []string, selected string) ([]string, error) {
	switch names := selectShards(monitored, selected); {
	case len(names) > 0 && (selected != "" || len(names) == len(monitored)):
		return names, nil
	case selected != "":
		return nil, fmt.Errorf("the sentinels list no shard of %s", selected)
	case len(monitored) == 1:
		return monitored, nil
	case len(monitored) == 0 || slices.Contains(monitored, defaultMasterName):
		return []string{defaultMasterName}, nil
	}
	return nil, admin.AmbiguousError{Names: monitored}
}

// open connects to addr and verifies with ROLE that it is a master.
func (w *watchWriter) open(ctx context.Context, addr string) error {
	c, err := client.Dial(ctx, "tcp", addr, w.access.Node)
	if err != nil {
		return err
	}
	v, err := c.Do(ctx, "ROLE")
	if err == nil && (len(v.Array) == 0 || v.Array[0].Text() != "master") {
		err = fmt.Errorf("%s is not a master", addr)
	}
	var refused *resp.Error
	if errors.As(err, &refused) && refused.Prefix() == "NOPERM" {
		err = nil // ROLE is optional: a replica would reject the writes anyway
	}
	if err != nil {
		c.Close()
		return err
	}
	w.conn = c
	w.master.Store(addr)
	return nil
}
