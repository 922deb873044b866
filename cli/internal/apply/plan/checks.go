package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/human"
)

// This file holds the checks that precede the first step.

// checkDirectory refuses a directory that is not the one from which the hosts were last changed.
func (p *planner) checkDirectory() {
	const advice = "Use the current copy. If that is lost, add --accept-outdated"
	own := p.s.Record.Stamp
	for _, name := range slices.Sorted(maps.Keys(p.s.Hosts)) {
		if h := p.s.Hosts[name]; h.Copy > p.s.Copy.Number && len(p.s.Record.Operators) > 0 {
			p.refuse("another run has stored a newer copy of the deployment directory on %s; run the command again", name)
			return
		}
		if stamp := p.s.Hosts[name].Stamp; stamp.Supersedes(own) {
			p.refuse("%s is an outdated copy: %s was last changed by %s. %s", p.s.Path, name, stamp.By, advice)
			return
		}
	}
	if serial, name := p.s.NewestBundle(); serial > p.s.Spec.Serial {
		p.refuse("%s is an outdated copy: %s has bundle %d, and the copy's latest is %d. %s", p.s.Path, name, serial, p.s.Spec.Serial, advice)
	}
	for _, on := range p.members() {
		switch {
		case !p.s.Hosts[on.Name].Foreign:
		case p.s.New:
			p.refuse("%s already belongs to a deployment, but %s does not exist; put that deployment's directory there, or name it with --dir", on.Name, p.s.Path)
		default:
			p.refuse("%s belongs to another deployment than %s; vedette uninstall --purge there deletes that one and its data", on.Name, p.s.Path)
		}
	}
}

// checkLockable refuses to change a running deployment without ssh to any member, since the members have the
// locks and the stamps. A deployment whose file disables ssh for all of them has neither.
func (p *planner) checkLockable() {
	var failure string
	for _, on := range membersOf(p.record.Placed) {
		if h := p.s.Hosts[on.Name]; h.Bundles[Member].Name != "" {
			return
		} else if h.Err != "" && h.Responding > 0 {
			failure = cmp.Or(failure, on.Name+": "+h.Err)
		}
	}
	if failure != "" {
		p.refuse("ssh reaches no host of the deployment, so another run or an outdated directory would go unnoticed. %s", failure)
	}
}

// checkRebuild protects the hosts that a rebuild has replaced. They have the same deployment ID as the new ones.
func (p *planner) checkRebuild() {
	for _, on := range membersOf(p.record.Placed) {
		switch h := p.s.Hosts[on.Name]; {
		case h.Bundles[Member].Name == "" || h.Rebuild == p.s.Spec.Rebuild:
		case on.In(p.wanted):
			p.refuse("%s was installed before the deployment was rebuilt, and its data may be newer than the backup. To use it as a new host, stop its services and move %s, %s and %s away",
				on.Name, bundle.ConfigDir, bundle.ServerDir, bundle.SentinelDir)
		case p.hasUnit(on, isRunning):
			p.refuse("%s is still running the deployment from before the rebuild; if the rebuild is to replace that, run vedette uninstall there", on.Name)
		}
	}
}

// checkUninstall refuses a file that may be meant for other hosts than those of the directory.
func (p *planner) checkUninstall() {
	overlaps := slices.ContainsFunc(p.members(), func(on Placement) bool { return slices.Contains(p.s.Spec.HostNames(), on.Name) })
	for _, on := range membersOf(p.leaving) {
		if h := p.s.Hosts[on.Name]; h.Bundles[Member].Name != "" || h.Responding > 0 || !overlaps {
			p.refuse("%s is not in the file, but belongs to the deployment of %s; add it to uninstall that deployment, or name another directory", on.Name, p.s.Path)
		}
	}
}

// NewestBundle returns the highest serial number of an installed bundle, and a host that has it.
func (s *State) NewestBundle() (serial int, host string) {
	for _, name := range slices.Sorted(maps.Keys(s.Hosts)) {
		h := s.Hosts[name]
		n := h.Serial
		for _, b := range h.Bundles {
			n = max(n, b.Serial)
		}
		if n > serial {
			serial, host = n, name
		}
	}
	return serial, host
}

