package topology

import "time"

// Verdict says how a server has failed, and thereby how long the sentinels wait before it is SDOWN.
// failover/internal/monitor/verdict.go has the rule.
type Verdict string

// Verdicts. Their texts are stored in the Raft log.
const (
	VerdictNone         Verdict = ""
	VerdictExited       Verdict = "exited"       // the process has ended
	VerdictSilent       Verdict = "silent"       // neither the sentinel nor the replicas hear the master
	VerdictIsolated     Verdict = "isolated"     // the master runs, but its heartbeats or its stream do not reach its replicas
	VerdictDisk         Verdict = "disk"         // the master waits for its disk
	VerdictDiskError    Verdict = "disk-error"   // the master's disk is full, or its writes fail
	VerdictBusy         Verdict = "busy"         // the process runs, but is occupied by a command or script
	VerdictUnresponsive Verdict = "unresponsive" // no valid reply to PING, for an unknown reason
)

// FromHeartbeats reports whether only fast-detection gives the verdict.
func (v Verdict) FromHeartbeats() bool {
	return v == VerdictSilent || v == VerdictIsolated || v == VerdictDisk || v == VerdictDiskError
}

// Detection describes how the reporting sentinel detects a failure of the master.
type Detection struct {
	// Verdict is set from the first evidence of a failure. The master is SDOWN once that evidence has
	// lasted for Wait.
	Verdict Verdict       `json:"verdict,omitempty"`
	Wait    time.Duration `json:"wait_ns,omitempty"`
	Command string        `json:"command,omitempty"` // of a busy master, if known

	Mode string `json:"mode,omitempty"` // fast-detection, unless it is "no"
	// Fallback says why Mode has no effect on a silent master, or is empty if it has.
	Fallback string `json:"fallback,omitempty"`
	// SilentWait is how long a silent master would take to be SDOWN now.
	SilentWait time.Duration `json:"silent_wait_ns,omitempty"`
	// FalseVerdicts is the number of recent false verdicts, each of which has doubled SilentWait.
	FalseVerdicts int `json:"false_verdicts,omitempty"`
	// LinkBackoff is for how much longer a degraded link causes no failover, because one has been tried.
	LinkBackoff time.Duration `json:"link_backoff_ns,omitempty"`
}

// Fast reports whether heartbeats decide when the master is down.
func (d *Detection) Fast() bool { return d.Mode != "" && d.Fallback == "" }
