package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkExits says why a process that does not respond has ended.
func (ck *checker) checkExits() {
	var seen []string
	for _, r := range ck.f.Reports {
		e, f := r.Exit, ck.find(func(f *Finding) bool {
			return f.About == r.Addr && f.hasFault(KindRefused, KindUnresponsive, KindMasterDown, KindLoading, KindErrorReply, KindWrongPort, KindTLSMismatch, KindSentinelRefused, KindSentinelUnresponsive, KindSentinelTLSMismatch)
		})
		if e != nil && e.Cause != topology.ExitKilled && !slices.Contains(seen, r.Addr) && ck.isOwnService(&r) {
			// A hint, because the findings about the missing proxy or the stale backup decide the health.
			f = ck.report(KindExited, r.Addr, "")
			f.Health, f.process = Healthy, reporter(ck.f, &r)
		} else if e == nil || f == nil || slices.Contains(seen, r.Addr) {
			continue
		}
		seen = append(seen, r.Addr)
		f.cite(fmt.Sprintf("%s %s: ended at %s, %s in a row: %s", r.Role, r.Addr, human.Time(e.At), plural.Count(e.Failures, "time"), e.Reason))
		loop := e.Failures > 1 && (e.Starting || e.Cause != topology.ExitKilled)
		if !loop && (e.Cause == topology.ExitKilled || f.Is(KindLoading)) {
			continue
		}
		verb := " has exited: "
		if loop {
			verb = " fails at each start: "
		}
		f.Cause, f.brief = ck.subjectOf(&r)+verb+trimPeriods(e.Reason)+".", false
		advice := "Fix that cause; under systemd, the process then starts by itself."
		if f.rootCause = e.Cause == topology.ExitMemory; f.rootCause {
			advice = memoryAdvice
		} else if strings.Contains(e.Reason, "check-aof") && r.Addr != ck.f.Master.Addr && ck.f.Master.Available() {
			advice = "While the master serves, move the AOF directory of this replica aside instead of repairing it. It then syncs again."
		}
		if f.Is(KindMasterDown) { // keep the advice about the failover
			f.fault, f.remedy.text = KindExited, strings.Replace(f.remedy.text, "Start it.", advice, 1)
		} else {
			f.advise(advice).reclassify(KindExited)
		}
	}
}

const memoryAdvice = "Give it more memory: raise the MemoryMax of its unit or the limit of its container, or free memory on its host."

// isOwnService reports whether r is about a vanished proxy or a backup process of this replica set.
func (ck *checker) isOwnService(r *topology.Report) bool {
	if b := ck.f.Backups; r.Role == topology.RoleBackup && b != nil {
		return slices.ContainsFunc(b.Records, func(record topology.BackupRecord) bool { return record.Location == r.Addr })
	}
	return r.Role == topology.RoleProxy && slices.ContainsFunc(ck.f.GoneProxies, func(p topology.Proxy) bool { return p.Addr == r.Addr })
}
