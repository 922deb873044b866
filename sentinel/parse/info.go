package parse

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// mostReplicas is how many replicas one master may name.
const mostReplicas = 512

// Info returns the part of INFO that the machine needs. It ignores unknown fields and invalid values: a
// data node of another make must not be declared down because of an odd line.
func Info(fields []info.Field) failover.Info {
	i := failover.Info{Priority: 100, Announced: true, Written: -1}
	for _, f := range fields {
		setInfo(&i, f)
	}
	return i
}

func setInfo(i *failover.Info, f info.Field) {
	switch value := f.Value; f.Name {
	case "run_id":
		if len(value) == 40 && IsWord(value) {
			i.RunID = value
		}
	case "role":
		i.Role = roleOf(value)
	case "master_host":
		if IsWord(value) {
			i.MasterAddr.Host = value
		}
	case "master_port":
		if p, err := Port(value); err == nil {
			i.MasterAddr.Port = p
		}
	case "master_link_status":
		i.MasterLinkUp = value == "up"
	case "master_sync_in_progress":
		i.Syncing = value == "1"
	case "master_link_down_since_seconds":
		i.MasterLinkDown = time.Duration(boundedInt(value, -1, maxSeconds)) * time.Second
	case "slave_priority":
		i.Priority = int(boundedInt(value, 0, 1<<31-1))
	case "slave_repl_offset":
		i.Offset = boundedInt(value, -1, 1<<63-1)
	case "master_repl_offset":
		i.MasterOffset = boundedInt(value, -1, 1<<63-1)
	case "second_repl_offset":
		i.SecondOffset = boundedInt(value, -1, 1<<63-1)
	case "vedette_written_offset":
		i.Written = boundedInt(value, 0, 1<<63-1)
	case "replica_announced":
		i.Announced = value != "0"
	case "master_failover_state":
		i.FailoverState = value
	case "master_replid":
		i.ReplID = replID(value)
	case "master_replid2":
		i.ReplID2 = replID(value)
	case "loading":
		i.Loading = value == "1"
	case "rdb_last_bgsave_status", "aof_last_bgrewrite_status", "aof_last_write_status":
		i.DiskError = i.DiskError || value == "err"
	case "vedette_version":
		i.Vedette = true
	case "vedette_started_without":
		i.StartedWithout = true
	case "rdb_last_load_keys_loaded":
		i.Loaded = boundedInt(value, 0, mostKeys)
	case "aof_enabled":
		i.Forgetful = i.Forgetful || value == "1"
	case "redis_version":
		major, _, _ := strings.Cut(value, ".")
		i.Forgetful = i.Forgetful || boundedInt(major, 0, 1<<20) < 7
	case "tls_certificate_expires":
		if at := boundedInt(value, 0, maxSeconds); at > 0 {
			i.CertificateExpires = time.Unix(at, 0)
		}
	default:
		setNoLoss(&i.NoLoss, f)
		setShard(&i.Shard, f)
		setLineage(i, f)
		addReplica(i, f)
		if keys, _, ok := f.Keys(); ok {
			i.Keys += min(max(keys, 0), mostKeys)
		}
	}
}

// setLineage takes what a server says of its dataset.
func setLineage(i *failover.Info, f info.Field) {
	switch value := f.Value; f.Name {
	case "slave_skipped_commands":
		i.Skipped = boundedInt(value, 0, 1<<63-1)
	case "unexpected_error_replies":
		if !i.Vedette { // the server section comes first
			i.Skipped = boundedInt(value, 0, 1<<63-1)
		}
	case lineage.InfoField:
		i.Dataset = lineage.Parse(value)
	case "vedette_indexes_building":
		i.Indexing = value != "0"
	case "vedette_demoted_lineage":
		i.Demoted = lineage.Parse(value)
	case "vedette_discarded_lineage":
		i.Discarded = lineage.Parse(value)
	case "vedette_guard":
		i.Guard = lineage.Guard(value)
	case "vedette_last_stop":
		i.LastStop = lineage.Stop(value)
	case "vedette_last_run_id":
		i.LastRunID = value
	case "number_of_libraries", "vedette_has_data":
		i.HasData = i.HasData || boundedInt(value, 0, 1) > 0
	case "vedette_handover":
		i.Handover = value == "1"
	case "vedette_waiting_replicas":
		for word := range strings.SplitSeq(value, ",") {
			if addr, err := failover.ParseAddr(word); err == nil && IsWord(addr.Host) && len(i.Replicas) < mostReplicas {
				i.Replicas, i.Waiting = append(i.Replicas, addr), append(i.Waiting, addr)
			}
		}
	}
}

