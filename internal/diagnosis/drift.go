package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// maxDriftFindings limits the findings about drift, of which vedette config diff lists all.
const maxDriftFindings = 5

// checkConfig reports users and settings that differ between the servers, or that the sentinels cannot
// apply.
func (ck *checker) checkConfig() {
	c := &ck.f.Config
	failed := ck.checkProgress()
	// A managed item differs only for a moment, unless the sentinels cannot apply it, which is reported.
	drift := slices.DeleteFunc(c.Drift(), func(d desired.Difference) bool {
		return ck.explainsDrift(d) || failed && slices.Contains(c.Managed, d.Item)
	})
	slices.SortStableFunc(drift, func(a, b desired.Difference) int { return bit.Of(b.Harmful) - bit.Of(a.Harmful) })
	var reported []desired.Item
	for _, d := range drift {
		if !slices.Contains(reported, d.Item) && len(reported) < maxDriftFindings {
			reported = append(reported, d.Item)
			ck.reportDrift(d, drift)
		}
	}
	if c.Rotating != "" {
		ck.report(KindRotation, "", fmt.Sprintf("The password of the user %q is being rotated, and the old one is still valid.", c.Rotating)).
			instruct("When all clients use the new password", ck.managementCommand("rotate-password", shellquote.Quote(c.Rotating), "--finish"))
	}
	if c.Unread != "" {
		ck.report(KindDriftUnchecked, "", "The users and settings of the servers were not compared: "+strings.TrimSuffix(c.Unread, ".")+".").
			advise("Give the sentinels' ACL user the permissions +config|get +acl|list +acl|getuser.")
	}
}

// explainsDrift reports whether d is already reported as the reason for a broken replication link or a
// rejected login.
func (ck *checker) explainsDrift(d desired.Difference) bool {
	return (d.Kind == desired.KindUser || d.Name == "masterauth") && slices.ContainsFunc(ck.found, func(f *Finding) bool {
		return f.Is(KindPassword, KindMasterAuth) && (f.About == d.Server || f.About == d.Master)
	})
}

// checkProgress reports the servers that lack the desired state or cannot save it. It returns true if any
// lacks it.
func (ck *checker) checkProgress() (failed bool) {
	var unsaved []string
	reason := ""
	for _, p := range ck.f.Config.Progress {
		switch {
		case p.Error != "":
			failed = true
			if ck.findingFor(p.Addr) == nil {
				ck.report(KindNotApplied, p.Addr, "The sentinels cannot apply the managed settings and users to "+p.Addr+": "+strings.TrimSuffix(p.Error, ".")+".").
					advise("They retry every second. Remove the cause, or change what is managed with vedette config and vedette user.")
			}
		case p.Unsaved != "":
			unsaved, reason = append(unsaved, p.Addr), strings.TrimSuffix(p.Unsaved, ".")
		}
	}
	if len(unsaved) > 0 {
		ck.report(KindNotSaved, "", "The managed settings and users are not saved on "+human.List(unsaved)+": "+reason+".").
			impact("After a restart, the old ones apply until the sentinels have reconnected.").advise("Make the configuration file writable, or put the same values in it.")
	}
	return failed
}

// reportDrift reports the item of d, which is the first difference about it in all.
func (ck *checker) reportDrift(d desired.Difference, all []desired.Difference) {
	cause := d.Text
	var others []string
	for _, o := range all {
		if o.Item == d.Item && o.Server != d.Server && !slices.Contains(others, o.Server) {
			others = append(others, o.Server)
		}
	}
	if len(others) > 0 {
		cause += " It also differs on " + human.List(others) + "."
	}
	found, name := ck.report(KindDrift, "", cause), shellquote.Quote(d.Name)
	if found.Health, found.topic = Healthy, d.Name; d.Harmful {
		found.Health = Degraded
		found.impact("Clients can notice this after a failover.")
	}
	switch {
	case ck.f.Unrecorded: // Redis Sentinel
		found.advise("Make the same change on every server, and save it with CONFIG REWRITE.")
	case d.MasterLacks:
		found.instruct("If no client needs it, delete it everywhere", ck.managementCommand("user delete", name))
	case d.Kind == desired.KindUser:
		found.instruct("If a change on the master was a mistake, undo it there. Only if the master's user is the right one, give it to every server", ck.managementCommand("user set", name))
	case d.Name == "masterauth":
		found.instruct("Check masteruser, or set a password that all servers accept", ck.managementCommand("config set", name, "--value-file", "FILE"))
	case d.Name == "appendonly" && d.MasterValue == "no": // the master's value may end all persistence
		found.instruct("Unless this is intended (see vedette config ignore), enable the AOF on every server", ck.managementCommand("config set", name, "yes"))
	case d.Name == "save" && d.MasterValue == "":
		found.instruct("Give every server the same save points with vedette config set. If the difference is intended", ck.managementCommand("config ignore", name))
	case !desired.Manageable(d.Name):
		found.instruct("Set it on each server with CONFIG SET and CONFIG REWRITE. If the difference is intended", ck.managementCommand("config ignore", name))
	default:
		found.instruct("Unless this is intended (see vedette config ignore), give every server the master's value", ck.managementCommand("config set", name, shellquote.Quote(d.MasterValue)))
	}
}
