package diagnosis

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkMemory compares memory usage with maxmemory.
func (ck *checker) checkMemory(s *topology.Server, subject string) {
	i := &s.Info
	// Only the allkeys-* policies evict keys without a TTL.
	evicts := len(i.Policy) > 7 && i.Policy[:7] == "allkeys" || i.Policy != "noeviction" && i.Policy != "" && i.VolatileKeys > 0
	full := i.MemoryMax > 0 && !evicts && i.Policy != "" && i.MemoryCounted >= i.MemoryMax*99/100
	switch {
	// A replica ignores maxmemory until it is promoted.
	case i.Role == info.RoleSlave && i.MemoryMax > 0 && i.MemoryCounted >= i.MemoryMax:
		ck.checkReplicaMaxmemory(s, subject, evicts)
	case full && i.MemoryClients >= i.MemoryMax/4:
		ck.report(KindMemoryFull, s.Addr, fmt.Sprintf("%s has reached maxmemory (%s), and the buffers of its clients take %s.", subject, human.Size(i.MemoryMax), human.Size(i.MemoryClients))).
			impact("Writes fail with OOM.").advise("Disconnect the client with the largest tot-mem, or set fair-client-limits or maxmemory-clients. To find that client", query(s.Addr, "CLIENT LIST"))
	case full:
		reason := "maxmemory-policy " + i.Policy + " prevents eviction"
		if i.Policy != "noeviction" {
			reason = "no key has a TTL, so maxmemory-policy " + i.Policy + " cannot evict any"
		}
		ck.report(KindMemoryFull, s.Addr, fmt.Sprintf("%s has reached maxmemory (%s), and %s.", subject, human.Size(i.MemoryMax), reason)).impact("Writes fail with OOM.").
			advise(raiseMaxmemory(ck, "Raise the limit, or choose an eviction policy such as allkeys-lru", s.Addr, max(i.MemoryMax, i.MemoryCounted)))
	case i.MemoryMax > 0 && !evicts && i.Policy != "" && float64(i.MemoryCounted) >= 0.9*float64(i.MemoryMax):
		ck.report(KindMemorySoon, s.Addr, fmt.Sprintf("%s uses %s of the %s that maxmemory allows.", subject, human.Size(i.MemoryCounted), human.Size(i.MemoryMax))).
			impact("Writes will fail at the limit.").advise(raiseMaxmemory(ck, "Raise the limit, or choose an eviction policy such as allkeys-lru", s.Addr, i.MemoryMax))
	}
}

// checkReplicaMaxmemory reports a replica whose maxmemory is too low for its master's dataset.
func (ck *checker) checkReplicaMaxmemory(s *topology.Server, subject string, evicts bool) {
	i := &s.Info
	if masterLimit := ck.f.Master.Info.MemoryMax; masterLimit > 0 && masterLimit <= i.MemoryMax {
		return // the master's maxmemory is at least as tight, so the master is reported instead
	}
	impact := "If promoted, it will reject writes with OOM."
	if evicts {
		impact = "If promoted, it will evict keys until the dataset fits."
	}
	ck.report(KindMemoryFull, s.Addr, fmt.Sprintf("%s has a maxmemory of %s, but its dataset uses %s.", subject, human.Size(i.MemoryMax), human.Size(i.MemoryCounted))).impact(impact).
		advise(raiseMaxmemory(ck, "Raise the limit", s.Addr, max(i.MemoryCounted, ck.f.Master.Info.MemoryMax)))
}

// memoryBudget is the maxmemory that fits every server, since each holds the whole dataset.
type memoryBudget struct {
	servers  []*topology.Server
	safe     int64
	smallest *topology.Server // nil if no server reports a limit

	// The same for their disks.
	disk         int64
	smallestDisk *topology.Server
}

func budgetOf(servers ...*topology.Server) (b memoryBudget) {
	var infos []*info.Server
	for _, s := range servers {
		if s.MovedTo == "" && s.OtherSet == "" {
			b.servers, infos = append(b.servers, s), append(infos, &s.Info)
		}
	}
	if safe, i := info.SafeMaxmemory(infos); i >= 0 {
		b.safe, b.smallest = safe, b.servers[i]
	}
	if disk, i := info.DiskMaxmemory(infos); i >= 0 {
		b.disk, b.smallestDisk = disk, b.servers[i]
	}
	return b
}

// advised returns the limit that fits both memory and disks, unless the data already exceeds the latter.
func (b memoryBudget) advised(used int64) int64 {
	if b.smallestDisk != nil && used <= b.disk {
		return min(b.safe, b.disk)
	}
	return b.safe
}

// checkDisks hints that a disk would be full before the master m reaches its maxmemory.
func (b memoryBudget) checkDisks(ck *checker, m *topology.Server, subject string) {
	if b.smallestDisk == nil || m.Info.AOFSize == 0 || m.Info.MemoryMax <= 2*b.disk || ck.has(b.smallestDisk.Addr, KindDiskSoon, KindDiskFull) {
		return
	}
	ck.report(KindDiskSoon, b.smallestDisk.Addr, fmt.Sprintf("%s has a maxmemory of %s, but the disk of %s suits a dataset of only %s.",
		subject, human.Size(m.Info.MemoryMax), b.smallestDisk.Addr, human.Size(b.disk))).
		impact("Writes can fail for lack of disk space before the limit is reached.").advise("Enlarge the disk, or lower maxmemory.").Health = Healthy
}

