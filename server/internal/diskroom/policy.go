// Package diskroom keeps the AOF of a supervised server from filling its disk. All copies store the same writes, so
// their disks would fill together, and a server that cannot write can neither delete keys nor rewrite its AOF.
//
// As space runs short, a server drops the stream that it retains for absent replicas, and rewrites its AOF early.
// Writers wait if they outrun the rewrite. If that frees too little, the master asks to be replaced. Only if too few
// other servers have room does it keep its role, and refuse the writes that add data. A reserve remains for deletions.
// A replica whose AOF has nevertheless filled its disk replaces it, once the master has stored its writes.
//
// policy.go decides, and is pure. monitor.go measures and acts.
package diskroom

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/replication"
)

const (
	// minReserve and maxReserve bound the space that only deletions may use.
	minReserve, maxReserve = 8 << 20, 256 << 20
	// minWait lets freed space show in a measurement before a shortage counts as lasting.
	minWait = 300 * time.Millisecond
	// Writers wait for a rewrite for up to maxWait, or maxSpareWait if the set can do without that server.
	maxWait, maxSpareWait = 10 * time.Second, 1500 * time.Millisecond
)

// disk describes a server's disk and AOF. Sizes are in bytes.
type disk struct {
	free, total  int64
	aof          int64
	afterRewrite int64 // the AOF's size after the last rewrite
	// base is the likely size of the next base file, and maxBase its size if the data does not compress.
	base, maxBase int64
	automatic     bool  // auto-aof-rewrite-percentage allows rewrites
	rewriting     bool  // a rewrite runs, or the space that it frees has not been measured yet
	written       int64 // the part of base that is on disk meanwhile
}

// smallestReserve returns minReserve, or less for a tiny file system.
func smallestReserve(total int64) int64 { return min(minReserve, total/4) }

func (d *disk) reserve() int64 {
	return min(max((d.free+d.aof+d.written)/16, smallestReserve(d.total)), maxReserve)
}

// floor returns the free space at which a rewrite that begins now gives up, so that appends can continue.
func (d *disk) floor() int64 { return min(d.reserve(), d.free) / 4 }

// needed returns the space that the running or next rewrite still takes.
func (d *disk) needed() int64 { return max(d.base-d.written, 0) }

func (d *disk) rewriteFits() bool { return d.automatic && d.needed() <= d.free-d.floor() }

// slack returns how much the AOF may grow before a rewrite could cut into the reserve.
func (d *disk) slack() int64 { return d.free - d.maxBase - d.reserve() }

// lacksRoom reports whether more data would use the reserve, or the space for a rewrite. That space is protected
// only while a rewrite still fits: once it does not, refusing writes would gain nothing.
func (d *disk) lacksRoom() bool {
	return d.free < d.reserve() || (d.rewriteFits() && d.free < d.needed()+d.reserve())
}

// hasRecovered reports whether there is room for an eighth of the reserve, so that one deletion does not end a shortage
// that the next write would renew. If a rewrite fitted when the shortage began, it must fit again.
func (d *disk) hasRecovered(rewriteFitted bool) bool {
	later := *d
	later.free -= d.reserve() / 8
	return !later.lacksRoom() && (later.rewriteFits() || !rewriteFitted || !d.automatic)
}

// rewriteDue reports whether the AOF has used half of its room to grow. The other half takes the writes during the
// rewrite, which are stored twice.
func (d *disk) rewriteDue() bool {
	gain := d.aof - min(d.afterRewrite, d.base)
	return !d.rewriting && d.rewriteFits() && gain >= max(d.slack(), d.reserve()/4)
}

// needsOwnSpace reports whether a rewrite can succeed only in the space of the AOF, which has stored bytes on disk.
func (d *disk) needsOwnSpace(stored int64, failedRewrites int) bool {
	fitsBeside := d.rewriteFits() && failedRewrites == 0
	return d.automatic && !d.rewriting && !fitsBeside && d.base+2*d.reserve() <= d.free+stored
}

// calibration is the size of a base file, and the memory that its dataset used.
type calibration struct{ base, memory int64 }

// minCalibration is the smallest dataset whose base file says how well data compresses.
const minCalibration = 1 << 20

// estimate returns the size of the base file for a dataset that uses the given memory. Added data counts in full.
func (c calibration) estimate(memory int64) int64 {
	switch {
	case c.memory < minCalibration:
		return memory
	case memory >= c.memory:
		return c.base + memory - c.memory
	}
	return int64(float64(c.base) * float64(memory) / float64(c.memory))
}

// nextRoom returns a server's state after it has lacked room for the given time. reclaims is set while it is
// freeing space. Once that has failed, writers do not wait again until there was room.
func nextRoom(was info.Room, lacking time.Duration, reclaims bool) info.Room {
	if was != info.RoomNone && (lacking < minWait || (reclaims && lacking < maxWait)) {
		return info.RoomReclaiming
	}
	return info.RoomNone
}

// Verdict says what a master does with writes that add data.
type Verdict uint8

// The verdicts.
const (
	Accept Verdict = iota
	Wait           // a server is freeing space
	Yield          // refuse them and report a fault, because enough other servers have room
	Refuse         // refuse them, because no failover would help
)

func tooFewHaveRoom(replicas replication.Rooms) bool {
	return replicas.OK+replicas.Absent < replicas.Needed && replicas.Reclaiming+replicas.None > 0
}

// waits says for how long some replica has been freeing space, and for how much of that time the set could not do
// without it. Replicas that take turns can prolong the former indefinitely.
type waits struct{ any, necessary time.Duration }

// after returns the waits once the replicas have been in a state for a further time.
func (w waits) after(replicas replication.Rooms, elapsed time.Duration) waits {
	switch {
	case replicas.Reclaiming == 0:
		return waits{}
	case !tooFewHaveRoom(replicas):
		return waits{any: w.any + elapsed}
	}
	return waits{w.any + elapsed, w.necessary + elapsed}
}

// decide returns the next verdict of a master.
func decide(was Verdict, own info.Room, replicas replication.Rooms, waited waits) Verdict {
	tooFew := tooFewHaveRoom(replicas)
	switch {
	case own == info.RoomNone && replicas.OK > replicas.Needed:
		return Yield
	case own == info.RoomNone && was == Yield && replicas.Reclaiming+replicas.None == 0: // they leave during the failover
		return Yield
	case own == info.RoomNone:
		return Refuse
	case tooFew && (replicas.Reclaiming == 0 || waited.necessary >= maxWait):
		return Refuse
	case own == info.RoomReclaiming, tooFew, replicas.Reclaiming > 0 && waited.any < maxSpareWait:
		return Wait
	}
	return Accept
}
