package diagnosis

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file reports what the sentinels' connection checks find; see [Check].

// checkNewConnections reports a responsive server on which new connections fail, are slow or reach
// another process.
func (ck *checker) checkNewConnections(s *topology.Server, subject string) {
	if wrong := ck.sightings(s, func(v *topology.Service) bool { return v.Reached != nil }); len(wrong) > 0 {
		ck.reportWrongServer(s, subject, wrong)
		return
	}
	if ck.has(s.Addr, KindClientsFull, KindClientPause, KindPassword, KindCertificate, KindCertificateSoon, KindSlowCommands, KindStalls) {
		return // the cause is already named
	}
	if failed := ck.sightings(s, func(v *topology.Service) bool { return v.Failure != nil }); len(failed) > 0 {
		ck.reportFailedChecks(s, subject, failed)
		return
	}
	slow := ck.sightings(s, func(v *topology.Service) bool { return v.SlowConnects.Sustained })
	if len(slow) == 0 || len(ck.sightings(s, hasSlowReplies)) > 0 {
		return
	}
	var f *Finding
	if d := slow[0].SlowConnects; d.Cause == topology.StageResolve {
		f = ck.report(KindDNS, s.Addr, fmt.Sprintf("DNS is slow or unreliable: resolving the name of %s takes %s.", human.LowerFirst(subject), delaysText(d))).
			advise("Check the name servers in /etc/resolv.conf.")
	} else {
		f = ck.report(KindSlowConnections, s.Addr, fmt.Sprintf("New connections to %s are often slow or fail: they take %s.", human.LowerFirst(subject), delaysText(d))).
			advise(listenerAdvice)
	}
	f.impact("Existing connections are not affected.").impact(ck.seenBy(slow))
}

const listenerAdvice = "Check its log file, its listener and accept queue (ss -ltn), its file descriptor limit, and firewalls and connection tracking on the path."

func (ck *checker) reportFailedChecks(s *topology.Server, subject string, failed []sighting) {
	var f *Finding
	switch e, by := failed[0].Failure, (topology.Sentinel{Addr: failed[0].by}); {
	case e.Stage == topology.StageLocal:
		if !ck.has(by.Addr, KindSentinelConnections) {
			ck.report(KindSentinelConnections, by.Addr, fmt.Sprintf("%s cannot open new connections: %s.", sentinelSubject(&by), e.Text)).
				impact("It cannot verify the servers, or reconnect to them.").advise("Check its file descriptor limit, and its host's routes and free ports (ss -s).")
		}
		return
	case e.Certificate:
		f = ck.reportCertError(s.Addr, subject, e.Text)
		f.Cause = fmt.Sprintf("%s fails the TLS handshake of new connections: %s.", subject, e.Text)
	case e.Stage == topology.StageResolve:
		f = ck.report(KindDNS, s.Addr, fmt.Sprintf("DNS lookups for %s fail: %s.", human.LowerFirst(subject), e.Text)).
			impact("Clients that use this name cannot connect.").advise("Check the DNS record, and the name servers in /etc/resolv.conf.")
	case e.OtherIP != "":
		f = ck.report(KindWrongServer, s.Addr, fmt.Sprintf("The name of %s now resolves to %s, where connections fail: %s.", human.LowerFirst(subject), e.OtherIP, e.Text)).
			impact("Clients that use this name cannot connect.").advise(wrongServerAdvice)
	default:
		f = ck.reportNoConnections(s, subject)
	}
	f.impact(ck.seenBy(failed))
}

// reportNoConnections reports a server that works on existing connections only.
func (ck *checker) reportNoConnections(s *topology.Server, subject string) *Finding {
	cause, advice := subject+" accepts no new connections", listenerAdvice
	if failed := ck.sightings(s, func(v *topology.Service) bool { return v.Failure != nil }); len(failed) > 0 {
		text := strings.TrimRight(failed[0].Failure.Text, ".")
		cause += ": " + text
		if strings.HasPrefix(text, "DENIED") { // the reply is a whole paragraph
			cause, advice = subject+" accepts no new connections: protected-mode is on, and no password is set", "Set a password, or turn protected-mode off."
		}
	}
	return ck.report(KindNoConnections, s.Addr, cause+".").
		impact(clientImpact(s, "Existing connections still work, but no client can connect or reconnect.")).advise(advice)
}

const wrongServerAdvice = "Correct the DNS record, /etc/hosts entry or address translation."

func (ck *checker) reportWrongServer(s *topology.Server, subject string, wrong []sighting) {
	r := wrong[0].Reached
	other := "another server (a " + cmp.Or(strings.Replace(r.Role, "slave", "replica", 1), "process") + ")"
	if m := &ck.f.Master; m.Info.RunID == r.RunID {
		other = "the master " + m.Addr
	}
	for i := range ck.f.Replicas {
		if ck.f.Replicas[i].Info.RunID == r.RunID {
			other = "the replica " + ck.f.Replicas[i].Addr
		}
	}
	cause := fmt.Sprintf("New connections to %s reach %s instead.", human.LowerFirst(subject), other)
	if r.Name != "" {
		cause = fmt.Sprintf("The name %s of %s resolves to %s, which is %s.", r.Name, human.LowerFirst(subject), r.IP, other)
	}
	impact := "Clients that connect now use the wrong server."
	if s.Addr == ck.f.Master.Addr && r.Role == "slave" {
		impact = "Clients that connect now get READONLY errors."
	}
	ck.report(KindWrongServer, s.Addr, cause).impact(impact).impact(ck.seenBy(wrong)).advise(wrongServerAdvice)
}