func setNoLoss(n *failover.Standing, f info.Field) {
	switch value := f.Value; f.Name {
	case "noloss_state":
		n.On = value != "off"
		n.Stuck = value == "too_few_copies" || value == "unsure"
		n.Leads = value == "leading" || n.Stuck
	case "noloss_term":
		n.Term = uint64(boundedInt(value, 0, 1<<63-1))
	case "noloss_version":
		n.Version = uint64(boundedInt(value, 0, 1<<63-1))
	case "noloss_copy":
		if failover.IsCopyID(value) {
			n.Copy = value
		}
	case "noloss_recovered":
		n.Recovered, n.Fenced = true, value == "fenced"
	case "noloss_set":
		n.Set = copies(value)
	case "noloss_wish":
		n.Wish = copies(value)
	case "noloss_wish_reason":
		n.Why = wishReason(value)
	}
}

// setShard takes what a node of a Redis Cluster says of who decides.
func setShard(s *failover.ShardStanding, f info.Field) {
	number := func() uint64 { return uint64(boundedInt(f.Value, 0, 1<<63-1)) }
	switch f.Name {
	case "cluster_node":
		if len(f.Value) == 40 && IsWord(f.Value) {
			s.ID = f.Value
		}
	case "cluster_sentinels":
		s.Log = f.Value
	case "cluster_named_orders":
		s.NamedOrders = f.Value == "1"
	case "cluster_alone":
		s.Alone = f.Value == "1"
	case "cluster_change":
		s.Change = number()
	case "cluster_epoch":
		s.Epoch = number()
	case "cluster_question":
		s.Question = number()
	case "cluster_wish":
		s.Wish = slotWish(f.Value)
	}
}

// slotWish reads "epoch [id host port epoch [slots]]". It returns nil if something is not valid.
func slotWish(value string) *failover.SlotWish {
	f := strings.Fields(value)
	if len(f) != 1 && len(f) != 5 && len(f) != 6 {
		return nil
	}
	number := func(word string) uint64 { return uint64(boundedInt(word, 0, 1<<63-1)) }
	w := &failover.SlotWish{Epoch: number(f[0])}
	if len(f) == 1 {
		return w
	}
	port, err := Port(f[3])
	if err != nil || !IsWord(f[2]) {
		return nil
	}
	w.To, w.Addr, w.Led = f[1], failover.Addr{Host: f[2], Port: port}, number(f[4])
	if len(f) == 6 {
		w.Slots = f[5]
	}
	return w
}

// wishReason returns in words why a leader wants copies to leave.
func wishReason(word string) string {
	switch word {
	case "disconnected":
		return "has lost its connection to the master"
	case "silent":
		return "has acknowledged nothing for ack-patience-milliseconds"
	}
	return ""
}

// copies reads "ip:port=id,…". It returns nil if one of them is not valid.
func copies(value string) []failover.Copy {
	var set []failover.Copy
	for _, word := range strings.Split(value, ",") {
		c, ok := failover.ParseCopy(word)
		if !ok || !IsWord(c.Addr.Host) {
			return nil
		}
		set = append(set, c)
	}
	return set
}

// replID reads the id of a history; empty if it is not valid or all zeros, which stand for none.
func replID(value string) string {
	if len(value) != 40 || !IsWord(value) || strings.Trim(value, "0") == "" {
		return ""
	}
	return value
}

// mostKeys keeps a sum from overflowing.
const mostKeys = 1 << 40

func roleOf(word string) failover.Role {
	switch word {
	case "master":
		return failover.RoleMaster
	case "slave":
		return failover.RoleSlave
	case "sentinel":
		return failover.RoleSentinel
	}
	return failover.RoleUnknown
}

// maxSeconds keeps a duration in seconds from overflowing.
const maxSeconds = int64((1<<63 - 1) / time.Second)

func addReplica(i *failover.Info, f info.Field) {
	r, ok := f.Replica()
	if !ok || len(i.Replicas) >= mostReplicas {
		return
	}
	if p, err := Port(r.Port); err == nil && IsWord(r.Host) {
		addr := failover.Addr{Host: r.Host, Port: p}
		i.Replicas = append(i.Replicas, addr)
		if r.Online && r.Offset >= 0 {
			i.Acks = append(i.Acks, failover.Ack{Addr: addr, Offset: r.Offset})
		}
	}
}

// boundedInt reads a decimal number; outside [low, high], or not a number, it
// is the nearer bound, or low.
func boundedInt(s string, low, high int64) int64 {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil {
		n = low
	}
	return min(max(n, low), high)
}
