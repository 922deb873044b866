package info

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// Beat is one heartbeat of a data server. A goroutine that never waits for the event loop or the disk
// sends it, so it proves that the process runs, and says what delays it. Durations are ages on the
// server's monotonic clock at the time of sending; zero means that nothing waits.
type Beat struct {
	RunID   string
	Replica bool `json:",omitzero"`
	Loading bool `json:",omitzero"`
	// Offset is the replication offset at the end of the last event-loop iteration.
	Offset int64 `json:",omitzero"`

	// Busy is the age of the current event-loop iteration, and Command the name of the command that it
	// is executing or has just executed. If the loop is blocked on the disk, DiskWait grows with Busy.
	Busy    time.Duration `json:",omitzero"`
	Command string        `json:",omitzero"`
	// Request names the client's request that has been running for 200 ms or more.
	Request RunningRequest `json:",omitzero"`
	// MayPause is how long heartbeats may stop after this one although the server is healthy, because it
	// is working on a large value or a long command. See package rope for the cause.
	MayPause time.Duration `json:",omitzero"`
	// DiskWait is the age of the oldest AOF write or fsync that has not returned and that a reply, a
	// replica's acknowledgement or the event loop waits for. A long command does not count, nor does the
	// time that a large write needs at 16 MB/s.
	DiskWait time.Duration `json:",omitzero"`
	// ReplicaWait is the age of the oldest reply that waits for an in-sync replica.
	ReplicaWait time.Duration `json:",omitzero"`
	// Awaits lists the in-sync replicas whose acknowledgement a master lacks. It is up to 100 ms old.
	Awaits Acks `json:",omitzero"`
	// Syncs lists the replicas that have sent PSYNC but no acknowledgement yet, by link ID, with the bytes sent
	// to each. It is as old as Awaits.
	Syncs Acks `json:",omitzero"`
	// WriteFault says why the server could not store a write now, whatever its role.
	WriteFault WriteFault `json:",omitzero"`

	// Master is the host:port that a replica is configured to replicate from.
	Master string `json:",omitzero"`
	// MasterSilence is how long ago a replica last received a heartbeat or stream data from Master, or
	// began to replicate from it.
	MasterSilence time.Duration `json:",omitzero"`
	// MasterBeats reports that Master has sent this replica heartbeats and has not refused them since.
	// Otherwise a MasterSilence of up to repl-ping-replica-period is normal.
	MasterBeats bool `json:",omitzero"`
	// LinkStall is how long a replica in no-loss mode has received nothing new, although Master has sent more,
	// lacks its acknowledgement, or cannot be heard. It is as old as Awaits, and valid only with MasterBeats.
	LinkStall time.Duration `json:",omitzero"`
}

// Acks lists copy IDs, each with the offset that it has acknowledged, as id:offset;id:offset.
type Acks string

// With returns a with another entry, if that fits in a heartbeat.
func (a Acks) With(copyID string, offset int64) Acks {
	longer := strings.TrimPrefix(string(a)+";"+copyID+":"+strconv.FormatInt(offset, 10), ";")
	if !IsCopyID(copyID) || len(longer) > maxBeatValueBytes {
		return a
	}
	return Acks(longer)
}

// Of returns the offset of a copy ID, if it is listed.
func (a Acks) Of(copyID string) (offset int64, listed bool) {
	for entry := range strings.SplitSeq(string(a), ";") {
		if id, text, ok := strings.Cut(entry, ":"); ok && id == copyID {
			return count(text), true
		}
	}
	return 0, false
}

// WriteFault is a reason why a server cannot store writes. Newer servers may send other values.
type WriteFault string

// Write faults.
const (
	WriteOK       WriteFault = ""
	WriteDiskFull WriteFault = "disk_full"
	WriteAOFError WriteFault = "aof_error"
	WriteRDBError WriteFault = "rdb_error" // with stop-writes-on-bgsave-error
	WriteDiskHung WriteFault = "disk_hung" // a write or fsync has not returned for DiskHungAfter
)

// DiskHungAfter is the age of a pending write or fsync from which a server reports [WriteDiskHung].
const DiskHungAfter = time.Second

const (
	// MaxBeatBytes bounds the text of a heartbeat, including the fields of future versions.
	MaxBeatBytes = 4096
	// maxBeatValueBytes bounds one text field. It fits the Acks of the largest in-sync set.
	maxBeatValueBytes = 600
)

// ErrBadBeat means that a text is not a heartbeat.
var ErrBadBeat = errors.New("malformed heartbeat")

// Append appends b as comma-separated name=value pairs. It omits zero values, and text that the format
// cannot hold.
func (b Beat) Append(out []byte) []byte {
	out = append(append(out, "run_id="...), b.RunID...)
	text := func(name, value string) {
		if isBeatValue(value) {
			out = append(append(append(append(out, ','), name...), '='), value...)
		}
	}
	number := func(name string, n int64) {
		if n > 0 {
			text(name, strconv.FormatInt(n, 10))
		}
	}
	flag := func(name string, on bool) {
		if on {
			text(name, "1")
		}
	}
	flag("replica", b.Replica)
	flag("loading", b.Loading)
	number("offset", b.Offset)
	number("busy_usec", b.Busy.Microseconds())
	text("command", b.Command)
	b.Request.appendFields(text)
	number("may_pause_usec", b.MayPause.Microseconds())
	number("disk_wait_usec", b.DiskWait.Microseconds())
	number("replica_wait_usec", b.ReplicaWait.Microseconds())
	text("awaits", string(b.Awaits))
	text("syncs", string(b.Syncs))
	text("write_fault", string(b.WriteFault))
	text("master", b.Master)
	number("master_silence_usec", b.MasterSilence.Microseconds())
	flag("master_beats", b.MasterBeats)
	number("link_stall_usec", b.LinkStall.Microseconds())
	return out
}

// ParseBeat is the inverse of [Beat.Append]. It ignores unknown fields and invalid values.
func ParseBeat(line string) (Beat, error) {
	if len(line) > MaxBeatBytes {
		return Beat{}, ErrBadBeat
	}
	p := Pairs(line)
	text := func(name string) string {
		if !isBeatValue(p[name]) {
			return ""
		}
		return p[name]
	}
	b := Beat{
		RunID: text("run_id"), Replica: p["replica"] == "1", Loading: p["loading"] == "1",
		Offset: clamp(p["offset"], 0, math.MaxInt64),
		Busy:   micros(p["busy_usec"]), Command: text("command"), MayPause: micros(p["may_pause_usec"]),
		DiskWait: micros(p["disk_wait_usec"]), ReplicaWait: micros(p["replica_wait_usec"]),
		Awaits: Acks(text("awaits")), Syncs: Acks(text("syncs")), WriteFault: WriteFault(text("write_fault")),
		Master: text("master"), MasterSilence: micros(p["master_silence_usec"]), MasterBeats: p["master_beats"] == "1",
		LinkStall: micros(p["link_stall_usec"]), Request: parseRunningRequest(text),
	}
	if b.RunID == "" {
		return Beat{}, ErrBadBeat
	}
	return b, nil
}

// isBeatValue reports whether s is short, printable ASCII without separators, and not empty.
func isBeatValue(s string) bool {
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' || c == ',' || c == '=' {
			return false
		}
	}
	return s != "" && len(s) <= maxBeatValueBytes
}