// checkFile refuses what cannot change while the deployment runs.
func (p *planner) checkFile() {
	f, old := p.g.File, &p.s.Spec
	for i, on := range p.wanted {
		for _, other := range p.wanted[:i] {
			if machine := p.s.Hosts[on.Name].Machine; on.Role == other.Role && machine != "" && machine == p.s.Hosts[other.Name].Machine {
				p.refuse("%s and %s are the same machine", other.Name, on.Name)
			}
		}
	}
	for _, set := range f.Sets() {
		p.judgeRetention(set)
	}
	if p.g.NewBackupKey && !slices.ContainsFunc(f.Sets(), func(set deployfile.Set) bool { return set.Backup != nil && set.Backup.Encrypted }) {
		p.refuse("no set has an encrypted backup, so there is no key to replace")
	}
	if p.s.Unused() {
		return
	}
	if cmp.Or(f.Set.Name, old.Master) != old.Master && len(old.Others) > 0 {
		p.refuse("the set %s cannot be removed or renamed, because the sentinels find each other through it", old.Master)
	} else if cmp.Or(f.Set.Name, old.Master) != old.Master {
		p.refuse("the set is named %s, and cannot be renamed to %s; for another deployment, name another directory in the file", old.Master, f.Set.Name)
	}
	if f.PortsOr(old.Ports) != old.Ports {
		p.refuse("the ports cannot change: they are server %d, sentinel %d, proxy %d and dashboard %d", old.Ports.Server, old.Ports.Sentinel, old.Ports.Proxy, old.Ports.Dashboard)
	}
	stays := false
	for _, on := range p.members() {
		former, i := p.s.FormerName(on.Name), slices.Index(old.HostNames(), on.Name)
		if stays = stays || i >= 0 || former != ""; i >= 0 && old.Hosts[i].Witness != on.Witness {
			p.refuse("%s cannot change between witness and data host in one step; remove or replace it, apply, and add it again", on.Name)
		}
		if slices.Contains(p.spec.HostNames(), former) {
			p.refuse("%s was installed as %s, which is also in the file", on.Name, former)
		}
	}
	if !stays {
		p.refuse("the file has none of the hosts of %s (%s). To move the deployment, keep one until the next apply; for another deployment, name another directory in the file",
			p.s.Path, human.List(old.HostNames()))
	}
	for _, set := range f.Sets() {
		if _, exists := old.Set(set.Name); exists {
			p.checkPreference(set)
		}
	}
}

func (p *planner) checkPreference(set deployfile.Set) {
	prefer, _ := p.s.liveValue(set.Name, desired.Item{Kind: desired.KindSetting, Name: "no-loss-prefer"})
	switch before, after := len(p.s.Spec.DataHosts()), len(p.spec.DataHosts()); {
	case set.Cache:
	case before > 2 && after == 2 && set.Settings["no-loss-prefer"] == "":
		p.refuse("with two data hosts, choose what happens while one is down: the setting no-loss-prefer: consistency continues with one copy, and safety stops writes")
	case after > 2 && cmp.Or(p.wantedValues(set)[setting("no-loss-prefer")], prefer) == "consistency":
		p.note("With no-loss-prefer consistency, writes may have only one copy. To require two, add the setting no-loss-prefer: safety.")
	}
}

// Limits of the checks; see docs/how-to/prepare-hosts.md.
const (
	maxSkew    = 2 * time.Second // vedette status reports more
	slowFsync  = 20 * time.Millisecond
	minSystemd = 239                    // it introduced the set @system-service, without which the units allow no system call
	maxFsync   = 500 * time.Millisecond // the default ack-patience-milliseconds
	// overhead is the memory and disk space that a member needs besides its data.
	overhead = 384 << 20
)

// checkHosts refuses to install on an unfit host. For one in service it only notes the problem, since the plan
// may be what fixes it.
func (p *planner) checkHosts() {
	demands := p.demands()
	for _, on := range p.wanted {
		h := p.s.Hosts[on.Name]
		if h.Err != "" || on.Manual {
			continue
		}
		isNew := h.Bundles[on.Role].Name == ""
		for _, problem := range p.problems(on, &h, demands[on.Name].reserved) {
			if (isNew || on.Role == Member && p.s.FormerName(on.Name) != "") && !p.g.SkipChecks {
				p.refuse("%s: %s (--skip-checks proceeds anyway)", on.Name, problem)
			} else {
				p.note("%s: %s.", on.Name, problem)
			}
		}
		p.checkDataLink(on, &h)
		switch port := h.Units[service.Proxy].Port; {
		case !h.Systemd:
			p.refuse("%s does not run systemd; give it ssh: false, and install its bundle with --start-command", on.Name)
		case on.Role == Member && isNew && h.HasData:
			p.refuse("%s has files in %s or %s that are not of this deployment; move them away", on.Name, bundle.ServerDir, bundle.SentinelDir)
		case on.Role == Member && isNew && p.staysOlder(on) && p.spec.Revision == reference.Revision():
			p.refuse("%s would run Vedette %s, which does not start with the configuration of %s; remove its binary or package, or name a current package or binary in the file", on.Name, p.nextVersion(on), p.g.Version)
		case on.Role == Proxy && port != 0 && on.Port != 0 && port != on.Port:
			p.refuse("the proxy of %s has port %d, which applications use; to change it, remove the host, apply, and add it again", on.Name, port)
		case !p.hadUnit(on):
			p.checkPorts(on, &h)
		default:
			p.checkNewPorts(on, &h)
		}
	}
}

