package diagnosis

import (
	"cmp"
	"fmt"

	"github.com/vedette-ha/vedette/internal/text/human"
)

// checkExposure says which acknowledged writes a set of Redis servers can lose outside no-loss mode. These are hints,
// because the deployment works as configured. Only the tools report them, since they need the master's settings.
func (ck *checker) checkExposure() {
	f := ck.f
	if !f.OverRedis || f.Copies != nil || f.Voting != nil || ck.clustered() || !f.Master.Asked || f.Master.Refusal != "" || f.Master.Down || len(f.Replicas) == 0 {
		return
	}
	next := "No-loss mode prevents this; see " + adoptionGuide + "."
	if f.RedisSentinels() > 0 {
		next = "To prevent this, switch to Vedette sentinels and enable no-loss mode; see " + adoptionGuide + "."
	}
	found := ck.report(KindFailoverExposure, "", "A failover of "+f.Name+" can lose acknowledged writes, because replication is asynchronous.").
		impact("A crash loses those that no replica has received.").impact(ck.partitionExposure()).advise(next)
	if f.RedisSentinels() > 0 {
		found.impact("A manual failover by Redis Sentinel loses writes too, because it does not pause the master.")
	}
	if cause := restartExposure(f.MasterSettings); cause != "" && !f.Master.StartsParked {
		ck.reportRestartExposure(cause)
	}
}

// downAfterText returns the master's down-after-milliseconds for a sentence.
func (ck *checker) downAfterText() string {
	if d := ck.f.Master.Entry.DownAfter; d > 0 {
		return human.Duration(d) + " (down-after-milliseconds)"
	}
	return "down-after-milliseconds"
}

func (ck *checker) partitionExposure() string {
	settings := ck.f.MasterSettings
	text := "A partitioned master is replaced after " + ck.downAfterText()
	replicas, lag := settings["min-replicas-to-write"], settings["min-replicas-max-lag"]
	switch {
	case replicas == "" || lag == "":
		return text + ", and loses the writes that it has accepted meanwhile. Its settings could not be read, so no limit is known."
	case replicas == "0":
		return text + ", and loses all writes that it accepts until the partition ends, because min-replicas-to-write is 0."
	case lag == "0":
		return text + ", and loses all writes that it accepts until the partition ends, because min-replicas-max-lag 0 disables min-replicas-to-write."
	}
	return fmt.Sprintf("%s, and loses about %s s of writes (min-replicas-max-lag), or more if min-replicas-to-write %s is met on its side.", text, lag, replicas)
}

// restartExposure says what a master with these settings lacks after a restart. It returns "" if that is nothing, or
// unknown.
func restartExposure(settings map[string]string) string {
	save, known := settings["save"]
	switch aof := settings["appendonly"] == "yes"; {
	case !known, aof && settings["appendfsync"] == "always":
		return ""
	case aof && settings["appendfsync"] == "no":
		return "After a power failure, the master lacks about 30 s of writes (appendfsync no)."
	case aof:
		return "After a power failure, the master lacks up to 2 s of writes (appendfsync " + cmp.Or(settings["appendfsync"], "everysec") + ")."
	case save == "":
		return `After any restart, the master is empty, or has only an old snapshot (appendonly no, save "").`
	}
	return "After a crash, the master lacks all writes since its last snapshot (appendonly no, save " + save + ")."
}

func (ck *checker) reportRestartExposure(cause string) {
	f := ck.f
	found := ck.report(KindRestartExposure, "", cause)
	if f.RedisSentinels() > 0 {
		found.impact("If it is back within " + ck.downAfterText() + ", Redis Sentinel keeps it, and the replicas discard their newer data.").
			advise("To protect the replicas, switch to Vedette sentinels and start the servers parked; see " + adoptionGuide + ".")
	} else {
		found.impact("Unless it starts parked, the replicas may discard their newer data before the sentinels replace it.").
			advise("For the parked start, see " + adoptionGuide + ".")
	}
	if in := &f.Master.Info; f.MasterSettings["appendonly"] != "yes" && in.UnsavedChanges > 0 {
		found.cite(fmt.Sprintf("Changes that are in no snapshot now: %d", in.UnsavedChanges))
	}
}
