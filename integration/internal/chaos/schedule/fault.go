package schedule

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The size of a replica set.
const (
	Servers   = 3
	Sentinels = 3
	Nodes     = Servers + Sentinels
)

// A Target names a process: first the servers, by their role at the start of the round, then the sentinels.
// The servers of a cluster follow these, and then those of a standby site: see [ShardMaster] and [StandbyServer].
type Target int

// Master is the server that is master at the start of the round.
const Master Target = 0

// IsServer reports whether t is a data server rather than a sentinel.
func (t Target) IsServer() bool { return t < Servers || t >= Nodes }

func (t Target) class() string {
	if t.IsServer() {
		return "server"
	}
	return "sentinel"
}

func (t Target) String() string {
	switch {
	case t == Master:
		return "master"
	case t >= StandbyServer(0):
		return fmt.Sprint("standby", int(t-StandbyServer(0)))
	case t >= ShardReplica(0):
		return fmt.Sprint("replica", t.shard())
	case t >= ShardMaster(0):
		return fmt.Sprint("master", t.shard())
	case t.IsServer():
		return fmt.Sprint("replica", int(t))
	}
	return fmt.Sprint("sentinel", int(t-Servers))
}

// Kind is a kind of fault.
type Kind string

// The kinds of faults. Most stop their targets for Fault.For.
const (
	Kill      Kind = "kill"
	Term      Kind = "term"
	Restart   Kind = "restart" // downtime shorter than down-after-milliseconds
	Pause     Kind = "pause"   // SIGSTOP
	Partition Kind = "partition"
	OneWay    Kind = "one-way" // drops packets from Targets to Peers
	SlowFsync Kind = "slow-fsync"
	Wipe      Kind = "wipe"
	Rollback  Kind = "rollback"
	Move      Kind = "move"      // restarts the process at a new address
	Swap      Kind = "swap"      // two processes exchange addresses
	FullStop  Kind = "full-stop" // a power failure, unless it is graceful

	// For the disk round only.
	FullDisk Kind = "full-disk"
	Delete   Kind = "delete"    // deletes files under the running process; heals when it has rewritten them
	PowerCut Kind = "power-cut" // SIGKILL, and the disk loses what was not fsynced

	// For the gray round and mode Proxy.
	HungDisk Kind = "hung-disk" // fsync blocks, after one delay of Fault.FsyncDelay
	Forget   Kind = "forget"    // drops the packets of the open connections between Targets and Peers

	// For sentinels only.
	CrashLoop    Kind = "crash-loop" // three restarts, each with an empty disk
	Corrupt      Kind = "corrupt"    // damages raft.db
	WipeMajority Kind = "wipe-majority"
	Takeover     Kind = "takeover" // WipeMajority, then SENTINEL RAFT TAKEOVER on the survivor

	// For mode Proxy. Mode Cache also has Planned and Link.
	Planned Kind = "planned" // SENTINEL FAILOVER
	Stall   Kind = "stall"   // all sentinels pause for long enough to enter TILT, and then the target is killed
	Link    Kind = "link"    // like Partition, but the target still reaches all other hosts
	// BreakTunnels closes the tunnels of all servers. It also accompanies other faults: see Fault.BreakAt.
	BreakTunnels Kind = "break-tunnels"
)

// Kinds lists all kinds.
func Kinds() []Kind {
	return slices.Concat(overlappingKinds(), diskKinds(), grayKinds(), proxyKinds(), accidentKinds(), []Kind{DNSOutage, LoseSite})
}

func proxyKinds() []Kind { return append([]Kind{Planned, Stall, Link, BreakTunnels}, linkKinds()...) }

// overlappingKinds lists the kinds of faults that all modes except Proxy draw from and may overlap.
func overlappingKinds() []Kind {
	return []Kind{Kill, Term, Restart, Pause, Partition, OneWay, SlowFsync, Wipe, Rollback, Move, Swap, FullStop, CrashLoop, Corrupt, WipeMajority, Takeover}
}

func (k Kind) forServers() bool {
	return !slices.Contains([]Kind{CrashLoop, Corrupt, WipeMajority, Takeover}, k)
}