// hadUnit reports whether a host has a unit of its role before the plan, even one that the plan takes away.
func (p *planner) hadUnit(on Placement) bool {
	if on.Role != Member {
		return p.hasUnit(on, anyUnit)
	}
	for process := range p.s.Hosts[on.Name].Units {
		if kind := Role(process).Kind(); kind == service.Server || kind == service.Sentinel {
			return true
		}
	}
	return false
}

func (p *planner) checkPorts(on Placement, h *Host) {
	ports := func(member Placement) []int { return p.spec.HostPorts(member.Witness) }
	for _, port := range ports(on) {
		if on.Role == Member && slices.Contains(h.Listening, port) {
			p.refuse("%s: port %d is in use", on.Name, port)
		}
	}
	p.checkNewPorts(on, h)
	port := cmp.Or(on.Port, bundle.ProxyPort)
	shared := slices.ContainsFunc(p.members(), func(m Placement) bool {
		return p.s.Hosts[m.Name].Machine == h.Machine && slices.Contains(ports(m), port)
	})
	if on.Role == Proxy && (shared || slices.Contains(h.Listening, port)) {
		p.refuse("%s: port %d is in use; give the application another, as in {host: %[1]s, port: 6390}", on.Name, port)
	}
}

// problems returns the checks that a host fails. limit is the sum of the chosen maxmemory of its servers.
func (p *planner) problems(on Placement, h *Host, limit int64) (list []string) {
	failsIf := func(failed bool, format string, args ...any) {
		if failed {
			list = append(list, fmt.Sprintf(format, args...))
		}
	}
	for _, member := range p.members() {
		other := p.s.Hosts[member.Name]
		failsIf(h.Unreachable[member.Name] != "" && (other.Machine != "" || other.Responding > 0), "it cannot connect to %s, %s", member.Name, h.Unreachable[member.Name])
	}
	failsIf(h.SystemdVersion > 0 && h.SystemdVersion < minSystemd, "it runs systemd %d, and the units need %d or later", h.SystemdVersion, minSystemd)
	failsIf(on.Role != Proxy && h.Skew.Abs() >= maxSkew, "its clock differs from this machine's by %v; run an NTP client on both", h.Skew.Abs().Round(time.Second))
	if on.Role != Member {
		return list
	}
	failsIf(h.Filtered != "", "this machine cannot connect to %s; apply needs the ports of its servers and sentinel, or an sshd that forwards them", h.Filtered)
	failsIf(h.Fsync >= maxFsync, "fsync takes %v, and every write waits for it", h.Fsync.Round(time.Millisecond))
	if h.Fsync >= slowFsync && h.Fsync < maxFsync {
		p.note("%s: fsync takes %v, and every write waits for it.", on.Name, h.Fsync.Round(time.Millisecond))
	}
	var used int64
	for _, i := range p.spec.InstancesOn(on.Name) {
		used += p.s.finalSize(p.g.File, i)
	}
	failsIf(h.Disk < 2*used+overhead, "it has %s of free disk space, and needs %s", human.Size(h.Disk), human.Size(2*used+overhead))
	failsIf(h.Memory < max(used, limit), "it has %s of memory, and the data may take %s (maxmemory)", human.Size(h.Memory), human.Size(max(used, limit)))
	if needed := limit + limit/2 + overhead; (p.spec.SharesMemory() || p.g.File.Set.Settings["maxmemory"] != "") && limit > 0 && h.Memory >= limit && h.Memory < needed {
		p.note("%s has %s of memory, but a full server needs up to %s with this maxmemory.", on.Name, human.Size(h.Memory), human.Size(needed))
	}
	return list
}
