package importer

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A side that follows the other neither evicts keys nor refuses writes at maxmemory. It does once it is opened.

// fullTimeout is how long the target may refuse the stream for lack of memory. Its buffers shrink within that time.
const fullTimeout = 5 * time.Second

// maxMemory returns the limit with which the target holds as much as shards that each have the given limit. Its
// backlog counts toward the limit, and would otherwise displace the keys of a source that is nearly full.
func (all shards) maxMemory(limit, targetBacklog int64) int64 {
	limit *= int64(len(all))
	free := limit
	for _, sh := range all {
		free -= sh.fields.countedMemory()
	}
	if free < targetBacklog {
		return limit + targetBacklog
	}
	return limit
}

func (f fields) countedMemory() int64 {
	return info.Int(f["used_memory"], 0) - info.Int(f["mem_not_counted_for_evict"], 0)
}

// evictable estimates the bytes that a server could free by eviction.
func (f fields) evictable() int64 {
	var keys, volatile int64
	for name, value := range f {
		if p := info.Pairs(value); strings.HasPrefix(name, "db") {
			keys, volatile = keys+info.Int(p["keys"], 0), volatile+info.Int(p["expires"], 0)
		}
	}
	data := f.countedMemory() - info.Int(f["used_memory_startup"], 0) - info.Int(f["mem_replication_backlog"], 0)
	switch policy := f["maxmemory_policy"]; {
	case info.Int(f["maxmemory"], 0) == 0 || keys == 0:
	case strings.HasPrefix(policy, "allkeys-"):
		return data
	case strings.HasPrefix(policy, "volatile-"):
		return data / keys * volatile
	}
	return 0
}

// memoryShortage returns why a side must not be opened, or else a warning if it will evict keys. It may evict only
// keys that the other side could have evicted too.
func memoryShortage(side string, opening, closing fields) (reason, warning string) {
	used, limit := opening.countedMemory(), info.Int(opening["maxmemory"], 0)
	evictsMore := strings.HasPrefix(opening["maxmemory_policy"], "allkeys-") && !strings.HasPrefix(closing["maxmemory_policy"], "allkeys-")
	switch {
	case limit == 0 || used <= limit:
		return "", ""
	case used-limit < opening.evictable() && closing.evictable() > 0 && !evictsMore:
		return "", fmt.Sprintf("the %s is a full cache, and evicts about %.1f MB when it opens, to meet its maxmemory of %.1f MB", side, float64(used-limit)/1e6, float64(limit)/1e6)
	}
	return fmt.Sprintf("the %s uses %.1f MB, and would evict keys or refuse writes: raise its maxmemory of %.1f MB", side, float64(used)/1e6, float64(limit)/1e6), ""
}

// reviewMemory returns the reason of [memoryShortage], and records its warning.
func (d *Driver) reviewMemory(ctx context.Context, side string, opening, closing *conn) (reason string, err error) {
	var now [2]fields
	for i, c := range []*conn{opening, closing} {
		if now[i], err = c.info(); err != nil {
			return "", err
		}
	}
	reason, warning := memoryShortage(side, now[0], now[1])
	if warning != d.state.Load().MemoryWarning {
		_, err = d.commit(ctx, func(s *State) error { s.MemoryWarning = warning; return nil })
	}
	return reason, err
}

// checkFull returns a refusal if the target still rejects a batch for lack of memory after fullTimeout.
func checkFull(target *conn, reply error, firstSent time.Time) error {
	if !hasPrefix(reply, "OOM") || time.Since(firstSent) < fullTimeout {
		return nil
	}
	f, err := target.info()
	if err != nil {
		return err
	}
	return refusal{fmt.Errorf("the target cannot hold the source's data: it uses %.1f MB, and its maxmemory is %.1f MB. Raise that with "+
		"vedette config set maxmemory, and resume with vedette migrate run", float64(f.countedMemory())/1e6, float64(info.Int(f["maxmemory"], 0))/1e6)}
}