// A Fault is a temporary failure. At is its start time relative to the round's first fault, and For its
// duration.
type Fault struct {
	Kind    Kind
	At, For time.Duration
	Targets []Target // in start order
	Peers   []Target // the other side of a partition, the surviving sentinel, or the one that is asked to fail over

	Later          bool          // At, also of the following faults, is relative to the healing of all earlier ones
	Files          string        // Delete: a pattern, relative to the data directory
	Graceful       bool          // stop with SIGTERM instead of SIGKILL
	Early          bool          // mode Proxy: begins as soon as there is a master, before redundancy is restored
	BreakAt        time.Duration // mode Proxy: when the tunnels break, counted like At; 0 leaves them alone
	DNS            DNSFault      // mode Proxy: an outage from before the fault until the deployment has recovered
	OnLeader       bool          // mode Redis: hits the Raft leader instead of the target
	OnProxy        bool          // mode Redis: hits the proxy on the target's host
	OriginalConfig bool          // discard the rewritten configuration file
	Stagger        time.Duration // delay between starting consecutive targets
	FsyncDelay     time.Duration
	Lead           time.Duration // LoseSite: how long the active site outlasts the link
	IntactPercent  int           // Corrupt: how much of the file is left. If it is even, the rest is zeroed
	CopyAge        time.Duration // Rollback: how long the process runs after the copy
	CleanCopy      bool          // Rollback: copy after a graceful stop instead of while running
}

// End is when the fault heals if processes stop without delay.
func (f Fault) End() time.Duration {
	return f.At + f.CopyAge + f.For + f.Stagger*time.Duration(len(f.Targets)-1)
}

// CutsPower reports whether the targets lose what they have not fsynced.
func (f Fault) CutsPower() bool {
	return f.Kind == PowerCut || f.Kind == LoseSite || (f.Kind == FullStop && !f.Graceful)
}

func (f Fault) String() string {
	text := fmt.Sprint(f.Kind, " ", f.Targets)
	add := func(applies bool, words ...any) {
		if applies {
			text += fmt.Sprint(words...)
		}
	}
	add(f.Peers != nil, " | ", f.Peers)
	add(f.Files != "", " ", f.Files)
	add(f.For > 0, " for ", f.For)
	add(f.OnLeader, ", of the Raft leader instead")
	add(f.OnProxy, ", of its proxy instead")
	add(f.Early, ", early")
	add(f.BreakAt > 0 && f.Kind != BreakTunnels, ", tunnels break after ", f.BreakAt-f.At)
	add(f.DNS != "", ", DNS ", f.DNS)
	add(f.Graceful, ", graceful")
	add(f.OriginalConfig, ", original configuration")
	add(f.Stagger > 0, ", one start every ", f.Stagger)
	add(f.Lead > 0, ", the link fails ", f.Lead, " earlier")
	add(f.FsyncDelay > 0, ", delay ", f.FsyncDelay)
	add(f.Kind == Corrupt, ", ", f.IntactPercent, " % intact")
	add(f.CopyAge > 0, ", copy aged ", f.CopyAge)
	add(f.CleanCopy, ", copied after a clean stop")
	return text
}

// A Filter restricts the faults that are drawn. The zero value allows all.
type Filter struct{ include, exclude []string }

// ParseFilter parses a comma-separated list such as "kill,server:wipe" or "-move,-sentinel:rollback".
// A leading minus excludes. The class of a fault is that of its first target.
func ParseFilter(list string) (Filter, error) {
	var f Filter
	for word := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		name, excluded := strings.CutPrefix(word, "-")
		if !slices.ContainsFunc(Kinds(), func(k Kind) bool {
			return name == string(k) || name == "server:"+string(k) || name == "sentinel:"+string(k)
		}) {
			return f, fmt.Errorf("unknown fault kind %q: choose from %v", word, Kinds())
		}
		if excluded {
			f.exclude = append(f.exclude, name)
		} else {
			f.include = append(f.include, name)
		}
	}
	if !slices.ContainsFunc(Kinds(), func(k Kind) bool { return f.allows(k, Master) || f.allows(k, Servers) }) {
		return f, fmt.Errorf("%q excludes every fault kind", list)
	}
	return f, nil
}

func (f Filter) allows(k Kind, t Target) bool {
	matches := func(name string) bool { return name == string(k) || name == t.class()+":"+string(k) }
	return (k.forServers() || !t.IsServer()) && (f.include == nil || slices.ContainsFunc(f.include, matches)) && !slices.ContainsFunc(f.exclude, matches)
}

// Mixed restricts f for a deployment in which one sentinel runs an older version. As Raft leader, that
// sentinel would neither guard against a server that restarts with older data nor carry a survivor's
// state over.
func (f Filter) Mixed() Filter {
	f.exclude = slices.Clone(f.exclude)
	for _, k := range Kinds() {
		switch {
		case k == FullStop || k == Rollback || slices.Contains(slices.Concat(diskKinds(), grayKinds()), k) || !k.forServers():
			f.exclude = append(f.exclude, string(k))
		case k != Pause && k != SlowFsync:
			f.exclude = append(f.exclude, "server:"+string(k))
		}
	}
	return f
}

// MixedProxy restricts f for mode Proxy with an older proxy or server, which do not hide a full disk or a degraded
// link from clients.
func (f Filter) MixedProxy() Filter {
	f.exclude = append(slices.Clone(f.exclude), string(FullDisk), string(SlowLink), string(LossyLink), string(BlackHole))
	return f
}
