package migration

import (
	"context"
	"fmt"
	"iter"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

// dataset is one side of a comparison: a server, or the masters of a cluster.
type dataset struct {
	seed    *server
	servers []*server // the servers that hold the keys
	owners  []*server // by slot; nil for a single server
	opened  map[string]*server
}

func openDataset(ctx context.Context, e Endpoint) (*dataset, error) {
	d := &dataset{opened: map[string]*server{}}
	s, err := d.open(ctx, e)
	if err != nil {
		return nil, err
	}
	if s.mode() == "sentinel" {
		d.close()
		return nil, fmt.Errorf("%s is a sentinel: name a data server", e.Addr)
	}
	d.seed, d.servers = s, []*server{s}
	return d, nil
}

func (d *dataset) open(ctx context.Context, e Endpoint) (*server, error) {
	if s := d.opened[e.Addr]; s != nil {
		return s, nil
	}
	s, err := connect(ctx, e)
	if err != nil {
		return nil, err
	}
	d.opened[e.Addr] = s
	// Error replies are ignored. NO-TOUCH keeps our reads from affecting LRU/LFU eviction, and READONLY
	// allows reads on cluster replicas.
	_, err = s.pipeline(ctx, [][]any{{"CLIENT", "NO-TOUCH", "ON"}, {"READONLY"}})
	return s, err
}

func (d *dataset) close() {
	for _, s := range d.opened {
		s.conn.Close()
	}
}

// readSlots loads the slot map from the seed and connects to all masters. It reports whether any slot
// changed owner since the last call.
func (d *dataset) readSlots(ctx context.Context) (changed bool, err error) {
	v, err := d.seed.do(ctx, "CLUSTER", "SLOTS")
	if err != nil {
		return false, err
	}
	owners := make([]*server, slot.Count)
	d.servers = nil
	for _, r := range v.Array {
		e, host := d.seed.Endpoint, at(at(r, 2), 0).Text()
		if host == "" || host == "?" {
			host, _, _ = net.SplitHostPort(e.Addr)
		}
		e.Addr = net.JoinHostPort(host, at(at(r, 2), 1).Text())
		s, err := d.open(ctx, e)
		if err != nil {
			return false, err
		}
		if !slices.Contains(d.servers, s) {
			d.servers = append(d.servers, s)
		}
		for i := max(at(r, 0).Int, 0); i <= min(at(r, 1).Int, slot.Count-1); i++ {
			owners[i] = s
		}
	}
	if i := slices.Index(owners, nil); i >= 0 {
		return false, fmt.Errorf("the cluster of %s has no master for slot %d", d.seed.Addr, i)
	}
	changed, d.owners = d.owners != nil && !slices.Equal(owners, d.owners), owners
	return changed, nil
}

func (d *dataset) owner(key string) *server {
	if d.owners == nil {
		return d.seed
	}
	return d.owners[slot.Of([]byte(key))]
}

// read returns the fingerprints of keys. If values is false, it reads only their types.
func (d *dataset) read(ctx context.Context, db int, keys []string, values bool, limit *limiter) ([]fingerprint, error) {
	results := make([]fingerprint, len(keys))
	for _, s := range d.servers {
		var jobs []func(*keyReader)
		for i, key := range keys {
			if d.owner(key) != s {
				continue
			}
			results[i].kind = missing
			jobs = append(jobs, func(r *keyReader) {
				if r.key = key; values {
					results[i] = r.read()
				} else {
					results[i].kind = r.do("TYPE", key).Text()
				}
			})
		}
		if err := s.selectDB(ctx, db); lacksDatabase(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		if err := s.runReaders(ctx, jobs, limit); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// freeRounds is the number of round trips needed to read a small key. The rate limiter counts each
// additional round trip as one more key.
const freeRounds = 2

// runReaders runs jobs as coroutines in lockstep: each round sends one pipeline with the next commands
// of every unfinished job.
func (s *server) runReaders(ctx context.Context, jobs []func(*keyReader), limit *limiter) error {
	type reader struct {
		next    func() ([][]any, bool)
		sent    int
		replies []resp.Value
	}
	base := keyReader{
		absoluteTTL: compareVersions(s.info["redis_version"], "7.0") >= 0,
		fieldTTLs:   s.mayHaveFieldTTLs || slices.ContainsFunc(s.databases(), func(db database) bool { return db.fieldTTLs > 0 }),
	}
	var active []*reader
	for _, job := range jobs {
		r := &reader{}
		next, stop := iter.Pull(func(yield func([][]any) bool) {
			k := base
			k.send = func(commands [][]any) []resp.Value {
				if !yield(commands) {
					return nil
				}
				return r.replies
			}
			job(&k)
		})
		defer stop()
		r.next, active = next, append(active, r)
	}
	for round := 0; ; round++ {
		var commands [][]any
		active = slices.DeleteFunc(active, func(r *reader) bool {
			own, more := r.next()
			commands, r.sent = append(commands, own...), len(own)
			return !more
		})
		if len(active) == 0 {
			return nil
		}
		if round >= freeRounds {
			if err := limit.wait(ctx, len(active)); err != nil {
				return err
			}
		}
		replies, err := s.pipeline(ctx, commands)
		if err != nil {
			return err
		}
		for _, r := range active {
			r.replies, replies = replies[:r.sent], replies[r.sent:]
		}
	}
}
