package appendonly

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// AppendInfo appends the INFO persistence fields that are present even when the AOF is disabled.
func (a *File) AppendInfo(b []byte) []byte {
	return info.Append(b,
		"aof_enabled", bit.Of(a.cfg.AppendOnly),
		"aof_rewrite_in_progress", bit.Of(a.rewrite != nil),
		"aof_rewrite_scheduled", bit.Of(a.rewrites.scheduled),
		"aof_last_rewrite_time_sec", a.rewrites.took,
		"aof_current_rewrite_time_sec", a.rewriteSeconds(),
		"aof_last_bgrewrite_status", info.Status(!a.rewrites.failed),
		"aof_rewrites", a.rewrites.count,
		"aof_rewrites_consecutive_failures", a.rewrites.failures,
		"aof_last_write_status", info.Status(a.err == nil),
	)
}

// AppendSizes appends the INFO persistence fields that are present only when the AOF is enabled.
func (a *File) AppendSizes(b []byte) []byte {
	b = info.Append(b,
		"aof_current_size", a.size(),
		"aof_base_size", a.rewrites.sizeAfter,
		"aof_pending_rewrite", bit.Of(a.dir != nil && a.active == nil && a.rewrite == nil),
		"aof_buffer_length", a.Buffered(),
		"aof_pending_bio_fsync", bit.Of(a.active != nil && a.active.syncing),
		"aof_delayed_fsync", a.Delayed,
	)
	return a.latency.appendInfo(b, a.loop.Now())
}

// rewriteSeconds returns the elapsed time of the current rewrite, or -1 if there is none.
func (a *File) rewriteSeconds() int64 {
	if a.rewrite == nil {
		return -1
	}
	return int64((a.loop.Mono() - a.rewrites.began) / time.Second)
}