func megabytes(n int64) string { return fmt.Sprint(n>>20, "mb") }

// limitOwner names what limits a server's memory.
func limitOwner(i *info.Server) string {
	if i.MemoryLimit() == i.CgroupLimit {
		return "cgroup"
	}
	return "host"
}

// raiseMaxmemory returns advice and a command that add half to needed bytes, as far as every server has room.
func raiseMaxmemory(ck *checker, advice, addr string, needed int64) (string, command) {
	if ck.f.Config.Roster.SharesMemory {
		return "Delete keys, or raise maxmemory in vedette.yaml: vedette apply checks that it fits beside the other sets. To find large keys", query(addr, "--memkeys")
	}
	b, limit := budgetOf(ck.f.Servers()...), needed+needed/2+1<<20
	if b.smallest != nil && limit > b.safe {
		if limit = b.safe; limit < needed+needed/8 {
			return fmt.Sprintf("Delete keys, or add memory before you raise maxmemory: the %s of %s has only %s. To find large keys",
				limitOwner(&b.smallest.Info), b.smallest.Addr, human.Size(b.smallest.Info.MemoryLimit())), query(addr, "--memkeys")
		}
	}
	if b.smallestDisk != nil && limit > b.disk {
		if limit = b.disk; limit < needed+needed/8 {
			return fmt.Sprintf("Delete keys, or enlarge the disk of %s before you raise maxmemory: it suits a dataset of only %s. To find large keys",
				b.smallestDisk.Addr, human.Size(b.disk)), query(addr, "--memkeys")
		}
	}
	return advice, ck.raise(addr, "maxmemory", megabytes(limit))
}

// check reports that the kernel would stop a server before the maxmemory of m does. m is the master,
// whose setting limits the replicas too, or the only known server.
func (b memoryBudget) check(ck *checker, m *topology.Server, subject string) {
	i := &m.Info
	if b.smallest == nil || !i.Known() {
		return
	}
	protected := i.MemoryMax > 0 && i.MemoryMax <= b.safe
	small := &b.smallest.Info
	owner := "its " + limitOwner(small)
	if b.smallest != m {
		owner = "the " + limitOwner(small) + " of " + b.smallest.Addr
	}
	var f *Finding
	switch s, used := b.fullest(); {
	case used >= nearLimitRatio, used >= 0.9 && !protected, used >= 0.8 && i.MemoryMax == 0:
		if s != m {
			subject = "The replica " + s.Addr
		}
		f = ck.report(KindHostMemoryFull, s.Addr, fmt.Sprintf("%s uses %s of its %s's %s of memory.", subject, human.Size(max(s.Info.MemoryProcess, s.Info.Memory)), limitOwner(&s.Info), human.Size(s.Info.MemoryLimit()))).
			impact("The OOM killer may terminate it.")
		if protected {
			f.advise("Add memory, or find what it uses beyond maxmemory, such as the buffers of clients and replicas", query(s.Addr, "INFO memory"))
			return
		}
	case i.MemoryMax > small.MemoryLimit(), small.ReportsCgroup && i.MemoryMax > b.safe+b.safe/4:
		room := "only " + human.Size(small.MemoryLimit())
		if i.MemoryMax <= small.MemoryLimit() {
			room = fmt.Sprintf("%s, which leaves room for only %s beside buffers and other processes", human.Size(small.MemoryLimit()), human.Size(b.safe))
		}
		f = ck.report(KindHostMemoryFull, m.Addr, fmt.Sprintf("%s has a maxmemory of %s, but %s has %s.", subject, human.Size(i.MemoryMax), owner, room)).
			impact("Memory can run out before the limit is reached.")
		f.Health = Healthy
	case i.MemoryMax == 0 && i.ReportsCgroup && ck.f.Name != "": // without sentinels, vedette check gives this hint
		f = ck.report(KindNoMaxmemory, m.Addr, fmt.Sprintf("%s has no maxmemory, and %s has %s.", subject, owner, human.Size(small.MemoryLimit()))).
			impact("If the dataset outgrows that, the kernel kills servers.")
		if i.MaxmemoryAuto > 0 {
			f.impact(fmt.Sprintf("The sentinels set a limit once they reach all data servers (%d).", i.MaxmemoryAuto))
		}
	default:
		b.checkDisks(ck, m, subject)
		return
	}
	advice := "Add memory. Or, if writes may fail or keys be evicted at that size, set a limit that fits every server"
	if i.MemoryCounted > b.safe {
		advice = fmt.Sprintf("Add memory. Or delete keys until %s are in use instead of %s, and then set that limit", human.Size(b.safe), human.Size(i.MemoryCounted))
	}
	f.instruct(advice, ck.setCommand(m.Addr, "maxmemory", megabytes(b.advised(i.MemoryCounted))))
}

// fullest returns the running server that uses the largest fraction of its limit.
func (b memoryBudget) fullest() (fullest *topology.Server, fraction float64) {
	for _, s := range b.servers {
		if limit := s.Info.MemoryLimit(); limit > 0 && !s.Down {
			// The resident size of a server that pages is less than it needs.
			if used := float64(max(s.Info.MemoryProcess, s.Info.Memory)) / float64(limit); used > fraction {
				fullest, fraction = s, used
			}
		}
	}
	return fullest, fraction
}
