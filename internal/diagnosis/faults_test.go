package diagnosis

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file holds the test cases of TestFaults.

func sentinelFaults() []faultCase {
	partition := func(f *topology.Set) {
		f.Undecided.Code = topology.NoMajority
		markSentinelDown(&f.Sentinels[1], false)
		markSentinelDown(&f.Sentinels[2], false)
	}
	return []faultCase{
		{name: "reporting sentinel is partitioned", edit: func(f *topology.Set) {
			partition(f)
			markDown(&f.Replicas[0], "silent")
			markDown(&f.Replicas[1], "silent")
			f.Next = ""
		}, kind: KindPartitioned, cause: "This sentinel (10.0.0.1:26379) is partitioned", advice: "vedette status --sentinel 10.0.0.2:26379,10.0.0.3:26379"},
		{name: "tool queries the partitioned sentinel", edit: func(f *topology.Set) {
			partition(f)
			for i := range f.Sentinels {
				f.Sentinels[i].Asked, f.Sentinels[i].Answer = true, "timed out"
			}
			f.Sentinels[0].Answer, f.Sentinels[0].State = "", "no-quorum"
			markDown(&f.Master, "silent")
			f.Master.Asked, f.Master.Refusal = true, "timed out"
		}, kind: KindPartitioned, cause: "This sentinel (10.0.0.1:26379) is partitioned", advice: "Query another sentinel"},
		{name: "partitioned from peers and master", edit: func(f *topology.Set) {
			partition(f)
			markDown(&f.Master, "silent")
		}, kind: KindPartitioned, cause: "This sentinel (10.0.0.1:26379) is partitioned", advice: "Query another sentinel"},
		{name: "two of three sentinels down", edit: func(f *topology.Set) {
			f.Undecided.Code = topology.NoMajority
			markSentinelDown(&f.Sentinels[1], true)
			markSentinelDown(&f.Sentinels[2], true)
		}, kind: KindNoMajority, cause: "Sentinels unavailable (2 of 3)", advice: "Start"},
		{name: "one sentinel down during a leader election", edit: func(f *topology.Set) {
			f.Undecided.Code = topology.NoMajority
			markSentinelDown(&f.Sentinels[2], true)
		}, kind: KindNoMajority, cause: "The sentinels currently have no Raft leader", advice: "Retry", count: 2},
		{name: "one Redis Sentinel down with a quorum of all three", edit: func(f *topology.Set) {
			f.Undecided.Code, f.Quorum = topology.NoMajority, 3
			markSentinelDown(&f.Sentinels[2], true)
		}, kind: KindNoMajority, cause: "Sentinels unavailable (1 of 3)", advice: "Start the sentinels"},
		{name: "Redis Sentinel remembers a migration as a replica", edit: func(f *topology.Set) {
			f.Replicas[1].Addr = "10.0.0.9:0"
			markDown(&f.Replicas[1], "refused")
		}, kind: KindRefused, cause: "The replica 10.0.0.9:0 has no port", advice: "SENTINEL RESET m"},
		{name: "one sentinel down", edit: func(f *topology.Set) { markSentinelDown(&f.Sentinels[2], true) },
			kind: KindSentinelRefused, cause: "The sentinel 10.0.0.3:26379 is not running", advice: "SENTINEL RESET m"},
		{name: "quorum of five with three sentinels", edit: func(f *topology.Set) { f.Quorum, f.Undecided.Code = 5, topology.HighQuorum },
			kind: KindHighQuorum, cause: "The quorum is 5, but there are only 3", advice: "vedette cli -h 10.0.0.1 -p 26379 SENTINEL SET m quorum 2"},
		{name: "a quorum of five keeps three from forming a cluster", edit: func(f *topology.Set) {
			f.Quorum, f.Undecided.Code = 5, topology.Forming
			for i := range f.Sentinels {
				f.Sentinels[i].Asked, f.Sentinels[i].State = true, "forming"
			}
		}, kind: KindHighQuorum, cause: "The quorum is 5, and there are only 3 sentinels: they have not formed a cluster yet",
			advice: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m quorum 2"},
		{name: "the disk of a sentinel is full", edit: func(f *topology.Set) { f.Sentinels[1].Store = "full" },
			kind: KindSentinelDisk, cause: "The disk of the sentinel 10.0.0.2:26379 is full", advice: "Free disk space"},
		{name: "reporting sentinel's disk is full", edit: func(f *topology.Set) { f.Sentinels[0].Store, f.Undecided.Code = "full", topology.NoMajority },
			kind: KindSentinelDisk, cause: "The disk of the sentinel 10.0.0.1:26379 is full", advice: "Free disk space"},
		{name: "the third sentinel has no vote yet", edit: func(f *topology.Set) { f.Sentinels[2].NonVoter, f.Sentinels[2].Joining = true, true },
			kind: KindSentinelForming, cause: "The sentinel 10.0.0.3:26379 has not joined the sentinel cluster yet", advice: "All sentinels must"},
		{name: "no replica follows the promoted master", edit: func(f *topology.Set) {
			f.Running = &topology.Attempt{Step: "switched", New: f.Master.Addr, SwitchedAt: f.At.Add(-blockedAfterSwitch)}
			f.Copies = &topology.Copies{State: "blocked", Need: 2}
		}, kind: KindWritesBlocked, cause: "Writes are blocked", advice: "Check the lag"},
		{name: "all servers crashed", edit: allCrashed(false), kind: KindMasterDown, cause: "The master 10.0.0.1:6379 responds, but", advice: "SENTINEL ACCEPT-DATA m 10.0.0.1 6379"},
		{name: "all servers crashed, and a replica has the most", edit: allCrashed(true), kind: KindMasterDown, cause: "The master 10.0.0.1:6379 responds, but", advice: "--accept-data-loss"},
		{name: "the disk of a sentinel is slow", edit: func(f *topology.Set) { f.Sentinels[0].SlowWrites = 800 * time.Millisecond },
			kind: KindSentinelDiskSlow, cause: "The disk of the sentinel 10.0.0.1:26379 is slow: a write takes 800 ms", advice: "Move its dir"},
		{name: "the disk of a sentinel will be full", edit: func(f *topology.Set) { f.Sentinels[0].FullIn = 50 * time.Minute },
			kind: KindDiskSoon, cause: "The disk of the sentinel 10.0.0.1:26379 will be full in 50 min", advice: "Free disk space"},
		{name: "the clock of a sentinel is wrong", edit: func(f *topology.Set) { f.Sentinels[1].ClockOff = -time.Hour },
			kind: KindClockSkew, cause: "The clock of 10.0.0.2:26379 is 1 h 0 min behind", advice: "timedatectl"},
		{name: "failovers are paused", edit: func(f *topology.Set) { f.Held = topology.Reason{Code: topology.Paused, For: time.Minute} },
			kind: KindPaused, cause: "Automatic failovers of m are paused for another 1 min", advice: "vedette resume m --sentinel 10.0.0.1:26379"},
		{name: "cloned sentinel", edit: func(f *topology.Set) { f.Sentinels[0].Twin = "10.0.0.9:26379" },
			kind: KindDuplicateID, cause: "The sentinels 10.0.0.1:26379 and 10.0.0.9:26379 have the same myid", advice: "myid"},
		{name: "reporting sentinel is a clone", edit: func(f *topology.Set) {
			f.Sentinels[0].Twin, f.Undecided.Code = "10.0.0.9:26379", topology.Forming
		}, kind: KindDuplicateID, cause: "The sentinels 10.0.0.1:26379 and 10.0.0.9:26379 have the same myid", advice: "myid"},
		{name: "a sentinel.conf names another address", edit: func(f *topology.Set) {
			f.Sentinels[1].Ignored = []topology.Line{{Option: "monitor", Values: []string{"10.0.0.7", "6379", "2"}, Instead: "10.0.0.1:6379"}}
		}, kind: KindDirectiveIgnored, cause: "A directive in sentinel.conf is ignored by the sentinel 10.0.0.2:26379: sentinel monitor m 10.0.0.7 6379 2.",
			advice: "SENTINEL MONITOR m 10.0.0.7 6379 2", hint: true},
		{name: "a sentinel.conf has another password", edit: func(f *topology.Set) {
			f.Sentinels[0].Ignored = []topology.Line{{Option: "auth-pass", Values: []string{"******"}, Instead: "another one"}}
		}, kind: KindDirectiveIgnored, cause: "A directive in sentinel.conf is ignored by the sentinel 10.0.0.1:26379: sentinel auth-pass m ******.",
			advice: "SENTINEL SET m auth-pass PASSWORD", hint: true},
		{name: "duplicate announced address", edit: func(f *topology.Set) {
			f.Sentinels[1].Addr, f.Undecided.Code = f.Sentinels[0].Addr, topology.Forming
		}, kind: KindSameAddress, cause: "More than one sentinel announces the address 10.0.0.1:26379", advice: "announce-ip"},
		{name: "one set has two names", edit: func(f *topology.Set) { f.Master.OtherSet = "cache" },
			kind: KindTwoNames, cause: "10.0.0.1:6379 is the master of two replica sets, cache and m", advice: "SENTINEL REMOVE m"},
		{name: "one sentinel has no tls-port", edit: func(f *topology.Set) {
			markSentinelDown(&f.Sentinels[2], false)
			f.Sentinels[2].Language = "this side uses TLS, but the peer does not"
		}, kind: KindSentinelTLSMismatch, cause: "The sentinel 10.0.0.3:26379 is unreachable: this side uses TLS", advice: "tls-port"},
		{name: "a certificate of a sentinel expired", edit: func(f *topology.Set) {
			markSentinelDown(&f.Sentinels[2], false)
			f.Sentinels[2].Text = "its TLS certificate expired on 2026-12-23 00:00:00"
		}, kind: KindSentinelCertificate, cause: "The sentinel 10.0.0.3:26379 is unreachable: its TLS certificate expired", advice: "Replace"},
	}
}

func masterFaults() []faultCase {
	return []faultCase{
		{name: "the master is dead", edit: func(f *topology.Set) { markDown(&f.Master, "refused"); f.Votes = 3 },
			kind: KindMasterDown, cause: "The master 10.0.0.1:6379 is not running", advice: "Wait"},
		{name: "master down and a majority of sentinel disks full", edit: func(f *topology.Set) {
			markDown(&f.Master, "refused")
			f.Votes, f.Sentinels[1].Store, f.Sentinels[2].Store = 3, "full", "full"
		}, kind: KindMasterDown, cause: "The master 10.0.0.1:6379 is not running", advice: "Free disk space on 10.0.0.2:26379 and 10.0.0.3:26379",
			impact: "Failover is not possible: it requires 2 working sentinels, and has 1.", count: 3},
		{name: "the master is dead, and failovers are paused", edit: func(f *topology.Set) {
			markDown(&f.Master, "refused")
			f.Votes, f.Held.Code = 3, topology.Paused
		}, kind: KindMasterDown, cause: "The master 10.0.0.1:6379 is not running", advice: "vedette resume m"},
		{name: "one sentinel does not see the master", edit: func(f *topology.Set) { markDown(&f.Master, "silent"); f.Votes = 1 },
			kind: KindMasterUnseen, cause: "The master 10.0.0.1:6379 is not responding to this sentinel, but responds to 10.0.0.2:26379", advice: "network"},
		{name: "unresponsive but not yet marked down", edit: func(f *topology.Set) { f.Master.Silent, f.Master.CountsIn = 3*time.Second, 27*time.Second },
			kind: KindUnresponsive, cause: "The master 10.0.0.1:6379 has not responded for 3 s", advice: "network",
			impact: "If it stays unresponsive, it will be marked down in 27 s. Then, if enough sentinels agree, 10.0.0.2:6379 will be promoted."},
		{name: "stopped but not yet marked down", edit: func(f *topology.Set) {
			f.Master.Trouble, f.Master.CountsIn, f.Held.Code = "refused", 27*time.Second, topology.Paused
		}, kind: KindRefused, cause: "The master 10.0.0.1:6379 is not running", advice: "Start it", count: 2,
			impact: "If it stays unreachable, it will be marked down in 27 s."},
		{name: "wrong auth-pass on all sentinels", edit: func(f *topology.Set) {
			markDown(&f.Master, "denied")
			f.Master.Text = "WRONGPASS invalid username-password pair"
			f.Held.Code, f.Undecided.Code = topology.Rejected, topology.Forming
			f.Replicas, f.Next = nil, ""
		}, kind: KindPassword, cause: "The master 10.0.0.1:6379 rejects the sentinels' credentials",
			advice: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "a password that was set while the sentinels were connected", edit: func(f *topology.Set) {
			f.Master.LockedOut, f.Replicas[0].LockedOut = "NOAUTH Authentication required.", "NOAUTH Authentication required."
		},
			kind: KindPassword, cause: "The master 10.0.0.1:6379 requires a password, but the sentinels have none configured",
			advice: "vedette cli -h 10.0.0.1 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "the sentinels may not send INFO", edit: func(f *topology.Set) {
			f.Master.Trouble, f.Master.Text = "denied", "NOPERM User sentinel has no permissions to run the 'info' command"
		}, kind: KindPermission, cause: "The master 10.0.0.1:6379 denies a permission to the sentinels' ACL user", advice: "vedette cli -h 10.0.0.1 -p 6379 ACL SETUSER sentinel +info"},
		{name: "maxclients reached", edit: func(f *topology.Set) { f.Master.Info.Clients, f.Master.Info.ClientsMax = 12, 12 },
			kind: KindClientsFull, cause: "The master 10.0.0.1:6379 has 12 clients, and maxclients is 12", advice: "stop one of them"},
		{name: "only one sentinel has the correct password", edit: func(f *topology.Set) {
			f.Undecided.Code, f.Master.Trend.BadLogins, f.Sentinels = topology.Forming, 90, f.Sentinels[:1]
			f.Sentinels[0].Asked, f.Sentinels[0].State = true, "forming"
		}, kind: KindForming, cause: "The sentinels have not formed a cluster yet. The master reports repeated authentication failures",
			advice: "vedette cli -h HOST -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "peers on the same host have a wrong password", edit: func(f *topology.Set) {
			f.Undecided.Code, f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Sentinels = topology.Forming, 90, "127.0.0.1", f.Sentinels[:1]
		}, kind: KindForming, cause: "The sentinels have not formed a cluster yet. The master reports repeated authentication failures",
			advice: "vedette cli -h 10.0.0.1 -p PORT SENTINEL SET m auth-pass PASSWORD"},
		{name: "maxmemory without a policy", edit: func(f *topology.Set) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted = 100*mb, 100*mb
		}, kind: KindMemoryFull, cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB)", advice: "vedette cli -h 10.0.0.1 -p 6379 CONFIG SET maxmemory 151mb"},
		{name: "a client's output fills maxmemory", edit: func(f *topology.Set) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted, i.MemoryClients = 32*mb, 40*mb, 21*mb
		}, kind: KindMemoryFull, cause: "The master 10.0.0.1:6379 has reached maxmemory (32 MB), and the buffers of its clients take 21 MB", advice: "CLIENT LIST"},
		{name: "volatile policy without volatile keys", edit: func(f *topology.Set) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 100*mb, "volatile-lru"
		}, kind: KindMemoryFull, cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB), and no key has a TTL", advice: "CONFIG SET maxmemory"},
		{name: "a named script on the only copy", edit: func(f *topology.Set) {
			f.Master.Stuck = &topology.Stuck{Allowance: 5 * time.Second, Plan: topology.StuckHasUniqueWrites,
				Request: info.RunningRequest{Job: "function:rank", User: "shop", Elapsed: time.Minute, CPU: time.Minute}}
		}, kind: KindBusy, cause: "The master 10.0.0.1:6379 has been blocked for 1 min by the function rank, from the user shop", advice: "SHUTDOWN NOSAVE"},
		{name: "a quarantined command", edit: func(f *topology.Set) {
			entry := quarantine.Entry{ID: 3, Scope: quarantine.SameKey, Request: info.RunningRequest{Job: "keys", User: "shop"}, Server: "10.0.0.2:6379"}
			entry.At = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
			f.Quarantine.Refusals = []quarantine.Refusal{{Entry: entry, Left: time.Minute}}
		}, kind: KindQuarantine, cause: "At 2027-01-01T00:00:00Z, the command KEYS from the user shop blocked the server 10.0.0.2:6379", advice: "vedette quarantine lift 3",
			hint: true},
		{name: "an endless script", edit: func(f *topology.Set) { f.Master.Trouble = "busy" },
			kind: KindBusy, cause: "The master 10.0.0.1:6379 is blocked by a long-running script", advice: "vedette cli -h 10.0.0.1 -p 6379 SCRIPT KILL"},
		{name: "an endless function", edit: func(f *topology.Set) {
			f.Master.Trouble, f.Master.Text = "busy", "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
		}, kind: KindBusy, cause: "The master 10.0.0.1:6379 is blocked by a long-running script", advice: "FUNCTION KILL"},
		{name: "nodes.conf cannot be written", edit: func(f *topology.Set) { f.Replicas[0].Info.SaveFailed = "nodes.conf" },
			kind: KindDiskError, cause: "The replica 10.0.0.2:6379 cannot write its nodes.conf", advice: "recovers automatically"},
		{name: "a full disk", edit: func(f *topology.Set) { f.Master.Trouble, f.Master.Info.SaveFailed = "disk_error", "RDB file" },
			kind: KindDiskError, cause: "The master 10.0.0.1:6379 cannot write its RDB file", advice: "Free disk space"},
		{name: "failed save with free disk space", edit: func(f *topology.Set) {
			f.Master.Info.SaveFailed, f.Master.Info.DiskFree = "RDB file", 900*mb
		}, kind: KindDiskError, cause: "The master 10.0.0.1:6379 cannot write its RDB file, although its disk has free space", advice: "permissions, then retry the save"},
		{name: "an expired certificate", edit: func(f *topology.Set) {
			markDown(&f.Master, "certificate")
			f.Master.Text, f.Held.Code = "its TLS certificate expired on 2026-12-23 00:00:00", topology.Rejected
		}, kind: KindCertificate, cause: "The master 10.0.0.1:6379 is unreachable: its TLS certificate expired on 2026-12-23", advice: "Replace"},
		{name: "TLS on one side", edit: func(f *topology.Set) {
			markDown(&f.Master, "silent")
			f.Master.Text, f.Held.Code = "it does not use TLS", topology.NeverReached
		}, kind: KindTLSMismatch, cause: "The master 10.0.0.1:6379 is unreachable: it does not use TLS", advice: "tls-replication"},
		{name: "the address of the master is wrong", edit: func(f *topology.Set) {
			markDown(&f.Master, "refused")
			f.Held.Code, f.Replicas, f.Next = topology.NeverReached, nil, ""
		}, kind: KindMasterDown, cause: "The master 10.0.0.1:6379 is not running", advice: "SENTINEL REMOVE m; vedette cli -h 10.0.0.1 -p 26379 SENTINEL MONITOR m HOST 6379 2"},
		{name: "another program has the master's port", edit: func(f *topology.Set) {
			markDown(&f.Master, "silent")
			f.Master.Text, f.Held.Code = OtherProtocol, topology.NeverReached
		}, kind: KindWrongPort, cause: "The master 10.0.0.1:6379 is not a data server", advice: "SENTINEL MONITOR m HOST 6379 2"},
		{name: "the master's port is a sentinel's", edit: func(f *topology.Set) {
			f.Master.Info = Info{Sentinel: true}
			f.Replicas, f.Next = nil, ""
		}, kind: KindWrongPort, cause: "The master 10.0.0.1:6379 is a sentinel", advice: "SENTINEL MONITOR m HOST 6379 2"},
		{name: "clients are paused", edit: func(f *topology.Set) { f.Master.Info.Paused = 50 * time.Second },
			kind: KindClientPause, cause: "CLIENT PAUSE is in effect on the master 10.0.0.1:6379 for another 50 s", advice: "CLIENT UNPAUSE"},
		{name: "a replica's AOF is damaged", edit: func(f *topology.Set) { f.Replicas[0].Info.Damage = "/data/appendonlydir" },
			kind: KindDamagedFiles, cause: "The replica 10.0.0.2:6379 could not load /data/appendonlydir", advice: "synchronizes automatically"},
		{name: "a state file is lost", edit: func(f *topology.Set) { f.Master.Info.FileFaults = "append-only file=missing" },
			kind: KindFileLost, cause: "The master 10.0.0.1:6379 has no up-to-date copy on disk of its append-only file (missing)", advice: "automatically"},
		{name: "sentinel.conf cannot be rewritten", edit: func(f *topology.Set) { f.Sentinels[1].FileFaults = "configuration file=No space left on device" },
			kind: KindFileLost, cause: "The sentinel 10.0.0.2:26379 has no up-to-date copy on disk of its configuration file", advice: "free disk space"},
		{name: "appendfsync was lowered", edit: func(f *topology.Set) {
			f.Master.Info.VolatileSetting, f.Master.Info.WasDurable = "appendfsync no", true
		},
			kind: KindNotDurable, cause: "No-loss mode runs with appendfsync no on 10.0.0.1:6379", advice: "vedette config set appendfsync always"},
		{name: "a server was cloned", edit: func(f *topology.Set) {
			f.Master.CopyID, f.Replicas[0].CopyID, f.Replicas[0].Info.RunID = "ab", "ab", "clone"
		},
			kind: KindDuplicateCopyID, cause: "The servers 10.0.0.1:6379 and 10.0.0.2:6379 have the same copy ID", advice: "dump.rdb.no-loss"},
		{name: "the disk will be full", edit: func(f *topology.Set) { f.Master.Trend.DiskFullIn, f.Master.Info.DiskFree = 9*time.Minute, 80*mb },
			kind: KindDiskSoon, cause: "The disk of the master 10.0.0.1:6379 will be full in 9 min", advice: "Free disk space"},
		{name: "the disk is full, and nothing was saved since", edit: func(f *topology.Set) { f.Master.Info.DiskFree, f.Master.Info.Memory = 1, 50*mb },
			kind: KindDiskSoon, cause: "The disk of the master 10.0.0.1:6379 is full.", advice: "Free disk space"},
		{name: "a rewrite would no longer fit", edit: func(f *topology.Set) { f.Master.Info.DiskRoom, f.Master.Info.DiskFree = info.RoomNone, 100*mb },
			kind: KindDiskFull, cause: "The disk of the master 10.0.0.1:6379 has no room for more data", advice: "delete keys"},
		{name: "deleting keys would let a failed rewrite fit", edit: func(f *topology.Set) { f.Master.Info.DiskRoom, f.Master.Info.SaveFailed = info.RoomNone, info.FileAOF },
			kind: KindDiskError, cause: "The disk of the master 10.0.0.1:6379 has no room for more data", advice: "delete keys"},
		{name: "the disk is slow", edit: func(f *topology.Set) { f.Master.Trend.SlowFlushes = 30 },
			kind: KindDiskSlow, cause: "The disk of the master 10.0.0.1:6379 is too slow", advice: "iostat"},
		{name: "a replica with a slow disk has left the in-sync set", edit: func(f *topology.Set) {
			f.Copies, f.Replicas[1].Copy = &topology.Copies{State: "degraded", Need: 2, Have: 2}, topology.CopySlow
		}, kind: KindDiskSlow, cause: "The replica 10.0.0.3:6379 is not in the in-sync set: its disk is much slower", advice: "rejoins automatically"},
		{name: "a replica with a slow link has left the in-sync set", edit: func(f *topology.Set) {
			f.Copies, f.Replicas[1].Copy = &topology.Copies{State: "degraded", Need: 2, Have: 2}, topology.CopyBehind
			f.Replicas[1].CopyID, f.Master.Info.NoLoss.Lagging = "bb", info.ParseServer("noloss_lagging:10.0.0.3:6379=bb\r\n", f.At).NoLoss.Lagging
		}, kind: KindLag, cause: "The replica 10.0.0.3:6379 has fallen behind its master", advice: "bandwidth"},
		{name: "a replica's full syncs back off", edit: func(f *topology.Set) {
			r := &f.Replicas[1]
			r.LinkUp, r.LinkDown, r.Info.LinkError = false, -1, "NOMASTERLINK "+info.SyncPostponed
		}, kind: KindLinkDown, cause: "The replica 10.0.0.3:6379 is disconnected", advice: "bandwidth"},
		{name: "flow control slows writers down", edit: func(f *topology.Set) {
			f.Master.Info.Traffic = info.ParseServer("repl_throttled_by:10.0.0.3:6379\r\n", f.At).Traffic
		}, kind: KindSlowReplica, cause: "The replica 10.0.0.3:6379 lags, so the master 10.0.0.1:6379 slows its writers down", advice: "bandwidth"},
		{name: "too few replicas for writes", edit: func(f *topology.Set) { f.Master.Info.GoodReplicas = 0 },
			kind: KindFewReplicas, cause: "The master 10.0.0.1:6379 rejects writes with NOREPLICAS", advice: "CONFIG SET min-replicas-to-write 0"},
		{name: "chained replica does not count toward min-replicas-to-write", edit: func(f *topology.Set) {
			f.Master.Info.GoodReplicas, f.Master.Info.MinReplicas, f.Replicas[1].Follows = 1, 2, "10.0.0.2:6379"
		}, kind: KindWrongMaster, cause: "The replica 10.0.0.3:6379 replicates from 10.0.0.2:6379, which is not the master", advice: "vedette cli -h 10.0.0.3 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "one replica short of min-replicas-to-write", edit: func(f *topology.Set) { f.Master.Info.GoodReplicas, f.Master.Info.MinReplicas = 2, 3 },
			kind: KindFewReplicas, cause: "The master 10.0.0.1:6379 rejects writes with NOREPLICAS: min-replicas-to-write is not met (replicas within", advice: "CONFIG SET min-replicas-to-write 1"},
		{name: "Redis counts NOREPLICAS errors", edit: func(f *topology.Set) { f.Master.Info.GoodReplicas, f.Master.Trend.Lonely = 1, 9 },
			kind: KindFewReplicas, cause: "The master 10.0.0.1:6379 rejects writes with NOREPLICAS", advice: "CONFIG SET min-replicas-to-write 1"},
		{name: "auth failures from a new host", edit: func(f *topology.Set) { f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost = 60, "10.0.0.7" },
			kind: KindAuthFailures, cause: "The master 10.0.0.1:6379 reports repeated authentication failures from 10.0.0.7",
			advice: "vedette cli -h 10.0.0.7 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "auth failures from an undiscovered sentinel", edit: func(f *topology.Set) {
			f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Sentinels = 60, "10.0.0.3", f.Sentinels[:2]
		}, kind: KindAuthFailures, cause: "The master 10.0.0.1:6379 reports repeated authentication failures from 10.0.0.3",
			advice: "vedette cli -h 10.0.0.3 -p 26379 SENTINEL SET m auth-pass PASSWORD"},
		{name: "auth failures from the master's host", edit: func(f *topology.Set) { f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost = 60, "127.0.0.1" },
			kind: KindAuthFailures, cause: "The master 10.0.0.1:6379 reports repeated authentication failures from 10.0.0.1", advice: "ACL LOG 1"},
		{name: "maxmemory above the host's memory", edit: func(f *topology.Set) { f.Master.Info.MemoryMax, f.Master.Info.MemorySystem = 900*mb, 100*mb },
			kind: KindHostMemoryFull, cause: "The master 10.0.0.1:6379 has a maxmemory of 900 MB, but its host has only 100 MB", advice: "CONFIG SET maxmemory 50mb", hint: true},
		{name: "maxmemory above the safe share of the host's memory", edit: func(f *topology.Set) {
			f.Master.Info.MemoryMax, f.Master.Info.MemorySystem, f.Master.Info.ReportsCgroup = 3900*mb, 4096*mb, true
		}, kind: KindHostMemoryFull, cause: "The master 10.0.0.1:6379 has a maxmemory of 3.8 GB, but its host has 4.0 GB, which leaves room for only", advice: "CONFIG SET maxmemory", hint: true},
		{name: "auth failures from an unknown source", edit: func(f *topology.Set) { f.Master.Trend.BadLogins = 60 },
			kind: KindAuthFailures, cause: "The master 10.0.0.1:6379 reports repeated authentication failures: 60", advice: "vedette cli -h 10.0.0.1 -p 6379 ACL LOG 1"},
		{name: "the only replica cannot authenticate", edit: func(f *topology.Set) {
			f.Master.Trend.BadLogins, f.Master.Info.AuthFailureHost, f.Replicas, f.Next = 60, "10.0.0.7", nil, ""
		}, kind: KindAuthFailures, cause: "The master 10.0.0.1:6379 reports repeated authentication failures from 10.0.0.7",
			advice: "vedette cli -h 10.0.0.7 -p 6379 CONFIG SET masterauth PASSWORD", count: 2},
		{name: "maxmemory far below the dataset size", edit: func(f *topology.Set) {
			i := &f.Master.Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 300*mb, "noeviction"
		}, kind: KindMemoryFull, cause: "The master 10.0.0.1:6379 has reached maxmemory (100 MB)", advice: "CONFIG SET maxmemory 451mb"},
		{name: "too many clients", edit: func(f *topology.Set) { f.Master.Trouble, f.Master.Text = "silent", "ERR max number of clients reached" },
			kind: KindClientsFull, cause: "The master 10.0.0.1:6379 accepts no more connections", advice: "maxclients"},
		{name: "protected mode", edit: func(f *topology.Set) {
			f.Master.Trouble, f.Master.Text = "silent", "DENIED Redis is running in protected mode because protected mode is enabled"
		}, kind: KindProtectedMode, cause: "The master 10.0.0.1:6379 rejects remote connections", advice: "vedette cli -h 127.0.0.1 -p 6379 CONFIG SET protected-mode no"},
		{name: "no-loss mode blocks writes", edit: func(f *topology.Set) {
			f.Copies = &topology.Copies{State: "blocked", Need: 2, Have: 1}
			f.Replicas = f.Replicas[:1]
			markDown(&f.Replicas[0], "refused")
			f.Replicas[0].Copy, f.Next = topology.CopyUnavailable, ""
		}, kind: KindWritesBlocked, cause: "The replica 10.0.0.2:6379 is not running", advice: "Start it"},
		{name: "the master continues alone", edit: func(f *topology.Set) {
			f.Copies = &topology.Copies{State: "degraded", Need: 2, Have: 1, Consistency: true}
		}, kind: KindOneCopy, cause: "New writes have only one copy", advice: "Bring the replica back"},
		{name: "restart loop", edit: func(f *topology.Set) { f.Master.Trend.Restarts = 4 },
			kind: KindRestartLoop, cause: "The master 10.0.0.1:6379 has restarted 4 times", advice: "log"},
		{name: "reboots that have ended", edit: func(f *topology.Set) {
			f.Master.Trend.Restarts, f.Master.Info.ReportsSignals, f.Master.Info.Uptime = 4, true, time.Minute
		}, kind: KindRestartLoop, hint: true},
	}
}

