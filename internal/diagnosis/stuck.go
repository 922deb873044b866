package diagnosis

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkStuck reports a server whose heartbeats name the request that is blocking it, or returns nil.
func (ck *checker) checkStuck(s *topology.Server, subject string) *Finding {
	x := s.Stuck
	if x == nil || x.Request.Elapsed < topology.UnresponsiveAfter {
		return nil
	}
	r := &x.Request
	f := ck.report(KindBusy, s.Addr, fmt.Sprintf("%s has been blocked for %s by %s, from %s.",
		subject, human.Duration(r.Elapsed), quarantine.DescribeJob(r.Job), quarantine.DescribeClient(r)))
	if !r.UsedItsTime() {
		f.Cause += " The request gets little CPU time, so the host may be stalled."
	}
	if left := x.Allowance - r.Elapsed; left > 0 && x.Exempt {
		f.impact("That job is exempt, and may run for another " + human.Duration(left) + ".")
	}
	ck.adviseStuck(f, s)
	return f
}

// adviseStuck says what happens next to a blocked server.
func (ck *checker) adviseStuck(f *Finding, s *topology.Server) {
	x := s.Stuck
	var obstacle string
	switch {
	case x.Request.Killable && x.Request.Elapsed < 2*x.Allowance:
		f.advise("Wait: after " + human.Duration(x.Allowance) + ", the sentinels kill the script.")
		return
	case x.Plan == topology.StuckFailsOver:
		f.advise("Wait: after " + human.Duration(x.Allowance) + ", the sentinels replace the master.")
		return
	case x.Plan == topology.StuckRestarts:
		f.advise("Wait: after " + human.Duration(x.Allowance) + ", the sentinels restart the server.")
		return
	case x.Plan == topology.StuckPaused:
		f.advise("The sentinels leave it alone while failovers are paused. To let them end the request", repairs(ck.toolCommand("resume")))
		return
	case x.Plan == topology.StuckHasUniqueWrites:
		obstacle = "The sentinels do not restart it, because it may have writes that neither its files nor another server has."
	default:
		obstacle = "It cannot restart itself."
	}
	loss := "lose its unsaved writes"
	if x.Request.Restart == info.RestartKeepsData {
		loss = "lose only that request"
	}
	advice := obstacle + " If the request does not end, stop the server without saving, and " + loss
	switch unit := ck.unitOf(process{role: topology.RoleServer, addr: s.Addr, server: s}); {
	case quarantine.IsScript(x.Request.Job):
		f.instruct(advice, cliCommand(s.Addr, "SHUTDOWN NOSAVE"))
	case unit != "":
		f.instruct(advice+". Run on its host", "sudo systemctl restart "+shellquote.Quote(unit))
	default:
		f.advise(advice + ". Send its process SIGTERM, and start it again once it has exited.")
	}
}

// checkQuarantine reports the requests that the servers refuse, or have recently refused, newest first.
func (ck *checker) checkQuarantine() {
	refusals := slices.Clone(ck.f.Quarantine.Refusals)
	slices.SortStableFunc(refusals, func(a, b quarantine.Refusal) int { return b.At.Compare(a.At) })
	for _, x := range refusals {
		r := &x.Request
		f := ck.report(KindQuarantine, "", fmt.Sprintf("At %s, %s from %s blocked the server %s.",
			human.Time(x.At), quarantine.DescribeJob(r.Job), quarantine.DescribeClient(r), x.Server))
		if ck.f.Cluster != "" {
			f.Master = ck.f.Cluster // all shards report it
		}
		if x.Count > 1 {
			f.Cause += fmt.Sprintf(" That has happened %d times.", x.Count)
		}
		if x.Left == 0 {
			f.impact("It is no longer refused.").advise("Fix that application, or the request will block a server again.")
			continue
		}
		f.AffectsClients = true
		f.impact("It is refused "+x.Scope.Describe()+" until "+human.Time(x.At.Add(x.For))+".").
			instruct("Fix that application. If the job is only slow, see vedette quarantine exempt --help. To accept it again now",
				ck.managementCommand("quarantine lift", strconv.FormatUint(x.ID, 10)))
	}
}
