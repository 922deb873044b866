package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/release"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file compares the processes with what should be running.

// stopAffectsFor is how long the clients of an unlisted proxy count as affected by its stop, which may be intended.
const stopAffectsFor = 25 * time.Second

func checkAbsentProxies(ck *checker) {
	for _, p := range ck.f.AbsentProxies {
		since := ""
		if p.Stopped {
			since = fmt.Sprintf("It was stopped at %s, with %s.", human.Time(p.LastSeen), plural.Count(p.Clients, "client"))
		}
		if p.Name == "" {
			ck.report(KindProxyStopped, p.Addr, "The proxy "+p.Addr+" is not running.").impact(since).advise("Unless that is intended, start it again.").
				AffectsClients = ck.f.At.Sub(p.LastSeen) < stopAffectsFor
			continue
		}
		state := "is not running"
		if !p.Stopped {
			state += ", or its host is down or cannot reach the sentinels"
		}
		f := ck.report(KindProxyMissing, p.Addr, fmt.Sprintf("The proxy on %s %s.", hostOf(p.Name), state)).impact(since).
			impact("The applications there are not served.").advise("If it does run, sudo vedette status on that host says why it reaches no sentinel. If the host is retired, delete it from vedette.yaml, and run vedette apply.")
		f.AffectsClients, f.process = true, process{role: topology.RoleProxy, addr: p.Name, stopped: p.Stopped, silent: !p.Stopped}
	}
}

// checkVersions reports an unfinished upgrade. It is a hint unless vedette.yaml names the version.
func checkVersions(ck *checker) {
	hosts := map[string][]string{} // by version
	var versions []string
	add := func(addr, product string) {
		if version, ours := strings.CutPrefix(product, "Vedette "); ours && version != "" {
			hosts[version], versions = append(hosts[version], hostOf(addr)), append(versions, version)
		}
	}
	for _, s := range ck.f.Servers() {
		if s.Up {
			add(s.Addr, s.Info.Version)
		}
	}
	for _, s := range ck.f.Sentinels {
		add(s.Addr, s.Version)
	}
	for _, p := range ck.f.Proxies {
		if p.Name != "" || p.Sentinel != "" {
			add(cmp.Or(p.Name, p.Addr), "Vedette "+p.Version)
		}
	}
	if len(hosts) < 2 {
		return
	}
	slices.SortFunc(versions, func(a, b string) int { return cmp.Or(release.Compare(a, b), cmp.Compare(a, b)) })
	wanted, health, advice := ck.f.Config.Roster.Version, Degraded, "To finish the upgrade, run vedette apply."
	if wanted == "" {
		health, advice = Healthy, "Install the same version everywhere, and restart the processes that still run the other."
	}
	if hosts[wanted] == nil { // a package's version lacks the commit
		wanted = newestBuildOf(wanted, versions)
	}
	for _, version := range slices.Compact(versions) {
		if version != wanted {
			where := human.List(slices.Compact(slices.Sorted(slices.Values(hosts[version]))))
			ck.report(KindVersion, "", fmt.Sprintf("Vedette %s runs on %s, instead of %s.", version, where, wanted)).advise(advice).Health = health
		}
	}
}

// newestBuildOf returns the last of the sorted versions that has the release number of wanted, or else the last of all.
func newestBuildOf(wanted string, versions []string) string {
	for _, version := range slices.Backward(versions) {
		if release.Compare(version, wanted) == 0 {
			return version
		}
	}
	return versions[len(versions)-1]
}

func reportNotEnabled(ck *checker, r *topology.Report, unit string) *Finding {
	f := ck.report(KindNotEnabled, r.Addr, ck.subjectOf(r)+" would not start after a reboot: its unit "+unit+" is not enabled.")
	p := reporter(ck.f, r)
	if listed, ok := ck.f.Config.Roster.Find(p.role, p.addr); ok {
		return f.advise("Enable it", repairs("sudo systemctl enable "+shellquote.Quote(listed.Unit)).on(hostOf(p.addr)))
	}
	f.Health = Healthy
	return f.instruct("Unless another program starts it, run on its host", "sudo systemctl enable "+shellquote.Quote(unit))
}