func replicaFaults() []faultCase {
	return []faultCase{
		{name: "a wrong masterauth", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit, r.Info.LinkError = false, -1, "never in sync", "WRONGPASS invalid username-password pair"
		}, kind: KindMasterAuth, cause: "The replica 10.0.0.2:6379 cannot authenticate with its master", advice: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "an unreadable snapshot, during the next attempt", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Syncing, r.Unfit = false, -1, true, "never in sync"
			r.Info.LinkError = `the master's snapshot cannot be loaded: the value of key "k" in database 0 has the unknown type 33`
		}, kind: KindIncompatible, cause: `The replica 10.0.0.2:6379 does not replicate: the master's snapshot cannot be loaded: the value of key "k"`, advice: "migrate check"},
		{name: "wrong masterauth on Redis, which reports no link error", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown = false, 3*time.Second
			f.Master.Trend.BadLogins = 60
		}, kind: KindMasterAuth, cause: "The replica 10.0.0.2:6379 cannot authenticate with its master", advice: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET masterauth PASSWORD"},
		{name: "moved to another set as a replica", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.MovedTo, r.Follows, r.Unfit = "cache", "10.0.0.9:6379", "follows another history"
		}, kind: KindOtherSet, cause: "The replica 10.0.0.2:6379 replicates from 10.0.0.9:6379, the master of another replica set, cache", advice: "REPLICAOF 10.0.0.1 6379"},
		{name: "a shard of a Redis Cluster without a replica", edit: func(f *topology.Set) {
			f.Name, f.Cluster, f.Replicas, f.Next = "m/1", "m", nil, ""
			f.Master.Info.Cluster, f.Master.Info.Supervised = true, true
		}, kind: KindNoReplica, cause: "The master 10.0.0.1:6379 has no replica", advice: "Add a replica: vedette cluster add --replica 10.0.0.1:6379 HOST:PORT"},
		{name: "unsupervised Redis Cluster node", edit: func(f *topology.Set) { f.Master.Info.Cluster = true },
			kind: KindUnsupervisedCluster, cause: "The master 10.0.0.1:6379 is a node of a Redis Cluster", advice: "no slot is migrating"},
		{name: "Redis Cluster node supervised by other sentinels", edit: func(f *topology.Set) { f.Master.Info.Cluster, f.Master.Info.Supervised = true, true },
			kind: KindUnsupervisedCluster, cause: "The master 10.0.0.1:6379 is a node of a Redis Cluster", advice: "run vedette cluster free"},
		{name: "diverged replica in a Redis Cluster", edit: func(f *topology.Set) {
			f.Name, f.Cluster, f.Replicas[0].Info.SkippedCommands = "m/1", "m", 3
			// Info.Supervised stays false, as on nodes that have just joined the cluster.
			f.Master.Info.Cluster, f.Replicas[0].Info.Cluster = true, true
		}, kind: KindDiverged, cause: "The replica 10.0.0.2:6379 could not execute 3 commands",
			advice: "full sync: vedette cluster remove 10.0.0.2:6379; vedette cluster add --replica 10.0.0.1:6379 10.0.0.2:6379"},
		{name: "pointed to another master", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Follows, r.BackIn = false, -1, "10.0.0.9:6379", 2*time.Minute
		}, kind: KindWrongMaster, cause: "The replica 10.0.0.2:6379 replicates from 10.0.0.9:6379, which is not the master", advice: "vedette cli -h 10.0.0.2 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "the master's certificate expired, and a replica restarted", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit, r.Info.LinkError = false, -1, "never in sync", "its TLS certificate expired on 2026-12-23 00:00:00"
			f.Master.Info.CertificateExpires = f.At.Add(-24 * time.Hour)
		}, kind: KindCertificate, cause: "The master 10.0.0.1:6379 has a TLS certificate that expired on", advice: "Replace its tls-cert-file"},
		{name: "clients write to a replica", edit: func(f *topology.Set) { f.Replicas[0].Trend.Misled = 200 },
			kind: KindWritesToReplica, cause: "Clients are writing to the replica 10.0.0.2:6379", advice: "GET-MASTER-ADDR-BY-NAME m"},
		{name: "full sync about to start", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.LinkUp, r.LinkDown, r.Unfit = false, 3*time.Second, "never in sync"
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.2:6379": {}}
		}, kind: KindSyncing, cause: "The replica 10.0.0.2:6379 is waiting for the master to start a full sync", advice: "Wait"},
		{name: "replica's maxmemory is too low", edit: func(f *topology.Set) {
			i := &f.Replicas[0].Info
			i.MemoryMax, i.MemoryCounted, i.Policy = 100*mb, 300*mb, "allkeys-lru"
		}, kind: KindMemoryFull, cause: "The replica 10.0.0.2:6379 has a maxmemory of 100 MB, but its dataset uses 300 MB",
			advice: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET maxmemory 451mb", impact: "If promoted, it will evict keys until the dataset fits."},
		{name: "all servers reached the same maxmemory", edit: func(f *topology.Set) {
			for _, i := range []*Info{&f.Master.Info, &f.Replicas[0].Info, &f.Replicas[1].Info} {
				i.MemoryMax, i.MemoryCounted = 100*mb, 100*mb
			}
		}, kind: KindMemoryFull, cause: "The master 10.0.0.1:6379 has reached maxmemory", advice: "CONFIG SET maxmemory"},
		{name: "flapping replica", edit: func(f *topology.Set) { f.Replicas[0].Silences = 9 },
			kind: KindFlapping, cause: "The replica 10.0.0.2:6379 is intermittently unresponsive: 9 times", advice: "network"},
		{name: "flapping sentinel network", edit: func(f *topology.Set) { f.Replicas[0].Silences, f.Replicas[1].Silences, f.Master.Silences = 9, 9, 9 },
			kind: KindFlapping, cause: "The master 10.0.0.1:6379 is intermittently unresponsive", advice: "network", impact: "This also affects 10.0.0.2:6379 and 10.0.0.3:6379."},
		{name: "full disk causes a sync loop", edit: func(f *topology.Set) {
			f.Master.Trend.FullSyncs, f.Replicas[0].Trouble, f.Replicas[0].Info.SaveFailed = 30, "disk_error", "append-only file"
		}, kind: KindDiskError, cause: "The replica 10.0.0.2:6379 cannot write its append-only file", advice: "Free disk space"},
		{name: "a replica far behind", edit: func(f *topology.Set) {
			f.Master.Info.MasterOffset = 60 * mb
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.2:6379": {Offset: 7 * mb, Online: true}}
		},
			kind: KindLag, cause: "The replica 10.0.0.2:6379 is 53 MB behind", advice: "network", impact: "If the master fails now, those writes will be lost."},
		{name: "lagging replica is not the failover candidate", edit: func(f *topology.Set) {
			f.Master.Info.MasterOffset = 60 * mb
			f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{"10.0.0.3:6379": {Offset: 7 * mb, Online: true}}
		},
			kind: KindLag, cause: "The replica 10.0.0.3:6379 is 53 MB behind", advice: "network", impact: "Reads from this replica are stale."},
		{name: "the disk of a replica is full", edit: func(f *topology.Set) { f.Replicas[0].Trouble = "disk_error" },
			kind: KindDiskError, cause: "The replica 10.0.0.2:6379 cannot write its files", advice: "Free disk space"},
		{name: "promoted manually", edit: func(f *topology.Set) {
			r := &f.Replicas[0]
			r.Role, r.Trouble, r.Raised = "master", "wrong_role", 7*time.Second
		}, kind: KindManuallyPromoted, cause: "The replica 10.0.0.2:6379 was promoted manually. It will be demoted in 7 s",
			advice: "vedette failover m --to 10.0.0.2:6379 --sentinel 10.0.0.1:26379"},
		{name: "moved to another set", edit: func(f *topology.Set) { f.Replicas[0].Trouble, f.Replicas[0].OtherSet = "stranger", "cache" },
			kind: KindOtherSet, cause: "The replica 10.0.0.2:6379 is the master of another replica set, cache", advice: "SENTINEL RESET m"},
		{name: "host down", edit: func(f *topology.Set) {
			markDown(&f.Replicas[1], "silent")
			markSentinelDown(&f.Sentinels[2], false)
		}, kind: KindHostDown, cause: "The host 10.0.0.3 is unreachable", advice: "network"},
		{name: "no eligible replica", edit: func(f *topology.Set) {
			f.Replicas, f.Next = f.Replicas[:1], ""
			f.Replicas[0].Unfit = "priority 0"
		}, kind: KindIneligible, cause: "The replica 10.0.0.2:6379 cannot be promoted: its replica-priority is 0", advice: "vedette cli -h 10.0.0.2 -p 6379 CONFIG SET replica-priority 100"},
		{name: "full sync loop", edit: func(f *topology.Set) { f.Master.Trend.FullSyncs = 20 },
			kind: KindFullSyncLoop, cause: "The master 10.0.0.1:6379 has served 20 full syncs", advice: "client-output-buffer-limit"},
	}
}

// allCrashed leaves a master that responds, but has lost its place in the in-sync set, and no candidate.
func allCrashed(replicaNewer bool) func(*topology.Set) {
	return func(f *topology.Set) {
		f.Master.Down, f.Master.Copy, f.Votes = true, topology.CopyLost, f.Quorum
		f.Next, f.Careless, f.ReplicaNewer = "", true, replicaNewer
		f.Master.Trend.BadLogins = authFailuresWarn // from the replicas' attempts to reconnect
	}
}
