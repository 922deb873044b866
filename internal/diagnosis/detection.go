package diagnosis

import (
	"fmt"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/topology"
)

// DescribeDetection says how long a silent master takes to be marked down, and why. It returns "" if
// fast-detection is off.
func DescribeDetection(d *topology.Detection) string {
	text := "a silent master is marked down after " + human.Duration(d.SilentWait)
	switch {
	case d.Mode == "":
		return ""
	case d.Fallback != "":
		return text + ", because fast-detection has no effect: " + d.Fallback
	case d.FalseVerdicts > 0:
		text = fmt.Sprintf("%s, raised by %s", text, plural.Count(d.FalseVerdicts, "recent false verdict"))
	}
	if d.LinkBackoff > 0 {
		text += "; a degraded link causes no further failover for " + human.Duration(d.LinkBackoff)
	}
	return text
}

// DescribeFailure returns a past-tense phrase for a master's fault and verdict, as in "the old master
// refused connections". It returns "" if neither is known.
func DescribeFailure(trouble string, verdict topology.Verdict) string {
	switch verdict {
	case topology.VerdictIsolated:
		return "was partitioned from its replicas"
	case topology.VerdictDisk:
		return "was stuck on its disk"
	}
	return FaultDescriptions()[trouble]
}

// checkVerdict reports a master that is down although it may respond, or returns nil.
func (ck *checker) checkVerdict(s *topology.Server, subject string) *Finding {
	if !s.Down || s.Addr != ck.f.Master.Addr {
		return nil
	}
	switch ck.f.Detection.Verdict {
	case topology.VerdictIsolated:
		return ck.report(KindMasterDown, s.Addr, subject+" is partitioned from its replicas, and can acknowledge no write.").
			advise("Check the network between the data servers, also for packet loss and a wrong MTU.")
	case topology.VerdictDisk:
		return ck.report(KindMasterDown, s.Addr, subject+" is stuck on its disk: a write or fsync has not returned.").
			advise("Check its disk.")
	}
	return nil
}
