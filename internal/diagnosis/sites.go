package diagnosis

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// maxStandbyLag is the lag of a distant standby that is tolerated without a finding, as in the alert.
const maxStandbyLag = 10 * time.Second

// checkSites checks the standby site of distant-zones.
func checkSites(ck *checker) {
	f := ck.f
	if f.ColdStart != nil && f.Undecided.Code != topology.Standby {
		ck.reportColdStart()
		return
	}
	if f.Zones.Distant == "" || f.Running != nil || f.Undecided.Code == topology.Standby {
		return
	} else if f.Master.Down {
		checkSiteLoss(ck)
		return
	}
	standbys, allKnown := 0, true
	for _, s := range f.Servers() {
		if allKnown = allKnown && s.Info.Known(); s.Async {
			standbys++
		}
		switch {
		case s.Async && s.Lag > maxStandbyLag:
			ck.report(KindStandbyLag, s.Addr, fmt.Sprintf("The standby %s is at least %s behind the master.", s.Addr, human.Duration(s.Lag))).
				impact("Losing the active site can lose those writes.").advise("Check the standby, and the link between the sites.")
		case s.Info.Known() && s.Info.NoLoss.Sites == "":
			ck.report(KindStandbySite, s.Addr, "The server "+s.Addr+" has no zone, or is too old for distant-zones.").
				impact("Replies may wait for the other site.").advise("Set its availability-zone, or upgrade it.")
		case s.Async && s.HadAll:
			ck.report(KindStandbySite, s.Addr, "The standby "+s.Addr+" is still in the in-sync set.").
				impact("Replies wait for the other site.").advise("It leaves once enough servers of the active site are in sync.")
		}
	}
	if c := f.Copies; c != nil && allKnown && standbys < c.Need {
		ck.report(KindStandbySite, "", fmt.Sprintf("The standby site needs %d servers, and has %d.", c.Need, standbys)).
			impact("A planned switch would be refused.").advise("Add a server there, and check distant-zones and availability-zone.")
	}
}

// reportColdStart explains the wait of confirm-cold-start.
func (ck *checker) reportColdStart() {
	c := ck.f.ColdStart
	if c.Promoted != "" {
		ck.report(KindSiteUnconfirmed, "", "The standby site was promoted while this site was down: "+c.Promoted+" knows a later term.").
			impact("This site serves no clients, and becomes the standby once the sentinels of both sites reach each other.").
			advise("Check the link between the sentinels of the two sites.")
		return
	}
	awaited := "a server of the standby site"
	if len(c.Awaited) > 0 {
		awaited = human.List(c.Awaited)
	}
	ck.report(KindSiteUnconfirmed, "", "All servers of the active site have restarted, and the standby site may have been promoted meanwhile.").
		impact("No server becomes master until the sentinels hear from "+awaited+", or from every sentinel.").
		instruct("Restore the link between the sites, or start those hosts. Only if you are sure that the standby site was not promoted",
			ck.toolCommand("resume", "--standby-not-promoted"))
}

// localReplicas returns the replicas that are not distant standbys.
func localReplicas(f *topology.Set) (list []*topology.Server) {
	for i := range f.Replicas {
		if r := &f.Replicas[i]; r.Copy != topology.CopyStandby {
			list = append(list, r)
		}
	}
	return list
}

// checkSiteLoss reports that only the standby site responds. Its sentinels cannot tell a disaster from a partition.
func checkSiteLoss(ck *checker) {
	var standby *topology.Server
	for _, s := range ck.f.Servers() {
		switch responds := s.Available() || s.Replied(); {
		case responds && !s.Async:
			return
		case responds:
			standby = s
		}
	}
	if standby != nil && !ck.hasKind(KindMasterUnseen) {
		ck.report(KindSiteDown, "", "No server of the active site responds, and only an operator can promote the standby site.").
			instruct("If the active site is lost, make sure that it is stopped, and accept the loss of its latest writes",
				ck.toolCommand("failover", "--zone", shellquote.Quote(standby.Info.Placement.Zone), "--accept-data-loss", "--old-site-stopped"))
	}
}
